// The queries behind the chart of a materialized view. Names are quoted, and values are parameters.

import { COLOURS } from './chart.js';
import { isNumber, quoted, sql } from './sql.js';

const WINDOWS = 72;
const LARGEST = 20;
/** The value that every view has. */
export const ROWS = 'number of rows';

/** The rows of SHOW VIEWS for a stream, as objects. */
export async function viewsOf(stream, signal) {
  const { columns, rows } = await sql('SHOW VIEWS', signal);
  const all = rows.map((row) => Object.fromEntries(columns.map(({ name }, at) => [name, row[at]])));
  return all.filter((view) => view.stream === stream);
}

/** A view with its `keys`, its numeric `values`, the `sums` among them, and the `types` of its columns. */
export async function describe(view, signal) {
  const types = new Map((await sql(`DESCRIBE ${quoted(view.name)}`, signal)).rows);
  const values = JSON.parse(view.values).filter((name) => isNumber({ type: types.get(name) }));
  // Times come last, because they usually follow from the window, as `window_end` does.
  const isTime = (name) => Number(['date', 'timestamp'].includes(types.get(name)));
  const keys = JSON.parse(view.keys).sort((a, b) => isTime(a) - isTime(b));
  return { ...view, types, keys, values: [...values, ROWS], sums: [...JSON.parse(view.sums), ROWS] };
}

/**
 * Sums a `value` of a `view` by the key `by`, over the rows whose `key` is `search` unless that is empty.
 * The rows are [key, sum] for the largest keys. With a window, they are [key, sum, window] for the newest windows
 * from `since` on, and the key null stands for all other keys.
 * Averages and the like don't add up: a key gets its greatest value, and a window only the greatest of all keys.
 */
export async function sumsOf({ view, value, by, key, search }, since, signal) {
  const [conditions, parameters] = [['true'], []];
  const where = (comparison, operand) => conditions.push(`${comparison} $${parameters.push(operand)}`);
  const source = () => `${quoted(view.name)} WHERE ${conditions.join(' AND ')}`;
  const run = (query) => sql(JSON.stringify({ sql: query, parameters }), signal);
  // Without a cast, the coordinator can look a key up.
  const asText = (name) => quoted(name) + (view.types.get(name) === 'text' ? '' : '::text');
  if (search) where(`${asText(key)} =`, search);
  const label = by === undefined ? "'total'" : `coalesce(${asText(by)}, 'NULL')`;
  const adds = view.sums.includes(value);
  const amount = value === ROWS ? 'count(*)' : `${adds ? 'sum' : 'max'}(${quoted(value)})`;
  const sums = `${adds || view.window === null ? label : `arg_max(${label}, ${quoted(value)})`} AS k, ${amount} AS v`;
  if (view.window === null) {
    return run(`SELECT k, v FROM (SELECT ${sums} FROM ${source()} GROUP BY 1) sums ORDER BY abs(v) DESC LIMIT ${LARGEST}`);
  }
  const window = quoted(view.window);
  if (since !== undefined) where(`${window} >=`, since);
  const newest = await run(`SELECT DISTINCT ${window} FROM ${source()} ORDER BY 1 DESC LIMIT ${WINDOWS}`);
  if (!newest.rows.length) return newest;
  const [oldest] = newest.rows.at(-1);
  where(`${window} >=`, oldest);
  where(`${window} <=`, newest.rows[0][0]);
  const result = await run(`WITH sums AS (SELECT ${sums}, ${window} AS w FROM ${source()} GROUP BY ${adds ? '1, 3' : '3'}),
    largest AS (SELECT k FROM sums GROUP BY k ORDER BY sum(abs(v)) DESC LIMIT ${COLOURS})
    SELECT largest.k, sum(v), w FROM sums LEFT JOIN largest ON sums.k = largest.k GROUP BY 1, 3 ORDER BY w`);
  // Once the chart is full, later calls need not read older windows.
  return { ...result, since: newest.rows.length === WINDOWS ? oldest : undefined };
}
