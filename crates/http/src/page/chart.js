// The chart of a stream or a view: a stacked bar for each window, and the values of one window.

import { byId, cells, el, keyed, row, set, style, svg, text } from './dom.js';
import { amount, compact, count } from './format.js';
import { sumsBy } from './stats.js';

const HEIGHT = 240;
const LEFT = 46;
const BOTTOM = 22;
const TOP = 8;
/** Windows that the chart shows, on a wide screen and on a narrow one. */
const SHOWN = [120, 40];
/** Names with a colour of their own; the others are one. */
export const COLOURS = 8;
export const OTHERS = Symbol('all others');

let width = 0;
let lit = null;
/** The chosen window, or null: then the newest one. */
let chosen = null;
let shown = [];
let places = [];
let top = 0;
let parts = null;
let names = [];
let series = null;
let redraw = () => {};

const labelOf = (name) => (name === OTHERS ? name.description : name || '(empty)');
const add = (values) => [...values].reduce((sum, value) => sum + value, 0);

export function startChart(changed) {
  redraw = changed;
  const chart = byId('chart');
  parts = Object.fromEntries(['grid', 'bars', 'cursor', 'axis'].map((name) => [name, svg('g', { class: name })]));
  chart.append(...Object.values(parts));
  parts.cursor.append(svg('rect', { y: TOP, height: HEIGHT - TOP - BOTTOM }));
  set(chart, 'height', HEIGHT);
  new ResizeObserver(([entry]) => {
    width = Math.floor(entry.contentRect.width);
    redraw();
  }).observe(chart.parentElement);
  const range = byId('chart-cursor');
  range.addEventListener('input', () => {
    const at = Number(range.value);
    chosen = at >= shown.length - 1 ? null : shown[at]?.ms ?? null;
    redraw();
  });
  chart.addEventListener('pointermove', (event) => pick(event.clientX));
  chart.addEventListener('pointerleave', () => {
    chosen = null;
    redraw();
  });
}

function pick(clientX) {
  const x = clientX - byId('chart').getBoundingClientRect().left;
  let best = null;
  places.forEach((place, at) => {
    const far = Math.abs(place.x + place.wide / 2 - x);
    if (best === null || far < best.far) best = { at, far };
  });
  if (best) chosen = shown[best.at].ms;
  redraw();
}

/** A round number above the longest bar. It shrinks only when much room is left, so that the scale rests. */
function scale(longest) {
  const power = 10 ** Math.floor(Math.log10(longest));
  const round = [1, 1.6, 2, 3.2, 4, 6, 8, 10, 16].map((step) => step * power).find((step) => step >= longest);
  if (round > top || round < top / 2) top = round;
}

/** The names in the order of the stack: the largest ones, in alphabetical order, keep their colours. */
function choose(sums) {
  const all = new Map();
  for (const each of sums) for (const [name, value] of each) all.set(name, (all.get(name) ?? 0) + value);
  const named = [...all].filter(([name]) => name !== OTHERS);
  const largest = named.sort((a, b) => b[1] - a[1]).slice(0, COLOURS).map(([name]) => name).sort();
  if (all.size > largest.length) largest.push(OTHERS);
  return { largest, all };
}

/** The sums of a window in the order of the stack. */
function stackOf(sums) {
  const rest = add([...sums].filter(([name]) => name === OTHERS || !names.includes(name)).map(([, value]) => value));
  return names.map((name) => (name === OTHERS ? rest : sums.get(name) ?? 0));
}

function drawDimensions() {
  const { dimensions, dimension } = series;
  keyed(byId('dimensions'), dimensions.map((title, at) => ({ title, at })), ({ title, at }) => `${title} ${at}`,
    ({ title, at }) => {
      const input = el('input', { type: 'radio', name: 'dimension', value: String(at) });
      input.addEventListener('change', () => {
        series.split(at);
        lit = null;
        redraw();
      });
      return el('label', {}, input, el('span', {}, `by ${title}`));
    },
    (node, { at }) => {
      if (node.firstChild.checked !== (at === dimension)) node.firstChild.checked = at === dimension;
    });
}

function drawGrid(y, bottom, isWhole) {
  const all = [0, 0.25, 0.5, 0.75, 1].map((part) => bottom + part * (top - bottom));
  const steps = all.filter((value) => !isWhole || Number.isInteger(value));
  keyed(parts.grid, steps, (value) => value / top,
    () => svg('g', {}, svg('line', { x1: LEFT }), svg('text', { x: LEFT - 8, 'text-anchor': 'end', 'dominant-baseline': 'central' })),
    (node, value) => {
      const [line, word] = node.children;
      set(line, 'x2', width);
      for (const name of ['y1', 'y2']) set(line, name, y(value).toFixed(1));
      set(word, 'y', y(value).toFixed(1));
      text(word, compact(value));
    });
}

function drawAxis(distance) {
  const step = Math.max(1, Math.ceil(Math.max(110, 11 * (shown[0]?.tick.length ?? 0)) / distance));
  const ticks = shown.map((window, at) => ({ window, at })).filter(({ at }) => (shown.length - 1 - at) % step === 0);
  keyed(parts.axis, ticks, ({ window }) => window.ms,
    () => svg('text', { y: HEIGHT - 5 }),
    (node, { window, at }) => {
      const middle = places[at].x + places[at].wide / 2;
      const end = middle > width - 65 ? 'end' : 'middle';
      set(node, 'x', (end === 'end' ? width : Math.max(middle, 65)).toFixed(1));
      set(node, 'text-anchor', end);
      text(node, window.tick);
    });
}

function drawBars(stacks, y) {
  const paths = new Map(names.map((name) => [name, '']));
  places.forEach(({ x, wide }, at) => {
    const ends = { above: 0, below: 0 };
    stacks[at].forEach((value, place) => {
      if (!value) return;
      const [name, side] = [names[place], value > 0 ? 'above' : 'below'];
      const from = y(ends[side]).toFixed(1);
      ends[side] += value;
      paths.set(name, `${paths.get(name)}M${x.toFixed(1)} ${from}V${y(ends[side]).toFixed(1)}h${wide.toFixed(1)}V${from}z`);
    });
  });
  keyed(parts.bars, names, (name) => name, () => svg('path'), (path, name) => {
    set(path, 'd', paths.get(name));
    set(path, 'data-colour', names.indexOf(name));
    set(path, 'class', lit !== null && lit !== name ? 'dim' : null);
  });
}

function drawLegend(all) {
  keyed(byId('chart-legend'), names, (name) => name,
    (name) => {
      const button = el('button', { type: 'button', class: 'series' }, el('span', { class: 'swatch', 'aria-hidden': 'true' }), el('span', {}, labelOf(name)), el('span', { class: 'n soft' }));
      const light = (one) => () => {
        lit = one;
        redraw();
      };
      for (const [event, one] of [['pointerenter', name], ['focus', name], ['pointerleave', null], ['blur', null]]) {
        button.addEventListener(event, light(one));
      }
      return el('li', {}, button);
    },
    (item, name) => {
      const [swatch, , sum] = item.firstChild.children;
      set(swatch, 'data-colour', names.indexOf(name));
      text(sum, name === OTHERS ? '' : amount(all.get(name)));
    });
}

function drawMatrix(window, caption) {
  const { levels, unit } = series;
  const counts = window?.counts ?? [];
  const sums = sumsBy(counts, 0);
  const outer = [...sums.keys()].filter((name) => name !== OTHERS).sort();
  if (sums.has(OTHERS)) outer.push(OTHERS);
  const inner = levels.length > 1 ? [...sumsBy(counts, levels.length - 1).keys()].sort().slice(0, 12) : [];
  const table = byId('matrix');
  text(byId('matrix-title'), caption);
  const heads = window ? [levels[0], ...inner, unit] : [];
  const stamp = heads.join('\n');
  if (table.stamp !== stamp) {
    table.stamp = stamp;
    table.tHead.replaceChildren(el('tr', {}, ...heads.map((head, at) => el('th', { scope: 'col', class: at ? 'n' : null }, head))));
  }
  keyed(table.tBodies[0], outer.slice(0, 40), (name) => `${stamp} ${String(name)}`, () => row(['head', ...inner.map(() => 'n'), 'n']), (tr, name) => {
    const by = sumsBy(counts.filter(({ texts }) => texts[0] === name), levels.length - 1);
    cells(tr, [labelOf(name), ...inner.map((one) => amount(by.get(one) ?? 0)), amount(sums.get(name))]);
  });
}

/**
 * Draws a series, which has these fields:
 * - `id`: a new one resets the scale and the chosen window.
 * - `title`, `unit`, and `empty`, which is shown while there is no window.
 * - `windows`, oldest first: `ms`, `end`, the labels `tick` and `span`, `total`, `revised`, and `counts` (stats.js).
 * - `levels`: the names of the texts of a count.
 * - `dimensions`: what the colours can show; `dimension`, the chosen one; and `split`, which chooses.
 * - `room`, optional: the least number of bars that fill the width.
 */
export function drawChart(next) {
  if (series?.id !== next.id) [top, chosen, lit] = [0, null, null];
  series = next;
  text(byId('chart-title'), series.title);
  drawDimensions();
  if (!width) return;
  const most = SHOWN[width < 560 ? 1 : 0];
  shown = series.windows.slice(-most);
  const sums = shown.map(({ counts }) => sumsBy(counts, series.dimension));
  const { largest, all } = choose(sums);
  names = largest;
  set(byId('chart'), 'viewBox', `0 0 ${width} ${HEIGHT}`);
  set(byId('chart'), 'width', width);
  const stacks = sums.map(stackOf);
  const reach = (sign) => Math.max(0, ...stacks.map((stack) => add(stack.map((value) => Math.max(0, sign * value)))));
  const isWhole = stacks.flat().every(Number.isInteger);
  scale(Math.max(reach(1), reach(-1), isWhole ? 4 : 0));
  const bottom = reach(-1) ? -top : 0;
  const y = (value) => HEIGHT - BOTTOM - ((value - bottom) / (top - bottom)) * (HEIGHT - BOTTOM - TOP);
  // Windows stand at equal distances; a gap in time is as wide as one window at least.
  const slots = [];
  let slot = 0;
  shown.forEach((window, at) => {
    if (at) slot += window.ms > shown[at - 1].end ? 2 : 1;
    slots.push(slot);
  });
  const wide = (width - LEFT) / Math.max(series.room ?? most, slot + 1);
  places = slots.map((place) => ({ x: width - (slot - place + 1) * wide, wide: Math.max(1, wide - (wide > 5 ? 2 : 0.5)) }));
  drawGrid(y, bottom, isWhole);
  drawBars(stacks, y);
  drawAxis(wide);
  drawLegend(all);
  drawCursor();
}

function drawCursor() {
  const found = shown.findIndex(({ ms }) => ms === chosen);
  const at = found < 0 ? shown.length - 1 : found;
  const window = shown[at];
  const range = byId('chart-cursor');
  set(range, 'max', Math.max(0, shown.length - 1));
  if (range.value !== String(Math.max(0, at))) range.value = String(Math.max(0, at));
  const rect = parts.cursor.firstChild;
  set(rect, 'visibility', window ? null : 'hidden');
  const say = window ? `${window.span}: ${amount(window.total)} ${series.unit}${window.revised ? ', revised' : ''}` : series.empty;
  set(range, 'aria-valuetext', say);
  drawMatrix(window, say);
  if (!window) return text(byId('chart-text'), say);
  set(rect, 'x', (places[at].x - 1).toFixed(1));
  set(rect, 'width', (places[at].wide + 2).toFixed(1));
  style(rect, 'opacity', found < 0 ? '0' : '1');
  text(byId('chart-text'), `Bars for ${count(shown.length, 'window')} from ${shown[0].tick} to ${shown.at(-1).tick}. The slider below chooses a window, and the table shows its values.`);
}
