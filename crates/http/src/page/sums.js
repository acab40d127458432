// The queries of the tab Usage. The cluster computes every total. Names are quoted, and values are parameters.
//
// A choice has a `meter` (meter.js), its columns `time` and `key`, a `period`, and a `customer`: a value of that key,
// null, or undefined for all. The bars show a `value`, have the length `grain`, and are coloured by the key `by`.

import { COLOURS } from './chart.js';
import { fieldText } from './period.js';
import { quoted, relation, sql } from './sql.js';

/** The rows of the table of totals. */
export const LARGEST = 1000;

/** Without a cast, the cluster can look a key up. */
export const asText = ({ type }, name) => (type === 'text' ? name : `${name}::text`);
const keyText = (key) => (key ? asText(key, quoted(key.name)) : "''");
export const timeLiteral = (ms) => `'${fieldText(ms).replace('T', ' ')}:00'`;

/** The condition on the customer, whose column is spelled `name`. */
export function ofCustomer({ key, customer }, name) {
  if (customer === undefined) return { conditions: [], parameters: [] };
  if (customer === null) return { conditions: [`${name} IS NULL`], parameters: [] };
  return { conditions: [`${asText(key, name)} = $1`], parameters: [customer] };
}

/** The `source` of the chosen rows, from FROM on, and its `parameters`. */
export function rowsOf(choice, table = relation(choice.meter.name)) {
  const { time, period: { from, before } } = choice;
  const { conditions, parameters } = ofCustomer(choice, quoted(choice.key?.name ?? ''));
  const bound = (ms) => (time.type === 'timestamp' ? timeLiteral(ms) : `timestamp ${timeLiteral(ms)}`);
  if (time && from !== null) conditions.push(`${time.of(quoted(time.name))} >= ${bound(from)}`);
  if (time && before !== null) conditions.push(`${time.of(quoted(time.name))} < ${bound(before)}`);
  return { source: `FROM ${table}${conditions.length ? ` WHERE ${conditions.join(' AND ')}` : ''}`, parameters };
}

const millis = (seconds) => (seconds === null ? null : Math.floor(Number(seconds) * 1000));

/** The `first` and the `last` time of a meter; null without rows. */
export async function extentOf(meter, time, signal) {
  const of = (end) => `extract(epoch FROM ${end}(${time.of(quoted(time.name))}))`;
  const [first, last] = (await sql(`SELECT ${of('min')}, ${of('max')} FROM ${relation(meter.name)}`, signal)).rows[0].map(millis);
  return { first, last };
}

/** The key of the table of totals: the customers, or what divides one of them. */
export const listedKey = ({ key, by, customer }) => (customer === undefined ? key : by);

/** The query for the whole table of totals. */
export function totalsQuery(choice) {
  const [key, { source, parameters }] = [listedKey(choice), rowsOf(choice)];
  const values = choice.meter.values.map(({ name, of }) => `${of} AS ${quoted(name)}`);
  const keys = [...new Set([choice.key, key])].filter(Boolean).map(({ name }) => quoted(name));
  const places = keys.map((_, at) => at + 1).join(', ');
  return { sql: `SELECT ${[...keys, ...values].join(', ')} ${source}${places && ` GROUP BY ${places} ORDER BY ${places}`}`, parameters };
}

/**
 * One query, and so one cut, gives these sums of all values:
 * - `total`, of the period, and `listed`: the `key` and the `values` of the largest of `keys` keys;
 * - `parts`: the chosen `value` for a `bar`, for a `key` of the chart, or for both. The key `undefined` stands for all
 *   keys, and those that have no colour of their own are `others`.
 */
export async function sumsOf(choice, signal) {
  const { meter: { values }, time, value, grain, by } = choice;
  const { source, parameters } = rowsOf(choice);
  const chosen = values.indexOf(value);
  const sums = values.map(({ of }, at) => `${of} AS "#${at}"`).join(', ');
  const names = values.map((_, at) => `"#${at}"`).join(', ');
  const bar = time ? `extract(epoch FROM date_trunc('${grain}', ${time.of(quoted(time.name))}))::bigint` : '0';
  // A sign before each key tells it from null, and from all others.
  const marked = `coalesce('=' || ${keyText(value.adds ? by : null)}, 'null')`;
  const result = await sql({
    parameters,
    sql: `WITH "#rows" AS (SELECT *, ${marked} AS "#key", ${bar} AS "#bar" ${source}),
      "#largest" AS (SELECT "#key" AS "#own" FROM "#rows" GROUP BY 1 ORDER BY abs(${value.of}) DESC NULLS LAST LIMIT ${COLOURS}),
      "#coloured" AS (SELECT *, coalesce("#own", 'others') AS "#colour" FROM "#rows" LEFT JOIN "#largest" ON "#key" = "#own"),
      "#listed" AS (SELECT ${keyText(listedKey(choice))} AS "#key", count(*) OVER () AS "#keys", ${sums} FROM "#rows" GROUP BY 1)
      SELECT grouping("#bar") AS "#part", "#colour", "#bar", 0 AS "#place", ${sums} FROM "#coloured"
      GROUP BY GROUPING SETS ((), ("#colour"), ("#bar"), ("#colour", "#bar"))
      UNION ALL (SELECT 2, "#key", "#keys", row_number() OVER (ORDER BY abs("#${chosen}") DESC NULLS LAST, "#key") AS "#place", ${names}
      FROM "#listed" ORDER BY "#place" LIMIT ${LARGEST})
      ORDER BY 1 DESC, 4, 3`,
  }, signal);
  if (result.truncated) throw new Error('the period has too many bars; choose a shorter one');
  const listed = result.rows.filter(([part]) => part === '2');
  const parts = result.rows.filter(([part, , bar]) => part === '1' || (part === '0' && bar !== null));
  const keyOf = (marked) => (marked === null ? undefined : marked[0] === '=' ? marked.slice(1) : null);
  return {
    warnings: result.warnings,
    cuts: result.cuts,
    total: parts.find(([part, colour]) => part === '1' && colour === null).slice(4),
    keys: Number(listed[0]?.[2] ?? 0),
    listed: listed.map(([, key, , , ...values]) => ({ key, values })),
    parts: parts.map(([, colour, bar, , ...values]) => ({ key: keyOf(colour), others: colour === 'others', bar: millis(bar), value: values[chosen] })),
  };
}
