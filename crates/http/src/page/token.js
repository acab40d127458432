// The token that the reader has given: it stays in this tab, and goes with every request.

import { byId, hide, text } from './dom.js';

const KEPT = 'cortado-token';

let isNeeded = false;
let token = '';
try {
  token = sessionStorage.getItem(KEPT) ?? '';
} catch {
  // Storage may be forbidden: then it is asked for again after a reload.
}

function keep(value) {
  token = value;
  try {
    sessionStorage.setItem(KEPT, token);
  } catch {
    // It then holds until the page is left.
  }
}

/** The token of an address that ends in `#token=…`, or null. It leaves the address, so that no link passes it on. */
function takeFromAddress() {
  const given = /^#token=([\w.-]*)/.exec(location.hash)?.[1] ?? null;
  if (given !== null) history.replaceState(null, '', location.pathname + location.search);
  return given;
}

keep(takeFromAddress() ?? token);

export const hasToken = () => token !== '';

/** The headers of a request. */
export const headersOf = (accept) => (token ? { Accept: accept, Authorization: `Bearer ${token}` } : { Accept: accept });

/** Shows or hides the field for a token. */
export const wantToken = (wanted) => hide(byId('token-form'), !wanted && !isNeeded);

/** Shows the field until another token is given. */
export function needToken() {
  isNeeded = true;
  wantToken(true);
}

/** Calls `given` when the reader has given a token, or taken it back. */
export function startToken(given) {
  const [field, button] = [byId('token'), byId('token-button')];
  const label = () => text(button, token ? 'Sign out' : 'Sign in');
  const take = (value) => {
    keep(value);
    field.value = '';
    isNeeded = false;
    label();
    wantToken(false);
    given();
  };
  byId('token-form').addEventListener('submit', (event) => {
    event.preventDefault();
    // Whatever stands around it when it was copied is no part of it.
    take(field.value.trim().replace(/^Bearer\s+/i, ''));
  });
  addEventListener('hashchange', () => {
    const value = takeFromAddress();
    if (value !== null) take(value);
  });
  button.addEventListener('click', () => {
    if (token) {
      take('');
      // Nothing that the token has shown must stay.
      return location.reload();
    }
    isNeeded = byId('token-form').hidden;
    wantToken(false);
    field.focus();
  });
  label();
}
