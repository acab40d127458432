// The view of queries: the editor, the request that runs, and its error.

import { showCatalog } from './catalog.js';
import { byId, hide, set, text } from './dom.js';
import { count, duration, number } from './format.js';
import { startPlot } from './plot.js';
import { showResult } from './result.js';
import { sql } from './sql.js';
import { headersOf, needToken } from './token.js';

const editor = byId('query-text');
/** Ends the request that runs. The node then cancels its job. */
let running = null;
/** The token with which the tables were listed; null if they have to be listed again. */
let listedWith = null;

function showState(state, say, job) {
  set(byId('view-query'), 'data-query', state);
  text(byId('query-state'), say);
  byId('query-run').disabled = state === 'running';
  byId('query-cancel').disabled = state !== 'running';
  hide(byId('query-error'), state !== 'failed');
  hide(byId('query-job'), !job);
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
  try {
    const result = await sql(script, running.signal);
    const part = result.truncated ? `The first ${number(result.rows.length)} of ` : '';
    showState('done', `${part}${count(result.row_count, 'row')} in ${duration(performance.now() - began)}.`, result.job);
    showResult(result);
  } catch (error) {
    if (running.signal.aborted) return showState('cancelled', 'Cancelled, unless it had ended.');
    showState('failed', error.statement > 1 ? `Statement ${error.statement} failed; those before it have run.` : '', error.job);
    showError(error, script);
    if ([401, 403].includes(error.status)) needToken();
  } finally {
    running = null;
    listedWith = null;
  }
}

/** Puts the name of a table or file at the cursor; an empty editor gets a whole query. */
function insert(name) {
  if (editor.value.trim()) editor.setRangeText(name, editor.selectionStart, editor.selectionEnd, 'end');
  else editor.value = `SELECT * FROM ${name} LIMIT 100`;
  editor.focus();
}

export const query = {
  start() {
    startPlot();
    byId('query-run').addEventListener('click', run);
    byId('query-cancel').addEventListener('click', () => running?.abort());
    editor.addEventListener('keydown', (event) => {
      if (event.key === 'Enter' && (event.ctrlKey || event.metaKey)) run();
    });
  },
  enter() {
    listedWith = null;
  },
  moved() {
    listedWith = null;
  },
  async round() {
    const token = headersOf().Authorization;
    if (listedWith === token) return;
    listedWith = token;
    if (!(await showCatalog(insert))) listedWith = null;
  },
};
