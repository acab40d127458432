// Downloads of CSV, in which no text is a formula. They have the bytes of `cortado sql --spreadsheet`.

import { download, save } from './api.js';
import { text } from './dom.js';
import { isNumber, saveQuery } from './sql.js';
import { onlyReads } from './words.js';

const FORMULA = /^( *)(?=[=+\-@\t\r\n＝＋－＠])/;

function field(value, isText) {
  if (value === null) return '';
  const safe = isText && FORMULA.test(value) ? `'${value}` : value;
  return safe === '' || /[",\r\n]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
}

/** A value of JSON as CSV has it. They differ in how they write an instant. */
const inCsv = (value, column) => (value !== null && column.type === 'timestamp' ? value.replace(/T(.+)Z$/, ' $1+00') : value);

function saveRows({ columns, rows }, name) {
  const texts = columns.map((column) => !isNumber(column));
  const lines = [columns.map((column) => field(column.name, true)), ...rows.map((row) => row.map((value, at) => field(inCsv(value, columns[at]), texts[at])))];
  save(new Blob(lines.map((line) => `${line.join(',')}\n`), { type: 'text/csv' }), name);
}

/** Saves the whole result of a script. If the page lacks rows, they come from the kept result, or from another run. */
export async function saveResult(result, script, name) {
  if (!result.truncated) return saveRows(result, name);
  try {
    if (result.job) return await download(`/api/v1/jobs/${encodeURIComponent(result.job)}/results/result.csv?spreadsheet=true`, name);
  } catch (error) {
    // A member reads no kept results, and these expire.
    if (![403, 404, 409].includes(error.status)) throw error;
  }
  if (!onlyReads(script)) throw new Error('the script may change something, so it is not run again; run its last query alone');
  return saveQuery(script, name);
}

/** A file's name of these parts, with only what every system allows. */
export const fileName = (...parts) => `${parts.filter(Boolean).join('_').replace(/[^\p{L}\d_-]+/gu, '-').slice(0, 120)}.csv`;

/** Lets a button start a download; `note` says why one has failed. */
export function startDownload(button, note, start) {
  button.addEventListener('click', async () => {
    button.disabled = true;
    text(note, '');
    try {
      await start();
    } catch (error) {
      text(note, `Nothing was saved: ${error.message}`);
    }
    button.disabled = false;
  });
}
