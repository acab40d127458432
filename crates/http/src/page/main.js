// Starts the page: asks for the cluster once a second, shows the header, and wakes the open view.

import { isDerived, isStranger, learnAccess, mayOpen, tokenNow } from './access.js';
import { homeName, isAway, isKeptFromNodes, nodes, onBase, whyRefused } from './api.js';
import { cluster, showCluster } from './cluster.js';
import { byId, hide, set, soon, text } from './dom.js';
import { events } from './events.js';
import { list, number, time } from './format.js';
import { jobs } from './jobs.js';
import { query } from './query.js';
import { offerTabs, startTabs } from './tabs.js';
import { startTheme } from './theme.js';
import { hasToken, needToken, startToken } from './token.js';
import { usage } from './usage.js';

const ROUND_MS = 1000;
const views = { cluster, jobs, events, usage, query };

let open = 'cluster';
let view = null;
let lastMs = 0;
let timer = 0;
let running = false;
let backUntil = 0;
/** The views that wait for an answer. */
const asking = new Set();

/** What the cluster's state means for data, in one sentence. */
function health(of) {
  const alive = of.members.filter((member) => member.state === 'alive').length;
  const wrong = (state) => of.members.filter((member) => member.state === state).map(({ id }) => id);
  const parts = [`${number(alive)} of ${number(of.expected_nodes)} nodes alive`];
  const is = (names) => (names.length === 1 ? 'is' : 'are');
  for (const [state, word] of [['down', 'down'], ['ill', 'ill'], ['draining', 'draining']]) {
    const names = wrong(state);
    if (names.length) parts.push(`${list(names)} ${is(names)} ${word}`);
  }
  if (!of.formed) return { level: 'bad', say: `The cluster has not formed yet: ${parts.join('; ')}.` };
  const disks = of.min_copies === 1 ? '1 disk' : `${number(of.min_copies)} disks`;
  const level = alive >= of.expected_nodes ? 'good' : alive >= of.min_copies ? 'warn' : 'bad';
  parts.push(
    level === 'bad' ? 'too few to acknowledge batches' : `every batch is on ${disks} before it is acknowledged`,
  );
  return { level, say: `${parts.join('; ')}.` };
}

const GLYPHS = { good: '●', warn: '▲', bad: '✕', unknown: '○' };

function showHeader() {
  for (const id of ['health', 'answered-by']) hide(byId(id), isDerived());
  if (!view) return;
  const { level, say } = health(view);
  const line = byId('health');
  set(line, 'data-level', level);
  text(line.firstElementChild, GLYPHS[level]);
  text(byId('health-text'), say);
  text(byId('cluster-name'), view.cluster);
  text(byId('answered-by'), `${view.answered_by} answers`);
  set(document.body, 'data-answered-by', view.answered_by);
  const alive = view.members.filter((member) => member.state === 'alive').length;
  const title = `${view.cluster}: ${alive} of ${view.expected_nodes} alive – Cortado`;
  if (document.title !== title) document.title = title;
}

function showBanner(answered) {
  let say = '';
  if (!answered) {
    if (whyRefused() !== null) {
      say = hasToken() ? 'The token is not known here, or was revoked.' : 'This node wants a token.';
      text(byId('banner'), say);
      set(document.body, 'data-stale', 'true');
      return;
    }
    const last = lastMs ? ` What is shown is from ${time(lastMs)}.` : '';
    say = `No node answers; trying again.${last}`;
  } else if (isStranger() && !hasToken()) {
    say = 'Without a token, this page shows only the members.';
  } else if (isAway()) {
    say = `${homeName()} does not answer; showing what ${view.answered_by} says`;
    backUntil = Date.now() + 5000;
  } else if (Date.now() < backUntil) {
    say = `${homeName()} answers again`;
  }
  text(byId('banner'), say);
  set(document.body, 'data-stale', answered ? null : 'true');
}

async function round() {
  if (running || document.hidden) return;
  running = true;
  clearTimeout(timer);
  const began = performance.now();
  const token = tokenNow();
  const found = isDerived() ? null : await nodes();
  const isAnswered = found !== null || isDerived() || isKeptFromNodes();
  if (found) {
    view = found;
    lastMs = Date.now();
    showCluster(view);
  }
  soon(() => showBanner(isAnswered));
  if (isAnswered && await learnAccess(token, !found)) {
    offerTabs(mayOpen);
    // A slow answer must not keep the page from seeing that its node is gone.
    const name = open;
    if (isStranger()) {
      needToken();
    } else if (!asking.has(name)) {
      asking.add(name);
      Promise.resolve(views[name].round(view)).finally(() => asking.delete(name));
    }
  }
  soon(showHeader);
  running = false;
  // While nobody answers, asking all members each second would only fill the browser's log.
  const pause = isAnswered ? ROUND_MS : 3 * ROUND_MS;
  if (!document.hidden) timer = setTimeout(round, Math.max(100, pause - (performance.now() - began)));
}

startTheme();
startToken(() => {
  // What another token was shown must go.
  for (const each of Object.values(views)) each.reset?.();
  clearTimeout(timer);
  round();
});
for (const each of Object.values(views)) each.start();
startTabs((name) => {
  if (name !== open) views[open].leave?.();
  open = name;
  views[open].enter?.();
  round();
});
onBase(() => views[open].moved?.());
document.addEventListener('visibilitychange', () => {
  if (document.hidden) views[open].leave?.();
  else views[open].enter?.();
  round();
});
