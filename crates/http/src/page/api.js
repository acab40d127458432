// Asks the cluster. Knows which node is asked, and goes on with another one when it does not answer.

import { headersOf, wantToken } from './token.js';

/** How long a node may take to show that it lives, and for any other answer. */
const TIMEOUT_MS = 1500;
const PATIENCE_MS = 10_000;
const RETURN_MS = 10_000;
const KEPT = 'cortado-members';

const home = location.origin;
let base = home;
let failures = 0;
let triedHome = 0;
/** Why the asked node wants a token, if it does. */
let refused = null;
/** Whether it knows the token, and does not show it the members. */
let isForbidden = false;
/** Members by id: the address of their pages, and whether they were alive. */
let members = new Map();
/** Origins that the page's policy allows: those of its first answer. Others would be refused. */
let allowed = null;
const names = new Map();
const answers = new Map();
const listeners = [];

try {
  const kept = JSON.parse(sessionStorage.getItem(KEPT) ?? 'null');
  if (Array.isArray(kept)) members = new Map(kept.map(([id, origin]) => [id, { origin, alive: true }]));
} catch {
  // Without storage the page learns the addresses again.
}

addEventListener('securitypolicyviolation', (event) => {
  allowed?.delete(new URL(event.blockedURI, location.href).origin);
});

export const baseUrl = (path) => (base === home ? path : base + path);
export const whyRefused = () => refused;
export const isKeptFromNodes = () => isForbidden;
export const isAway = () => base !== home;
export const nameOf = (origin) => names.get(origin) ?? null;
export const homeName = () => names.get(home) ?? 'the node of this page';

/** Calls `listener` when another node is asked from now on. */
export const onBase = (listener) => listeners.push(listener);

/** The browser's own words for a failed request mean nothing to a reader. */
function explained(error) {
  if (error.name === 'TimeoutError') return new Error('the node takes too long to answer');
  return error instanceof TypeError ? new Error('the connection to the node has failed') : error;
}

/** Reads the body of a successful answer, as `text` or as a `blob`. An error has the `status` and the fields of the node's problem. */
export async function bodyOf(url, request, form = 'text') {
  let [answer, body] = [];
  try {
    answer = await fetch(url, request);
    body = await answer[answer.ok ? form : 'text']();
  } catch (error) {
    throw explained(request.signal?.reason ?? error);
  }
  if (answer.ok) return body;
  let problem = {};
  try {
    problem = JSON.parse(body);
  } catch {
    // The answer was not the node's own.
  }
  throw Object.assign(new Error(problem?.error ?? `${answer.status} ${answer.statusText}`), problem, { status: answer.status });
}

function fetched(origin, path, accept) {
  const signal = AbortSignal.timeout(path === '/api/v1/nodes' ? TIMEOUT_MS : PATIENCE_MS);
  return bodyOf(origin === home ? path : origin + path, { headers: headersOf(accept), cache: 'no-cache', signal });
}

/** The JSON of a path. While the answer is the same text, it is the same object. */
async function json(origin, path) {
  const body = await fetched(origin, path, 'application/json');
  const known = answers.get(path);
  if (known && known.body === body) return known.value;
  const value = JSON.parse(body);
  if (answers.size > 60) answers.clear();
  answers.set(path, { body, value });
  return value;
}

export const ask = (path) => json(base, path);

/** The rows of an answer in NDJSON. */
export async function rows(path) {
  const body = await fetched(base, path, 'application/x-ndjson');
  return body.split('\n').filter((line) => line.trim()).map((line) => JSON.parse(line));
}

/** What a member says itself, whichever node is asked otherwise. */
export async function askMember(origin, path) {
  return JSON.parse(await fetched(origin, path, 'application/json'));
}

/** A member's own metrics, as text. */
export const metricsOf = (origin) => fetched(origin, '/metrics', 'text/plain');

/** Where a member's own log can be read, or null if the page may not ask there. */
export function originOf(member) {
  if (names.get(home) === member.id) return home;
  if (!member.http_addr || !location.protocol.startsWith('http')) return null;
  const origin = `${location.protocol}//${member.http_addr}`;
  return allowed?.has(origin) ? origin : null;
}

function learn(view, origin) {
  names.set(origin, view.answered_by);
  const addressed = view.members.filter((member) => member.http_addr);
  const now = addressed.map(({ id, http_addr, state }) => [id, { origin: `${location.protocol}//${http_addr}`, alive: state !== 'down' }]);
  members = new Map(now);
  if (!allowed) allowed = new Set(now.map(([, member]) => member.origin));
  try {
    sessionStorage.setItem(KEPT, JSON.stringify(now.map(([id, member]) => [id, member.origin])));
  } catch {
    // The page works without.
  }
}

async function cluster(origin) {
  try {
    const view = await json(origin, '/api/v1/nodes');
    learn(view, origin);
    return view;
  } catch (error) {
    if (origin === base && error.status === 401) refused = error.message;
    if (origin === base && error.status === 403) isForbidden = true;
    throw error;
  }
}

/** Hands a file to the browser's downloads. */
export function save(blob, name) {
  const url = URL.createObjectURL(blob);
  Object.assign(document.createElement('a'), { href: url, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(url), 60_000);
}

/** A result, for which the reader may need a token. */
export async function download(path, name) {
  save(await bodyOf(baseUrl(path), { headers: headersOf('*/*') }, 'blob'), name);
}

function move(origin) {
  base = origin;
  failures = 0;
  answers.clear();
  listeners.forEach((listener) => listener());
}

/** The first of the other known members that answers, those that were alive first. */
async function elsewhere() {
  const own = names.get(base);
  const known = [...members].filter(([id, { origin }]) => {
    return id !== own && origin !== base && (!allowed || allowed.has(origin));
  });
  known.sort((a, b) => Number(b[1].alive) - Number(a[1].alive));
  const origins = known.map(([, member]) => member.origin);
  if (base !== home) origins.unshift(home);
  for (let at = 0; at < origins.length; at += 4) {
    const some = origins.slice(at, at + 4).map(async (origin) => ({ origin, view: await cluster(origin) }));
    try {
      return await Promise.any(some);
    } catch {
      // None of these; the next ones may.
    }
  }
  return null;
}

/** The cluster, as the asked node or, after two failures, another one sees it. Null if none answers. */
export async function nodes() {
  [refused, isForbidden] = [null, false];
  const view = await anyNode();
  if (view) refused = null;
  wantToken(refused !== null);
  return view;
}

async function anyNode() {
  if (base !== home && Date.now() - triedHome > RETURN_MS) {
    triedHome = Date.now();
    try {
      const view = await cluster(home);
      if (view.formed) {
        move(home);
        return view;
      }
    } catch {
      // It is still away.
    }
  }
  while (failures < 2) {
    try {
      const view = await cluster(base);
      failures = 0;
      return view;
    } catch {
      if (refused !== null || isForbidden) return null; // It answers; others ask for the same.
      failures += 1;
      if (failures < 2) await new Promise((wake) => setTimeout(wake, 250));
    }
  }
  const found = await elsewhere();
  if (!found) {
    failures = 1; // One more attempt here each time before the others are asked.
    return null;
  }
  triedHome = Date.now();
  move(found.origin);
  return found.view;
}
