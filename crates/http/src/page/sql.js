// Sends SQL to the node that the page asks.

import { baseUrl } from './api.js';
import { headersOf } from './token.js';

const ROWS = 1000;

/** The first rows of the last statement. An error has the `status` and the fields of the node's problem. */
export async function sql(body, signal) {
  const request = { method: 'POST', headers: headersOf('application/json'), body, signal };
  const answer = await fetch(baseUrl(`/api/v1/sql?max_rows=${ROWS}`), request);
  if (answer.ok) return answer.json();
  const problem = await answer.json().catch(() => ({ error: `${answer.status} ${answer.statusText}` }));
  throw Object.assign(new Error(problem.error), problem, { status: answer.status });
}

/** A name, or with single quotes a path, as SQL spells it. */
export const quoted = (name, quote = '"') => quote + name.replaceAll(quote, quote + quote) + quote;

export const isNumber = ({ type }) => /^(bigint|decimal|double)/.test(type);

/** A value as CSV has it: parsing JSON drops the last zeros of a decimal. */
export function spelled(value, { type }) {
  const scale = type.match(/^decimal.* (\d+)\)$/)?.[1];
  return scale && typeof value === 'number' ? value.toFixed(Number(scale)) : String(value ?? 'NULL');
}
