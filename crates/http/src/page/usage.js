// The view of usage: the totals of a view, stream or table for a period and a customer. The address has the choice.

import { isMember } from './access.js';
import { Chart } from './chart.js';
import { fileName, startDownload } from './csv.js';
import { byId, el, hide, options, set, soon, text } from './dom.js';
import { closeDrill, openDrill, startDrill } from './drill.js';
import { describe } from './meter.js';
import { listObjects } from './objects.js';
import { fieldText, GRAINS, grainsOf, monthPeriod, monthsOf, nameAs, parsed, periodText, timeText, UNITS } from './period.js';
import { saveQuery } from './sql.js';
import { extentOf, sumsOf, totalsQuery } from './sums.js';
import { goTo, place } from './tabs.js';
import { hasToken, needToken } from './token.js';
import { seriesOf, showTotals } from './totals.js';

/** The pause after a refresh, as a multiple of its duration: an open page must not keep the cluster busy. */
const REST = 9;
const REST_MS = [2000, 120_000];
const TIMEOUT_MS = 300_000;
const TYPING_MS = 400;
const KINDS = { 'materialized view': 'Materialized views', view: 'Views', stream: 'Streams', table: 'Tables' };

const field = (name) => byId(`usage-${name}`);

let name = '';
/** What the reader has chosen, as texts: `from`, `before`, `customer` or `null`, `key`, `time`, `value`, `by`, `grain`. */
let wish = {};
/** The `meter` with this name, and its `extent` in the column `time`. */
let known = {};
/** The `choice` that is drawn, its `sums` and its `series`. */
let shown = null;
let chart = null;
let request = null;
let dueMs = 0;
let typing = 0;
/** Whether the meter was chosen with another token, so that another one may take its place. */
let mayLack = false;

const named = (all, wanted) => all.find((one) => one.name === wanted);

function showSources(objects) {
  const groups = Object.entries(KINDS).map(([kind, label]) => [label, objects.filter((one) => one.kind === kind).map((one) => one.name)]);
  const stamp = JSON.stringify(groups);
  if (field('source').stamp !== stamp) {
    const group = ([label, names]) => el('optgroup', { label }, ...names.map((value) => el('option', { value }, value)));
    field('source').replaceChildren(...groups.filter(([, names]) => names.length).map(group));
  }
  Object.assign(field('source'), { stamp, value: name });
}

/** The listed object that the reader wants; at first, the one that most likely is a meter. */
async function findSource(signal) {
  const { objects, error } = await listObjects(hasToken() ? ['VIEWS', 'STREAMS', 'TABLES'] : ['VIEWS', 'STREAMS'], signal);
  if (error) throw error;
  const byKind = Object.keys(KINDS).flatMap((kind) => objects.filter((one) => one.kind === kind));
  if (mayLack && !named(objects, name)) [name, wish] = ['', {}];
  mayLack = false;
  // The list of streams, whose links lead here, names an owner also where SQL does not.
  const object = name ? named(objects, name) ?? named(objects, name.replace(/^[^:]*:/, '')) : byKind.find(({ window }) => window) ?? byKind[0];
  name = object?.name ?? name;
  showSources(objects);
  hide(field('controls'), !objects.length);
  return object;
}

/** At first it is the newest month, unless the windows are longer. */
function periodOf([newest], { unit }) {
  const fits = newest && !(UNITS[unit]?.ms > GRAINS.month);
  if (!('from' in wish || 'before' in wish) && fits) return monthPeriod(newest);
  return { from: parsed((wish.from ?? '').slice(0, 16)), before: parsed((wish.before ?? '').slice(0, 16)) };
}

/** What the wish means for a meter, and the `bounds` of its chart. */
function choiceOf({ meter, time, extent }) {
  const key = named(meter.keys, wish.key) ?? meter.customer;
  const customer = !key ? undefined : 'null' in wish ? null : wish.customer;
  const period = time ? periodOf(monthsOf(extent), time) : { from: null, before: null };
  const bounds = { from: period.from ?? extent.first ?? period.before ?? 0, before: period.before ?? (extent.last ?? -1) + 1 };
  const grains = grainsOf(bounds, time?.unit);
  const splits = meter.keys.filter((one) => customer === undefined || one !== key);
  return {
    meter, time, key, customer, period, bounds, splits, grains: grains.all,
    value: named(meter.values, wish.value) ?? meter.values[0],
    by: named(splits, wish.by) ?? (customer === undefined ? key : splits[0]),
    grain: grains.all.includes(wish.grain) ? wish.grain : grains.usual,
  };
}

function showControls({ meter, time, key, customer, period, value, by, splits, grain, grains }) {
  const offer = (name, values, chosen, least = 2) => {
    options(field(name), values);
    field(name).value = chosen ?? '';
    hide(field(name).parentElement, values.length < least);
  };
  const names = (all) => all.map((one) => one.name);
  offer('time', names(meter.times), time?.name);
  offer('key', names(meter.keys), key?.name, 1);
  offer('value', names(meter.values), value.name);
  offer('by', value.adds ? names(splits) : [], by?.name);
  offer('grain', grains, grain);
  const month = nameAs('month', period);
  const months = [...new Set([...monthsOf(known.extent), month ?? []].flat())].sort().reverse();
  offer('period', time ? [...months, 'all', 'range'] : [], month ?? (period.from === null && period.before === null ? 'all' : 'range'));
  for (const option of field('period').options) text(option, { all: 'All time', range: 'Any range' }[option.value] ?? periodText(monthPeriod(option.value)));
  // What the reader is typing stays.
  const fill = (name, value, isHidden) => {
    if (document.activeElement !== field(name)) field(name).value = value;
    hide(field(name).parentElement, isHidden);
  };
  for (const bound of ['from', 'before']) fill(bound, fieldText(period[bound]), !time);
  fill('customer', customer ?? '', !key);
  field('customer').placeholder = customer === undefined ? 'all' : customer === null ? 'NULL' : '(empty)';
  hide(field('everyone'), customer === undefined);
}

/** Returns why there are no totals, if there are none. */
async function load(isNew, signal) {
  if (isNew || !known.meter) {
    const object = await findSource(signal);
    if (!object && name) return `There is no stream, view or table ${name}${hasToken() ? ' for this token' : ' for a reader without a token'}.`;
    if (!object) return isMember() ? 'Nothing is granted to this token.' : 'There is nothing to add up yet. CREATE STREAM and CREATE MATERIALIZED VIEW make a meter.';
    if (object.state === 'filling') return 'The view is being filled from the kept events.';
    const isSame = known.meter?.isView && known.meter.name === name && known.meter.query === object.query;
    known = { meter: isSame ? known.meter : await describe(object, signal) };
  }
  const { meter } = known;
  const time = named(meter.times, wish.time) ?? meter.times[0];
  if (!known.extent || time !== known.time) known = { meter, time, extent: time ? await extentOf(meter, time, signal) : { first: null, last: null } };
  const choice = choiceOf(known);
  showControls(choice);
  if (choice.period.from !== null && choice.period.before !== null && choice.period.from >= choice.period.before) return 'The period must end after it begins.';
  const sums = await sumsOf(choice, signal);
  const id = JSON.stringify([name, choice.period, wish]);
  const stamp = JSON.stringify([id, sums]);
  // New rows would lose the reader's selection.
  if (stamp !== shown?.stamp) showTotals(choice, sums, (customer) => change(customer === null ? { null: '' } : { customer }));
  shown = { choice, stamp, series: time && { ...seriesOf(choice, sums), id } };
  return '';
}

function draw() {
  hide(field('body'), !shown);
  hide(field('chart-card'), !shown?.series);
  if (shown?.series) chart.draw(shown.series);
}

function showPlace() {
  if (place().view === 'usage') goTo('usage', name, wish);
}

/** `isNew` also asks for the objects, and for the times that the meter has. */
async function refresh(isNew) {
  request?.abort();
  const [{ signal }, began] = [request = new AbortController(), performance.now()];
  let [say, isRefused] = ['', false];
  try {
    say = await load(isNew, AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]));
    if (say) shown = null;
  } catch (error) {
    if (signal.aborted) return;
    isRefused = error.status < 500;
    if (isRefused || field('body').ariaBusy) shown = null;
    if (error.status === 401) needToken();
    say = error.status === 401 ? 'These totals need a token.' : `${shown ? 'The totals are not up to date' : 'There are no totals'}: ${error.message}`;
  }
  // Only materialized views are cheap enough to be read again and again.
  const rests = known.meter && !known.meter.isView && (isRefused || !say);
  dueMs = rests ? Infinity : performance.now() + Math.min(Math.max(REST * (performance.now() - began), REST_MS[0]), REST_MS[1]);
  request = null;
  text(field('state'), say);
  set(field('body'), 'aria-busy', null);
  showPlace();
  draw();
}

function restart(isNew) {
  showPlace();
  clearTimeout(typing);
  closeDrill();
  set(field('body'), 'aria-busy', 'true');
  text(field('state'), shown ? '' : 'Adding up…');
  draw();
  refresh(isNew);
}

/** Takes a part of a choice; `undefined` takes it back. */
function change(part) {
  const others = 'customer' in part || 'null' in part ? { customer: undefined, null: undefined } : {};
  wish = Object.fromEntries(Object.entries({ ...wish, ...others, ...part }).filter(([, value]) => value !== undefined));
  restart(false);
}

const boundsText = ({ from, before }) => ({ from: fieldText(from), before: fieldText(before), grain: undefined });

function open(source, choices) {
  [name, wish, known, shown] = [source, choices, {}, null];
  field('customers').replaceChildren();
  restart(true);
}

function listen() {
  const on = (name, event, act) => field(name).addEventListener(event, () => act(field(name).value));
  const typed = (name, part) => on(name, 'input', () => {
    clearTimeout(typing);
    typing = setTimeout(() => change(part()), TYPING_MS);
  });
  const kept = () => Object.fromEntries(Object.entries(wish).filter(([part]) => ['from', 'before'].includes(part)));
  on('source', 'change', (source) => open(source, kept()));
  for (const part of ['time', 'value', 'by', 'grain']) on(part, 'change', (value) => change({ [part]: value }));
  on('key', 'change', (key) => change({ key, customer: undefined, by: undefined }));
  on('period', 'change', (month) => {
    if (month === 'range') field('from').focus();
    else change(boundsText(month === 'all' ? { from: null, before: null } : monthPeriod(month)));
  });
  const everything = () => ({
    from: field('from').value, before: field('before').value,
    ...(field('customer').value === (wish.customer ?? '') ? {} : { customer: field('customer').value || undefined }),
  });
  for (const name of ['from', 'before', 'customer']) typed(name, everything);
  on('everyone', 'click', () => change({ customer: undefined }));
  on('refresh', 'click', () => restart(true));
  on('events', 'click', () => openDrill(shown.choice));
  on('bar-events', 'click', () => chart.current && openBar(chart.current));
  on('zoom', 'click', () => chart.current && change(boundsText(chart.current.period)));
}

const openBar = ({ period }) => openDrill({ ...shown.choice, period });

export const usage = {
  start() {
    chart = new Chart('usage-', () => soon(draw), openBar);
    startDrill();
    listen();
    startDownload(field('csv'), field('table-note'), () => {
      const { choice } = shown;
      const { from, before } = choice.period;
      return saveQuery(totalsQuery(choice), fileName(name, choice.customer, nameAs('month', choice.period) ?? [from, before].map(timeText).filter(Boolean).join('_')));
    });
  },
  enter() {
    const { view, what, choices } = place();
    if (view !== 'usage') return;
    if (!what || (what === name && JSON.stringify(choices) === JSON.stringify(wish))) return goTo('usage', name, wish);
    request?.abort();
    closeDrill();
    [name, wish, known, shown, request, dueMs] = [what, choices, {}, null, null, 0];
    text(field('state'), '');
    draw();
  },
  moved() {
    if (request) refresh(true);
  },
  reset() {
    request?.abort();
    closeDrill();
    [known, shown, request, dueMs, mayLack] = [{}, null, null, 0, true];
    for (const id of ['customers', 'totals']) field(id).replaceChildren();
    showSources([]);
    hide(field('controls'), true);
    text(field('state'), '');
    draw();
  },
  round() {
    if (request || performance.now() < dueMs) return;
    if (!shown && !field('state').textContent) text(field('state'), 'Adding up…');
    refresh(true);
  },
};
