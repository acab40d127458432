// The view of queries: the editor, the request that runs, and its error.

import { isMember } from './access.js';
import { forgetCatalog, showCatalog, startCatalog } from './catalog.js';
import { saveResult, startDownload } from './csv.js';
import { byId, hide, set, text } from './dom.js';
import { count, duration, number } from './format.js';
import { startPlot } from './plot.js';
import { SHOWN_ROWS, showResult } from './result.js';
import { MOST_ROWS, sql } from './sql.js';
import { needToken } from './token.js';
import { onlyReads } from './words.js';

const editor = byId('query-text');
/** Ends the request that runs. The node then cancels its job. */
let running = null;
/** The `result` that is shown, and its `script`. */
let last = null;
let isListed = false;
let listing = null;

function showState(state, say, job) {
  set(byId('view-query'), 'data-query', state);
  text(byId('query-state'), say);
  byId('query-run').disabled = state === 'running';
  byId('query-cancel').disabled = state !== 'running';
  hide(byId('query-error'), state !== 'failed');
  hide(byId('query-job'), !job || isMember());
  set(byId('query-job'), 'href', job && `#jobs/${encodeURIComponent(job)}`);
}

/** Quotes the line of an error, and selects its word. Columns count characters, not UTF-16 units. */
function showError({ message, line, column }, script) {
  const lines = script.split('\n');
  if (!line || line > lines.length) return text(byId('query-error'), message);
  const before = [...lines[line - 1]].slice(0, column - 1).join('');
  const [start, rest] = [before.slice(-40), lines[line - 1].slice(before.length)];
  text(byId('query-error'), `${message}\n${start}${rest.slice(0, 40)}\n${start.replace(/[^\t]/gu, ' ')}^`);
  if (editor.value !== script) return;
  const at = [...lines.slice(0, line - 1), before].join('\n').length;
  editor.focus();
  editor.setSelectionRange(at, at + rest.match(/^([\p{L}\d_]+|.?)/u)[0].length);
}

async function run() {
  const script = editor.value;
  if (running || !script.trim()) return;
  running = new AbortController();
  const began = performance.now();
  showState('running', 'Running…');
  showResult(null);
  text(byId('result-failure'), '');
  try {
    // What can't run again must bring the rows for its download at once.
    const result = await sql(script, running.signal, { rows: onlyReads(script) ? SHOWN_ROWS : MOST_ROWS, keep: true });
    last = { result, script };
    const part = result.row_count > SHOWN_ROWS ? `The first ${number(SHOWN_ROWS)} of ` : '';
    showState('done', `${part}${count(result.row_count, 'row')} in ${duration(performance.now() - began)}.`, result.job);
    showResult(result);
  } catch (error) {
    if (running.signal.aborted) return showState('cancelled', 'Cancelled, unless it had ended.');
    showState('failed', error.statement > 1 ? `Statement ${error.statement} failed; those before it have run.` : '', error.job);
    showError(error, script);
    if (error.status === 401 || (error.status === 403 && !isMember())) needToken();
  } finally {
    running = null;
    isListed = false;
  }
}

/** Puts a name at the cursor. If a query can read from it, an empty editor gets a whole query. */
function insert(name, isSource) {
  if (editor.value.trim() || !isSource) editor.setRangeText(name, editor.selectionStart, editor.selectionEnd, 'end');
  else editor.value = `SELECT * FROM ${name} LIMIT 100`;
  editor.focus();
}

export const query = {
  start() {
    startPlot();
    startCatalog(insert);
    startDownload(byId('result-csv'), byId('result-failure'), () => saveResult(last.result, last.script, 'result.csv'));
    byId('query-run').addEventListener('click', run);
    byId('query-cancel').addEventListener('click', () => running?.abort());
    editor.addEventListener('keydown', (event) => {
      if (event.key === 'Enter' && (event.ctrlKey || event.metaKey)) run();
    });
  },
  enter() {
    isListed = false;
  },
  moved() {
    isListed = false;
  },
  reset() {
    for (const request of [running, listing]) request?.abort();
    [last, isListed] = [null, false];
    forgetCatalog();
    showResult(null);
    showState(null, '');
  },
  async round() {
    if (isListed) return;
    [isListed, listing] = [true, new AbortController()];
    if (!(await showCatalog(listing.signal))) isListed = false;
  },
};
