// Sends SQL to the node that the page asks. Values stay texts, so that no digit is lost to floating point.

import { baseUrl, bodyOf, save } from './api.js';
import { headersOf } from './token.js';

/** The most rows that a node gives for `max_rows`. */
export const MOST_ROWS = 65_535;
/** The strings, marks and other values of JSON. */
export const JSON_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[[\]{},:]|[^\s"[\]{},:]+/g;

/** The values of a row: null, or a text. Numbers are spelled as the node has written them. */
const valuesOf = (line) => line.match(JSON_TOKEN).filter((token) => !'[]},'.includes(token))
  .map((token) => (token === 'null' || token[0] === '"' ? JSON.parse(token) : token));

function post(query, choices, accept, signal, form) {
  const body = typeof query === 'string' ? query : JSON.stringify(query);
  return bodyOf(baseUrl(`/api/v1/sql?${new URLSearchParams(choices)}`), { method: 'POST', headers: headersOf(accept), body, signal }, form);
}

/**
 * The first rows of the last statement. A query is a text, or `{ sql, parameters }`. An error has the `status` and the
 * fields of the node's problem.
 */
export async function sql(query, signal, { rows = MOST_ROWS, keep = false } = {}) {
  const body = await post(query, { max_rows: rows, keep }, 'application/json', signal);
  // Each row has a line of its own.
  const [head, ...lines] = body.trimEnd().split('\n');
  return { ...JSON.parse(lines.length ? `${head}]}` : head), rows: lines.map(valuesOf) };
}

/** The rows of a result as objects. */
export const objectsOf = ({ columns, rows }) => rows.map((row) => Object.fromEntries(columns.map(({ name }, at) => [name, row[at]])));

/** Runs a query, and saves all its rows as CSV for spreadsheets. */
export async function saveQuery(query, name) {
  save(await post(query, { spreadsheet: true, keep: false }, 'text/csv', undefined, 'blob'), name);
}

/** A name, or with single quotes a text, as SQL spells it. */
export const quoted = (name, quote = '"') => quote + name.replaceAll(quote, quote + quote) + quote;

/** The name of a table, stream or view, which may begin with a schema. */
export const relation = (name) => (name.includes(':') ? [name] : name.split(/\.(.*)/s, 2)).map((part) => quoted(part)).join('.');

export const isNumber = ({ type }) => /^(bigint|decimal|numeric|double)[^[]*$/.test(type);
export const isTime = ({ type }) => /^(date|timestamp)[^[]*$/.test(type);
