// The query for the events behind a bar.
//
// Those of a materialized view are found by the view's own query, without its grouping. So its conditions and joins
// hold, and each event has the keys that the view has computed for it.

import { clausesOf, streamKeys } from './meter.js';
import { columnsOf } from './objects.js';
import { GRAINS, UNITS } from './period.js';
import { quoted, relation } from './sql.js';
import { ofCustomer, rowsOf, timeLiteral } from './sums.js';
import { unquoted } from './words.js';

/** Under this name a stream also has the column `LINE`: each event as it is stored. */
const wholeEvents = (stream) => quoted(`#events of ${stream}`);
const LINE = '"#event line"';
const JSON_NAME = 'event_json';
const AFTER_TABLE = ['where', 'join', 'left', 'inner', 'right', 'full', 'cross', 'natural', 'on', 'using', ',', ')'];

/** The clauses of a view from FROM on, reading whole events, and the `alias` of these. */
function sourceOf({ query, stream }, words) {
  const isTable = (at) => (words[at].depth === 0 && ['from', 'join', ','].includes(words[at - 1]?.lower) && ![words[at].text, words[at + 1]?.text].includes('('))
    || (words[at - 2]?.lower === 'hop' && words[at - 1].text === '(');
  const lastOf = (at) => (words[at + 1]?.text === '.' ? lastOf(at + 2) : at);
  const bare = (name) => name.split(/[.:]/).at(-1);
  const tables = words.map((_, at) => at).filter(isTable);
  // The query has the name that the stream had then.
  const first = tables.find((at) => bare(unquoted(words[lastOf(at)])) === bare(stream)) ?? (tables.length === 1 ? tables[0] : null);
  if (first === null) return null;
  const last = lastOf(first);
  const end = words[first].depth ? words.findIndex((word, at) => at > last && word.depth === 0) : last;
  const next = words[end + (words[end + 1]?.lower === 'as' ? 2 : 1)];
  const isNamed = next && !AFTER_TABLE.includes(next.lower);
  const alias = isNamed ? next.text : words[last].text;
  const [before, between, rest] = [[words[0].start, words[first].start], [words[last].end, words[end].end], [words[end].end, words.at(-1).end]]
    .map((range) => query.slice(...range));
  return { alias, text: `${before}${wholeEvents(stream)}${between}${isNamed ? '' : ` AS ${alias}`}${rest}` };
}

/** Bounds on the events' own time, which spare the cluster all other panes. A day covers every zone. */
function nearTimes({ time, period: { from, before } }, words, name) {
  const length = UNITS[time.unit]?.ms;
  if (!length || words.some(({ lower }) => ['+', '-', 'interval', 'window_start', 'window_end', 'date_bin', 'time_bucket'].includes(lower))) return [];
  return [`${name} >= ${timeLiteral(from - 2 * GRAINS.day)}`, `${name} < ${timeLiteral(before + length + 2 * GRAINS.day)}`];
}

async function ofView(choice, signal) {
  const { meter, time, key, period } = choice;
  const { items, source: words } = clausesOf(meter.query);
  const source = items.length === meter.columns.length ? sourceOf(meter, words) : null;
  if (!source) return null;
  const columns = await columnsOf(meter.stream, signal);
  const own = (await streamKeys(meter.stream, columns, signal)).time;
  const keys = meter.columns.map(({ name }, at) => ({ name, words: items[at] })).filter(({ name }) => meter.groups.includes(name));
  const place = (name) => keys.findIndex((one) => one.name === name);
  const at = columns.findIndex(({ name }) => name === own);
  const { conditions, parameters } = ofCustomer(choice, `k${place(key?.name)}`);
  if (time) {
    // Unlike a literal, a number means the same in the view's zone.
    const seconds = `extract(epoch FROM ${time.of(`k${place(time.name)}`)})`;
    if (period.from !== null) conditions.push(`${seconds} >= ${period.from / 1000}`);
    if (period.before !== null) conditions.push(`${seconds} < ${period.before / 1000}`);
    if (at >= 0 && period.from !== null && period.before !== null) conditions.push(...nearTimes(choice, keys[place(time.name)].words, `c${at}`));
  }
  const inner = [
    ...[...columns.map(({ name }) => quoted(name)), LINE].map((name, at) => `${source.alias}.${name} AS "#${at}"`),
    ...keys.map(({ words }) => meter.query.slice(words[0].start, words.at(-1).end)),
  ];
  const names = [...columns.map((_, at) => `c${at}`), 'line', ...keys.map((_, at) => `k${at}`)];
  return {
    settings: meter.settings, parameters, isEvents: true, order: at + 1,
    select: [...columns.map(({ name }, at) => `c${at} AS ${quoted(name)}`), `line AS ${JSON_NAME}`],
    source: `FROM (SELECT ${inner.join(', ')} ${source.text}) AS events (${names.join(', ')}) WHERE ${conditions.join(' AND ') || 'true'}`,
  };
}

/** The meter's own rows. */
export function rowsBehind(choice) {
  const { meter: { kind, name, columns }, time } = choice;
  const isEvents = kind === 'stream';
  const select = [...columns.map((column) => quoted(column.name)), ...(isEvents ? [`${LINE} AS ${JSON_NAME}`] : [])];
  const order = columns.findIndex((column) => column.name === time?.name) + 1;
  return { ...rowsOf(choice, isEvents ? wholeEvents(name) : relation(name)), select, isEvents, order };
}

/** The events, which have their JSON in the last column; null if the page can't take the view's query apart. */
export const eventsBehind = (choice, signal) => (choice.meter.isView ? ofView(choice, signal) : rowsBehind(choice));

const queryOf = ({ settings, parameters }, text) => ({ sql: settings ? `${settings}; ${text}` : text, parameters });

export const countQuery = (behind) => queryOf(behind, `SELECT count(*) ${behind.source}`);

/** The rows in the order of their times. `range` may limit them. */
export const listQuery = (behind, range = '') => queryOf(behind, `SELECT ${behind.select.join(', ')} ${behind.source} ORDER BY ${behind.order || 1} ${range}`);
