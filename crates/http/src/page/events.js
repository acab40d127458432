// The view of events: chooses a stream, asks for its state, and hands it to the parts that show it.

import { isMember } from './access.js';
import { ask } from './api.js';
import { showAlerts } from './alerts.js';
import { Chart } from './chart.js';
import { byId, el, hide, keyed, options, soon, text } from './dom.js';
import { Feed, firstOf, kindOf } from './feed.js';
import { decimal, number } from './format.js';
import { showLetters, startLetters } from './letters.js';
import { loadMetrics, showMetrics, startMetrics } from './metrics.js';
import { showPublishers } from './publishers.js';
import { goTo, place } from './tabs.js';
import { showWindows } from './windows.js';

/** Null until a node has listed them. */
let streams = null;
let feed = null;
/** The names of its views, if the stream was made by SQL. */
let views = null;
let chart = null;
let job = null;
let status = null;
let problem = '';
let rate = { at: 0, received: 0, perSecond: NaN };

const TILES = [
  ['received', 'received'], ['rate', 'per second'], ['counted', 'counted'], ['duplicates', 'copies dropped'],
  ['dead', 'dead letters'], ['open', 'in open windows'], ['retired', 'too late'],
];

function measure(received) {
  const now = performance.now();
  const seconds = (now - rate.at) / 1000;
  if (seconds < 0.8) return;
  const own = (received - rate.received) / seconds;
  const smooth = Number.isFinite(rate.perSecond) ? rate.perSecond * 0.6 + own * 0.4 : own;
  rate = { at: now, received, perSecond: rate.at ? Math.max(0, smooth) : NaN };
}

function drawTiles() {
  const counts = { ...(status?.events ?? feed?.totals ?? {}), rate: rate.perSecond };
  keyed(byId('totals'), TILES, ([name]) => name,
    ([name]) => el('div', { 'data-count': name }, el('dt'), el('dd')),
    (tile, [name, label]) => {
      text(tile.firstChild, views && name === 'open' ? 'not in views yet' : label);
      text(tile.lastChild, name === 'rate' ? decimal(counts.rate) : number(counts[name]));
    });
}

function state() {
  if (problem) return problem;
  if (!streams) return 'Asking for the streams.';
  if (!feed && isMember()) return 'No stream is granted to this token. Usage shows the views that are.';
  if (!feed) return 'No stream yet. CREATE STREAM or cortado events start makes one.';
  if (!status) return 'Asking for its state.';
  const what = status.ended ? 'has ended' : status.stopping ? 'is to end' : 'runs';
  const windows = views ? '' : ` ${number(status.open_windows)} windows open, ${number(status.closed_windows)} closed.`;
  return `The stream ${what}; ${status.coordinator} coordinates it.${windows}`;
}

function drawViews() {
  keyed(byId('stream-views'), [...views, feed.stream], (name) => name,
    (name) => el('li', {}, el('a', { href: `#usage/${encodeURIComponent(name)}` }, name)), () => {});
  hide(byId('no-views'), views.length > 0);
}

function draw() {
  if (byId('view-events').hidden) return;
  text(byId('stream-state'), state());
  drawTiles();
  hide(byId('stream-body'), !feed);
  if (!feed) return;
  for (const part of document.querySelectorAll('[data-plan]')) hide(part, part.dataset.plan !== (views ? 'sql' : 'toml'));
  if (views) drawViews();
  else chart.draw(feed.series());
  showWindows(feed);
  showPublishers(feed, status);
  showAlerts(feed);
  showLetters(feed);
  showMetrics();
}

const changed = () => soon(draw);

/** The list has a view's name without the owner of its stream. */
const viewsOf = ({ stream, views }) => views?.map((view) => stream.replace(/[^:]*$/, () => view)) ?? null;

function choose(name, output = null) {
  const stream = streams.find((one) => one.stream === name);
  if (!stream) return;
  feed?.leave();
  views = viewsOf(stream);
  job = stream.job;
  const outputs = stream.outputs.filter((one) => !views || kindOf(one) === 'dead');
  const windows = outputs.filter((one) => kindOf(one) === 'window');
  const own = output ?? firstOf(outputs);
  status = null;
  rate = { at: 0, received: 0, perSecond: NaN };
  feed = new Feed(name, own, outputs, changed);
  options(byId('output'), windows);
  if (own) byId('output').value = own;
  byId('stream').value = name;
  if (place().view === 'events') goTo('events', name);
  if (!byId('view-events').hidden && !document.hidden) feed.enter();
  changed();
}

function forget() {
  feed?.leave();
  [feed, views, job, status] = [null, null, null, null];
}

async function learn() {
  // A grant on a view lists its stream, but does not open it.
  const isOpen = ({ outputs, views }) => !views || outputs.some((output) => kindOf(output) === 'dead');
  streams = (await ask('/api/v1/streams')).filter(isOpen);
  options(byId('stream'), streams.map(({ stream }) => stream));
  const here = place();
  const wanted = here.view === 'events' ? here.what : '';
  const names = streams.map(({ stream }) => stream);
  const name = [wanted, feed?.stream, 'events'].find((one) => names.includes(one)) ?? names[0];
  // A stream that was dropped and created again has another job.
  if (name && streams[names.indexOf(name)].job !== job) choose(name);
  else if (name) views = viewsOf(streams[names.indexOf(name)]) ?? views;
  else forget();
}

export const events = {
  start() {
    chart = new Chart('', changed);
    startLetters(changed);
    startMetrics(changed);
    byId('stream').addEventListener('change', (event) => choose(event.target.value));
    byId('output').addEventListener('change', (event) => choose(feed.stream, event.target.value));
    drawTiles();
  },
  enter() {
    const here = place();
    if (here.view === 'events' && feed && !here.what) goTo('events', feed.stream);
    feed?.enter();
    changed();
  },
  leave: () => feed?.leave(),
  reset() {
    forget();
    streams = null;
    options(byId('stream'), []);
    changed();
  },
  moved: () => feed?.moved(),
  async round() {
    try {
      await learn();
      problem = '';
      const mine = feed;
      if (mine) {
        const asked = ask(`/api/v1/streams/${encodeURIComponent(mine.stream)}/status`);
        const [found] = await Promise.all([asked, mine.round(), views ? null : loadMetrics(mine)]);
        if (mine === feed) {
          status = found;
          measure(found.events.received);
        }
      }
    } catch (error) {
      problem = `The state is not up to date: ${error.message}`;
    }
    changed();
  },
};
