// What the tab Usage knows of a stream, view or table: its times, its keys and its values.

import { columnsOf } from './objects.js';
import { isNumber, isTime, quoted, relation, sql } from './sql.js';
import { split, unquoted, wordsOf } from './words.js';

/** The usual names of the column with the customer, the likeliest first. */
const CUSTOMERS = [/^subject$/i, /customer/i, /tenant|account|client|subscri/i, /^(org|team|user|project)/i];
const IDS = /(^|_)id$/i;
/** Windows that are no dates: how their text becomes the day on which they start, and their length. */
const PERIODS = [
  ['year_month', (name) => `(${name}::text || '-01')::date`, 'month'],
  ['year_half', (name) => `replace(replace(${name}::text, 'H1', '01-01'), 'H2', '07-01')::date`, 'half-year'],
  ['year', (name) => `(${name}::text || '-01-01')::date`, 'year'],
];

/** The column with the time of a stream's events, and those of its key. */
export async function streamKeys(name, columns, signal) {
  // Such a stream declares no columns, and no statement makes it.
  if (columns.map((column) => column.name).join() === 'id,time,event') return { time: 'time', key: ['id', 'event'] };
  let words = [];
  try {
    words = wordsOf((await sql(`SHOW CREATE STREAM ${relation(name)}`, signal)).rows[0][0]);
  } catch (error) {
    // Only its TOML plan can make it.
    if (error.code !== '0A000') throw error;
  }
  const time = words.findLastIndex((word, at) => word.text === 'time' && words[at + 1]?.text === '=');
  const key = words.findIndex(({ text }) => text === 'PRIMARY');
  const names = key < 0 ? [] : words.slice(key + 3, words.findIndex((word, at) => at > key && word.text === ')'));
  return { time: time < 0 ? null : unquoted(words[time + 2]), key: names.filter(({ text }) => text !== ',').map(unquoted) };
}

/** The words of each column in the outermost SELECT of a query, and those from its FROM up to its grouping. */
export function clausesOf(query) {
  const words = wordsOf(query);
  const find = (names, start) => words.findIndex(({ depth, lower }, at) => {
    return at >= start && depth === 0 && names.includes(lower) && !['distinct', 'within', '.', 'as'].includes(words[at - 1]?.lower);
  });
  const select = find(['select'], 0);
  const [from, end] = [find(['from'], select), find(['group', 'having', ';'], select)];
  const isPlain = select === 0 && from > 0;
  return isPlain ? { items: split(words.slice(1, from), ','), source: words.slice(from, end < 0 ? undefined : end) } : { items: [], source: [] };
}

/** A column of times: `of` makes a date or a timestamp of it. `unit` is the length of its windows, if that is known. */
function timeOf(column, words = []) {
  const calls = (name) => words.findIndex(({ lower }) => lower === name);
  if (!isTime(column)) {
    const [, of, unit] = PERIODS.find(([name]) => calls(name) >= 0) ?? [];
    return of ? { ...column, of, unit } : null;
  }
  const unit = calls('date_trunc') >= 0 ? unquoted(words[calls('date_trunc') + 2]).toLowerCase() : column.type === 'date' ? 'day' : null;
  return { ...column, of: (name) => name, unit };
}

/** The `statements` that give a session the dialect and the `zone` of a view; nothing if these are the usual ones. */
async function settingsOf({ name }, signal) {
  const { rows: [[text]] } = await sql(`SHOW CREATE VIEW ${relation(name)}`, signal);
  const [, statements] = /^((?:SET \w+ = '[^']+'; )*)/.exec(text);
  return { statements: statements.slice(0, -2), zone: /TimeZone = '([^']+)'/.exec(statements)?.[1] };
}

/**
 * The window of a view. October in Berlin begins in September in UTC, so the days and months of a zone are counted
 * in that `zone`. Local times stay as they are.
 */
async function windowOf(view, column, words = [], settings, signal) {
  const time = timeOf(column, words);
  const isZone = ({ text }, at) => text[0] === "'" && (words[at - 1]?.lower === 'zone' || (words[at - 1]?.text === ',' && /^'[A-Z]/i.test(text)));
  const named = words.findLast(isZone);
  const zone = named ? unquoted(named) : settings.zone ?? 'UTC';
  if (!time || zone === 'UTC') return time;
  if (column.type !== 'timestamp') return { ...time, zone };
  const { rows: [[type]] } = await sql(`SELECT pg_typeof(min(${quoted(column.name)})) FROM ${relation(view.name)} WHERE false`, signal);
  if (type.includes('without')) return { ...time, zone };
  return { ...time, zone, of: (name) => `(${name} AT TIME ZONE ${quoted(zone, "'")})` };
}

const sumOf = (name) => ({ name, adds: true, of: `sum(${quoted(name)})` });
const isKey = ({ type }) => !/^(timestamp|double|json)|\[/.test(type);

async function ofView(view, columns, signal) {
  const [keys, values, sums] = [view.keys, view.values, view.sums].map((names) => JSON.parse(names));
  const { items, source } = clausesOf(view.query);
  const at = columns.findIndex(({ name }) => name === view.window);
  const settings = await settingsOf(view, signal);
  const time = at < 0 ? null : await windowOf(view, columns[at], items[at], settings, signal);
  const numbers = columns.filter((column) => values.includes(column.name) && isNumber(column)).map(({ name }) => name);
  const greatest = (name) => ({ name: `greatest ${name}`, adds: false, of: `max(${quoted(name)})` });
  return {
    settings: settings.statements,
    groups: [view.window, ...keys],
    times: time ? [time] : [],
    keys: columns.filter((column) => (keys.includes(column.name) || (column.name === view.window && !time)) && isKey(column)),
    values: [...numbers.filter((name) => sums.includes(name)).map(sumOf), ...numbers.filter((name) => !sums.includes(name)).map(greatest)],
    overlaps: source.some(({ lower }, at) => lower === 'hop' && source[at + 1]?.text === '('),
  };
}

async function ofRows({ kind, name }, columns, signal) {
  const { time, key = [] } = kind === 'stream' ? await streamKeys(name, columns, signal) : {};
  const names = (column) => IDS.test(column.name) || key.includes(column.name) || CUSTOMERS.slice(0, 2).some((usual) => column.type === 'bigint' && usual.test(column.name));
  const keys = columns.filter((column) => isKey(column) && !isTime(column) && (!isNumber(column) || names(column)));
  const isOwn = (column) => Number(key.includes(column.name) || column.name === 'id');
  return {
    times: columns.filter((column) => isTime(column) && (!time || column.name === time)).map((column) => timeOf(column)),
    keys: keys.sort((a, b) => isOwn(a) - isOwn(b)),
    values: columns.filter((column) => isNumber(column) && !names(column)).map((column) => sumOf(column.name)),
  };
}

/** A listed object with its `columns`, `times`, `keys` and `values`, and the key that is likely the `customer`. */
export async function describe(object, signal) {
  const columns = await columnsOf(object.name, signal);
  const isView = object.kind === 'materialized view';
  const own = await (isView ? ofView : ofRows)(object, columns, signal);
  const unit = object.kind === 'stream' ? 'events' : 'rows';
  const name = own.values.some((value) => value.name === unit) ? `number of ${unit}` : unit;
  if (!isView || !own.values.length) own.values.push({ name, adds: true, of: 'count(*)' });
  const customer = CUSTOMERS.map((usual) => own.keys.find(({ name }) => usual.test(name))).find(Boolean) ?? own.keys[0];
  return { ...object, ...own, columns, customer, isView };
}
