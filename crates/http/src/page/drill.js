// The card with the events behind a bar, a page at a time, and the JSON of one of them.

import { isMember } from './access.js';
import { countQuery, eventsBehind, listQuery, rowsBehind } from './behind.js';
import { fileName, startDownload } from './csv.js';
import { byId, el, hide, set, text } from './dom.js';
import { count, number } from './format.js';
import { periodText, timeText } from './period.js';
import { fillTable, showNotes } from './result.js';
import { isNumber, JSON_TOKEN, saveQuery, sql } from './sql.js';
import { needToken } from './token.js';

const PAGE = 50;

let request = null;
/** The `choice` of the bar, the query `behind` it, its `total` of rows, the `offset` of the page, and `notes`. */
let shown = null;

/** JSON with indentation. It is not parsed, so its numbers keep their digits. */
function indented(json) {
  const tokens = json.match(JSON_TOKEN) ?? [];
  let depth = 0;
  const line = (step) => `\n${'  '.repeat(Math.max(0, depth += step))}`;
  const [opens, closes] = ['[{', ']}'].map((marks) => (token) => token?.length === 1 && marks.includes(token));
  return tokens.map((token, at) => {
    if (opens(token)) return closes(tokens[at + 1]) ? token : token + line(1);
    if (closes(token)) return opens(tokens[at - 1]) ? token : line(-1) + token;
    return token === ',' ? token + line(0) : token === ':' ? ': ' : token;
  }).join('');
}

function jsonOf(row, columns) {
  if (shown.behind.isEvents) return row.at(-1);
  const isBare = (column) => isNumber(column) || column.type === 'boolean';
  return `{${columns.map((column, at) => `${JSON.stringify(column.name)}:${isBare(column) ? row[at] : JSON.stringify(row[at])}`)}}`;
}

function showRows({ columns, rows, warnings }) {
  const { behind: { isEvents }, total, offset, notes } = shown;
  const end = isEvents ? -1 : undefined;
  const table = byId('drill-rows');
  fillTable(table, columns.slice(0, end), rows.map((row) => row.slice(0, end)));
  table.tHead.firstChild.prepend(el('th', { scope: 'col' }, el('span', { class: 'hidden' }, 'Open')));
  const lines = [...table.tBodies[0].rows];
  const look = (at) => {
    lines.forEach((tr, place) => set(tr, 'aria-current', place === at ? 'true' : null));
    text(byId('drill-json'), indented(jsonOf(rows[at], columns)));
  };
  lines.forEach((tr, at) => {
    tr.prepend(el('td', {}, el('button', { type: 'button', class: 'link', 'aria-label': `JSON of number ${offset + at + 1}` }, 'JSON')));
    tr.addEventListener('click', () => {
      look(at);
      byId('drill-json').scrollIntoView({ block: 'nearest' });
    });
  });
  if (rows.length) look(0);
  hide(byId('drill-body'), !rows.length);
  const all = count(total, isEvents ? 'event' : 'row');
  text(byId('drill-state'), total > PAGE ? `${number(offset + 1)} to ${number(offset + rows.length)} of ${all}` : all);
  showNotes(byId('drill-notes'), warnings, notes);
  byId('drill-earlier').disabled = offset === 0;
  byId('drill-later').disabled = offset + PAGE >= total;
}

async function firstPage(choice, behind, notes, signal) {
  const [counted, page] = await Promise.all([countQuery(behind), listQuery(behind, `LIMIT ${PAGE}`)].map((query) => sql(query, signal)));
  signal.throwIfAborted();
  shown = { choice, behind, notes, total: Number(counted.rows[0][0]), offset: 0 };
  showTitle(choice, behind.isEvents);
  showRows(page);
}

/** Why a view's rows stand in for its events. */
function whyNoEvents({ stream }, error) {
  if (![401, 403].includes(error?.status) && error?.code !== '42P01') {
    return `The page can't find the events by this view's query${error ? ` (${error.message})` : ''}. Choose the stream ${stream} to see its events.`;
  }
  if (isMember()) return 'Its events are not granted to this token.';
  if (error.status === 401) needToken();
  return `Its events need a token that may query the stream ${stream}.`;
}

async function load(choice, signal) {
  let failure = null;
  try {
    const behind = await eventsBehind(choice, signal);
    if (behind) return await firstPage(choice, behind, [], signal);
  } catch (error) {
    if (!choice.meter.isView || !(error.status < 500)) throw error;
    failure = error;
  }
  return firstPage(choice, rowsBehind(choice), [`These are the rows of the view. ${whyNoEvents(choice.meter, failure)}`], signal);
}

async function attempt(work) {
  request?.abort();
  const { signal } = request = new AbortController();
  text(byId('drill-state'), 'Asking…');
  set(byId('drill'), 'aria-busy', 'true');
  try {
    await work(signal);
  } catch (error) {
    if (signal.aborted) return;
    text(byId('drill-state'), `They can't be shown: ${error.message}`);
  }
  set(byId('drill'), 'aria-busy', null);
}

const turn = (step) => attempt(async (signal) => {
  const offset = shown.offset + step;
  const page = await sql(listQuery(shown.behind, `LIMIT ${PAGE} OFFSET ${offset}`), signal);
  shown.offset = offset;
  showRows(page);
});

function showTitle({ period, customer }, isEvents) {
  const whose = customer === undefined ? '' : ` of ${customer ?? 'NULL'}`;
  text(byId('drill-title'), `${isEvents ? 'Events' : 'Rows'}${whose}: ${periodText(period)}`);
}

export function closeDrill() {
  request?.abort();
  shown = null;
  for (const id of ['drill', 'drill-body']) hide(byId(id), true);
  fillTable(byId('drill-rows'), [], []);
  for (const id of ['drill-json', 'drill-notes', 'drill-failure']) text(byId(id), '');
}

/** Shows what a choice adds up. Its period is that of the bar. */
export function openDrill(choice) {
  closeDrill();
  hide(byId('drill'), false);
  showTitle(choice, choice.meter.isView || choice.meter.kind === 'stream');
  byId('drill-title').focus({ preventScroll: true });
  attempt(async (signal) => {
    byId('drill').scrollIntoView({ block: 'nearest' });
    await load(choice, signal);
    byId('drill').scrollIntoView({ block: 'nearest' });
  });
}

export function startDrill() {
  byId('drill-close').addEventListener('click', closeDrill);
  byId('drill-earlier').addEventListener('click', () => turn(-PAGE));
  byId('drill-later').addEventListener('click', () => turn(PAGE));
  startDownload(byId('drill-csv'), byId('drill-failure'), () => {
    const { choice: { meter, period, customer }, behind } = shown;
    return saveQuery(listQuery(behind), fileName(meter.name, behind.isEvents ? 'events' : 'rows', customer, timeText(period.from)));
  });
}
