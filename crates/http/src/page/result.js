// The rows of a query, and what the node says about them.

import { byId, el, hide } from './dom.js';
import { showPlot } from './plot.js';
import { isNumber, spelled } from './sql.js';

/** Shows a result; null removes the last one. */
export function showResult(result) {
  hide(byId('result'), !result);
  if (!result) return;
  const { columns, rows, warnings, notes, receipt } = result;
  const kinds = columns.map((column) => (isNumber(column) ? 'n' : null));
  const head = ({ name, type }, at) => el('th', { scope: 'col', class: kinds[at] }, name, el('small', {}, type));
  const cell = (value, at) => el('td', { class: kinds[at], 'data-null': value === null }, spelled(value, columns[at]));
  const table = byId('result-rows');
  table.tHead.replaceChildren(el('tr', {}, ...columns.map(head)));
  table.tBodies[0].replaceChildren(...rows.map((row) => el('tr', {}, ...row.map(cell))));
  byId('result-notes').replaceChildren(
    ...warnings.map((warning) => el('li', { class: 'warning' }, `Warning: ${warning}`)),
    ...[...notes, receipt].filter(Boolean).map((note) => el('li', {}, note)),
  );
  showPlot(result);
}
