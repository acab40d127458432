// The rows of a query, and what the node says about them.

import { byId, el, hide } from './dom.js';
import { showPlot } from './plot.js';
import { isNumber } from './sql.js';

export const SHOWN_ROWS = 1000;

export function fillTable(table, columns, rows) {
  const kinds = columns.map((column) => (isNumber(column) ? 'n' : null));
  const head = ({ name, type }, at) => el('th', { scope: 'col', class: kinds[at] }, name, el('small', {}, type));
  const cell = (value, at) => el('td', { class: kinds[at], 'data-null': value === null }, value ?? 'NULL');
  table.tHead.replaceChildren(el('tr', {}, ...columns.map(head)));
  table.tBodies[0].replaceChildren(...rows.map((row) => el('tr', {}, ...row.map(cell))));
}

export function showNotes(list, warnings, notes) {
  list.replaceChildren(
    ...warnings.map((warning) => el('li', { class: 'warning' }, `Warning: ${warning}`)),
    ...notes.filter(Boolean).map((note) => el('li', {}, note)),
  );
}

/** Shows a result; null removes the last one. */
export function showResult(result) {
  hide(byId('result'), !result);
  fillTable(byId('result-rows'), result?.columns ?? [], result?.rows.slice(0, SHOWN_ROWS) ?? []);
  if (!result) return;
  showNotes(byId('result-notes'), result.warnings, [...result.notes, result.receipt]);
  showPlot(result);
}
