// The chart of a result: a bar for each row, from zero to the value of one column.

import { byId, el, hide, style, text } from './dom.js';
import { number } from './format.js';
import { isNumber } from './sql.js';

const BARS = 100;
const [labels, values] = [byId('plot-label'), byId('plot-value')];

let shown = null;

/** Fills a list with bars. Each row has a label and a number, both as text. */
function drawPlot(list, rows) {
  const numbers = rows.map(([, value]) => Number(value) || 0);
  const [low, high] = [Math.min(0, ...numbers), Math.max(0, ...numbers)];
  const share = (length) => `${100 * (length / (high - low || 1))}%`;
  list.replaceChildren(...rows.map(([label, value], at) => {
    const bar = el('div', { 'data-colour': numbers[at] < 0 ? 1 : 0 });
    style(bar, 'margin-left', share(Math.min(0, numbers[at]) - low));
    style(bar, 'width', share(Math.abs(numbers[at])));
    return el('li', {}, el('span', { title: label }, label), bar, el('span', { class: 'n' }, value));
  }));
}

function draw() {
  const texts = (row) => [labels, values].map((of) => row[of.value] ?? 'NULL');
  drawPlot(byId('plot'), shown.rows.slice(0, BARS).map(texts));
  text(byId('plot-note'), shown.row_count > BARS ? `The first ${BARS} of ${number(shown.row_count)} rows.` : '');
}

export function startPlot() {
  for (const select of [labels, values]) select.addEventListener('change', draw);
}

/** Draws the last column of numbers by the first column. One row, or one without numbers, has no chart. */
export function showPlot(result) {
  shown = result;
  const choices = () => result.columns.map(({ name }, value) => el('option', { value }, name));
  labels.replaceChildren(...choices());
  values.replaceChildren(...choices().filter((_, at) => isNumber(result.columns[at])));
  values.selectedIndex = values.length - 1;
  const isEmpty = result.rows.length < 2 || result.rows.every((row) => (row[values.value] ?? null) === null);
  hide(byId('plot-card'), isEmpty);
  if (!isEmpty) draw();
}
