// The views. Which one is open stands in the address, so that a reload and a link keep it.

import { byId, hide, set } from './dom.js';

const VIEWS = ['cluster', 'jobs', 'events', 'usage', 'query'];

/** The view of the address, and what stands behind it: a job, a stream or a meter, and the `choices` in it. */
export function place() {
  const [path, query] = location.hash.slice(1).split(/\?(.*)/);
  const [view, ...rest] = path.split('/');
  let what = rest.join('/');
  try {
    what = decodeURIComponent(what);
  } catch {
    what = '';
  }
  return VIEWS.includes(view) ? { view, what, choices: Object.fromEntries(new URLSearchParams(query)) } : { view: 'cluster', what: '' };
}

/** Changes the address without a new entry in the history for each click. */
export function goTo(view, what = '', choices = {}) {
  const query = String(new URLSearchParams(choices));
  const hash = what ? `#${view}/${encodeURIComponent(what)}${query && `?${query}`}` : `#${view}`;
  if (location.hash !== hash) history.replaceState(null, '', hash);
}

/** Leaves only the tabs that the reader may open. If the open one is not among them, Usage is opened. */
export function offerTabs(mayOpen) {
  for (const view of VIEWS) hide(byId(`tab-${view}`), !mayOpen(view));
  if (!mayOpen(place().view)) byId('tab-usage').click();
}

export function startTabs(opened) {
  const tabs = VIEWS.map((view) => byId(`tab-${view}`));
  const open = (view) => {
    VIEWS.forEach((name, at) => {
      const chosen = name === view;
      set(tabs[at], 'aria-selected', chosen ? 'true' : 'false');
      set(tabs[at], 'tabindex', chosen ? null : '-1');
      // Not the name alone: the browser would scroll to it, past the head of the page.
      hide(byId(`view-${name}`), !chosen);
    });
    opened(view);
  };
  tabs.forEach((tab, at) => {
    tab.addEventListener('click', () => {
      goTo(VIEWS[at]);
      open(VIEWS[at]);
    });
    tab.addEventListener('keydown', (event) => {
      const offered = tabs.filter(({ hidden }) => !hidden);
      const own = offered.indexOf(tab);
      const steps = { ArrowRight: 1, ArrowLeft: -1, Home: -own, End: offered.length - 1 - own };
      if (!(event.key in steps)) return;
      event.preventDefault();
      const next = offered[(own + steps[event.key] + offered.length) % offered.length];
      next.click();
      next.focus();
    });
  });
  addEventListener('hashchange', () => {
    if (location.hash !== '#main') open(place().view);
  });
  open(place().view);
}
