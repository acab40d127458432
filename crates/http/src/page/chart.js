// The chart of a stream or a view: a stacked bar for each window, and the values of one window.

import { byId, cells, el, hide, keyed, row, set, style, svg, text } from './dom.js';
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

const add = (values) => [...values].reduce((sum, value) => sum + value, 0);

/** The names in the order of the stack: the largest ones, in alphabetical order, keep their colours. */
function choose(sums) {
  const all = new Map();
  for (const each of sums) for (const [name, value] of each) all.set(name, (all.get(name) ?? 0) + value);
  const named = [...all].filter(([name]) => name !== OTHERS);
  const largest = named.sort((a, b) => b[1] - a[1]).slice(0, COLOURS).map(([name]) => name).sort();
  if (all.size > largest.length) largest.push(OTHERS);
  return { largest, all };
}

export class Chart {
  width = 0;
  lit = null;
  /** The start of the chosen window, or null: then the newest one with values. */
  chosen = null;
  /** That of the window under the pointer. */
  near = null;
  /** The window whose values are shown. */
  current = null;
  shown = [];
  places = [];
  top = 0;
  names = [];
  series = null;

  /** The ids of its elements begin with `prefix`. `opened`, if there is one, gets the window that is clicked. */
  constructor(prefix, redraw, opened) {
    Object.assign(this, { redraw, part: (id) => byId(prefix + id) });
    const chart = this.part('chart');
    this.parts = Object.fromEntries(['grid', 'bars', 'cursor', 'axis'].map((name) => [name, svg('g', { class: name })]));
    chart.append(...Object.values(this.parts));
    this.parts.cursor.append(svg('rect', { y: TOP, height: HEIGHT - TOP - BOTTOM }));
    set(chart, 'height', HEIGHT);
    new ResizeObserver(([entry]) => this.change({ width: Math.floor(entry.contentRect.width) })).observe(chart.parentElement);
    const range = this.part('chart-cursor');
    range.addEventListener('input', () => {
      const at = Number(range.value);
      this.change({ chosen: at >= this.shown.length - 1 && !opened ? null : this.shown[at]?.ms ?? null, near: null });
    });
    chart.addEventListener('pointermove', (event) => this.change({ near: this.windowAt(event.clientX)?.ms ?? null }));
    chart.addEventListener('pointerleave', () => this.change({ near: null }));
    chart.addEventListener('click', (event) => {
      const window = opened && this.windowAt(event.clientX);
      if (!window) return;
      this.change({ chosen: window.ms });
      opened(window);
    });
  }

  change(fields) {
    Object.assign(this, fields);
    this.redraw();
  }

  windowAt(clientX) {
    const x = clientX - this.part('chart').getBoundingClientRect().left;
    const distances = this.places.map((place) => Math.abs(place.x + place.wide / 2 - x));
    return this.shown[distances.indexOf(Math.min(...distances))];
  }

  labelOf(name) {
    return name === OTHERS ? name.description : this.series.label?.(name) ?? (name || '(empty)');
  }

  /** A round number above the longest bar. It shrinks only when much room is left, so that the scale rests. */
  scale(longest) {
    const power = 10 ** Math.floor(Math.log10(longest));
    const round = [1, 1.6, 2, 3.2, 4, 6, 8, 10, 16].map((step) => step * power).find((step) => step >= longest);
    if (round > this.top || round < this.top / 2) this.top = round;
  }

  /** The sums of a window in the order of the stack. */
  stackOf(sums) {
    const rest = add([...sums].filter(([name]) => name === OTHERS || !this.names.includes(name)).map(([, value]) => value));
    return this.names.map((name) => (name === OTHERS ? rest : sums.get(name) ?? 0));
  }

  drawDimensions() {
    const { dimensions, dimension } = this.series;
    if (!dimensions) return;
    keyed(this.part('dimensions'), dimensions.map((title, at) => ({ title, at })), ({ title, at }) => `${title} ${at}`,
      ({ title, at }) => {
        const input = el('input', { type: 'radio', name: 'dimension', value: String(at) });
        input.addEventListener('change', () => {
          this.series.split(at);
          this.change({ lit: null });
        });
        return el('label', {}, input, el('span', {}, `by ${title}`));
      },
      (node, { at }) => {
        if (node.firstChild.checked !== (at === dimension)) node.firstChild.checked = at === dimension;
      });
  }

  drawGrid(y, bottom, isWhole) {
    const { top, width } = this;
    const all = [0, 0.25, 0.5, 0.75, 1].map((part) => bottom + part * (top - bottom));
    const steps = all.filter((value) => !isWhole || Number.isInteger(value));
    keyed(this.parts.grid, steps, (value) => value / top,
      () => svg('g', {}, svg('line', { x1: LEFT }), svg('text', { x: LEFT - 8, 'text-anchor': 'end', 'dominant-baseline': 'central' })),
      (node, value) => {
        const [line, word] = node.children;
        set(line, 'x2', width);
        for (const name of ['y1', 'y2']) set(line, name, y(value).toFixed(1));
        set(word, 'y', y(value).toFixed(1));
        text(word, compact(value));
      });
  }

  drawAxis(distance) {
    const { shown, places, width } = this;
    const step = Math.max(1, Math.ceil(Math.max(110, 11 * (shown[0]?.tick.length ?? 0)) / distance));
    const ticks = shown.map((window, at) => ({ window, at })).filter(({ at }) => (shown.length - 1 - at) % step === 0);
    keyed(this.parts.axis, ticks, ({ window }) => window.ms,
      () => svg('text', { y: HEIGHT - 5 }),
      (node, { window, at }) => {
        const middle = places[at].x + places[at].wide / 2;
        const end = middle > width - 3.5 * window.tick.length ? 'end' : 'middle';
        set(node, 'x', (end === 'end' ? width : Math.max(middle, 3.5 * window.tick.length)).toFixed(1));
        set(node, 'text-anchor', end);
        text(node, window.tick);
      });
  }

  drawBars(stacks, y) {
    const { names, lit } = this;
    const paths = new Map(names.map((name) => [name, '']));
    this.places.forEach(({ x, wide }, at) => {
      const ends = { above: 0, below: 0 };
      stacks[at].forEach((value, place) => {
        if (!value) return;
        const [name, side] = [names[place], value > 0 ? 'above' : 'below'];
        const from = y(ends[side]).toFixed(1);
        ends[side] += value;
        paths.set(name, `${paths.get(name)}M${x.toFixed(1)} ${from}V${y(ends[side]).toFixed(1)}h${wide.toFixed(1)}V${from}z`);
      });
    });
    keyed(this.parts.bars, names, (name) => name, () => svg('path'), (path, name) => {
      set(path, 'd', paths.get(name));
      set(path, 'data-colour', names.indexOf(name));
      set(path, 'class', lit !== null && lit !== name ? 'dim' : null);
    });
  }

  drawLegend(all) {
    const { names, series, shown } = this;
    const caption = this.part('legend-title');
    hide(caption, !names.length);
    if (names.length) text(caption, `${series.unit}, ${series.period(shown)}`);
    const rest = add([...all].filter(([name]) => !names.includes(name)).map(([, value]) => value));
    keyed(this.part('chart-legend'), names, (name) => name,
      (name) => {
        const button = el('button', { type: 'button', class: 'series' }, el('span', { class: 'swatch', 'aria-hidden': 'true' }), el('span'), el('span', { class: 'n soft' }));
        for (const [event, lit] of [['pointerenter', name], ['focus', name], ['pointerleave', null], ['blur', null]]) {
          button.addEventListener(event, () => this.change({ lit }));
        }
        return el('li', {}, button);
      },
      (item, name) => {
        const [swatch, label, sum] = item.firstChild.children;
        set(swatch, 'data-colour', names.indexOf(name));
        text(label, this.labelOf(name));
        text(sum, series.spell?.(name) ?? amount(name === OTHERS ? rest : all.get(name)));
      });
  }

  drawMatrix(window, caption) {
    const { levels, unit, spell } = this.series;
    const counts = window?.counts ?? [];
    const sums = sumsBy(counts, 0);
    const outer = [...sums.keys()].filter((name) => name !== OTHERS).sort();
    if (sums.has(OTHERS)) outer.push(OTHERS);
    const inner = levels.length > 1 ? [...sumsBy(counts, levels.length - 1).keys()].sort().slice(0, 12) : [];
    const table = this.part('matrix');
    text(this.part('matrix-title'), caption);
    const heads = outer.length ? [levels[0], ...inner, unit] : [];
    const stamp = heads.join('\n');
    if (table.stamp !== stamp) {
      table.stamp = stamp;
      table.tHead.replaceChildren(el('tr', {}, ...heads.map((head, at) => el('th', { scope: 'col', class: at ? 'n' : null }, head))));
    }
    keyed(table.tBodies[0], outer.slice(0, 40), (name) => `${stamp} ${String(name)}`, () => row(['head', ...inner.map(() => 'n'), 'n']), (tr, name) => {
      const by = sumsBy(counts.filter(({ texts }) => texts[0] === name), levels.length - 1);
      cells(tr, [this.labelOf(name), ...inner.map((one) => amount(by.get(one) ?? 0)), spell?.(name, window) ?? amount(sums.get(name))]);
    });
  }

  /**
   * Draws a series, which has these fields:
   * - `id`: a new one resets the scale and the chosen window.
   * - `title`, `unit`, and `empty`, which is shown while there is no window.
   * - `windows`, oldest first: `ms`, `end`, the labels `tick` and `span`, `total`, `revised`, and `counts` (stats.js).
   * - `period`: gives the words for the time that the drawn windows cover.
   * - `levels`: the names of the texts of a count.
   * - `dimension`: the text that the colours show. Optional are `dimensions`, the choice, and `split`, which chooses.
   * - `room` and `most`, optional: the least and the greatest number of bars that fill the width.
   * - `label`, optional: what is shown for a name.
   * - `spell`, optional: the exact sum for a name or for all, in a window or in all.
   */
  draw(series) {
    if (this.series?.id !== series.id) Object.assign(this, { top: 0, chosen: null, near: null, lit: null });
    this.series = series;
    text(this.part('chart-title'), series.title);
    this.drawDimensions();
    const { width } = this;
    if (!width) return;
    const most = series.most ?? SHOWN[width < 560 ? 1 : 0];
    const shown = this.shown = series.windows.slice(-most);
    const sums = shown.map(({ counts }) => sumsBy(counts, series.dimension));
    const { largest, all } = choose(sums);
    this.names = largest;
    set(this.part('chart'), 'viewBox', `0 0 ${width} ${HEIGHT}`);
    set(this.part('chart'), 'width', width);
    const stacks = sums.map((each) => this.stackOf(each));
    const reach = (sign) => Math.max(0, ...stacks.map((stack) => add(stack.map((value) => Math.max(0, sign * value)))));
    const isWhole = stacks.flat().every(Number.isInteger);
    this.scale(Math.max(reach(1), reach(-1), isWhole ? 4 : 0));
    const bottom = reach(-1) ? -this.top : 0;
    const y = (value) => HEIGHT - BOTTOM - ((value - bottom) / (this.top - bottom)) * (HEIGHT - BOTTOM - TOP);
    // Windows stand at equal distances; a gap in time is as wide as one window at least.
    const slots = [];
    let slot = 0;
    shown.forEach((window, at) => {
      if (at) slot += window.ms > shown[at - 1].end ? 2 : 1;
      slots.push(slot);
    });
    const wide = (width - LEFT) / Math.max(series.room ?? most, slot + 1);
    this.places = slots.map((place) => ({ x: width - (slot - place + 1) * wide, wide: Math.max(1, wide - (wide > 5 ? 2 : 0.5)) }));
    this.drawGrid(y, bottom, isWhole);
    this.drawBars(stacks, y);
    this.drawAxis(wide);
    this.drawLegend(all);
    this.drawCursor();
  }

  drawCursor() {
    const { shown, places, series } = this;
    const found = shown.findIndex(({ ms }) => ms === (this.near ?? this.chosen));
    const newest = shown.findLastIndex(({ counts }) => counts.length);
    const at = found >= 0 ? found : newest >= 0 ? newest : shown.length - 1;
    const window = this.current = shown[at];
    const range = this.part('chart-cursor');
    set(range, 'max', Math.max(0, shown.length - 1));
    if (range.value !== String(Math.max(0, at))) range.value = String(Math.max(0, at));
    const rect = this.parts.cursor.firstChild;
    set(rect, 'visibility', window ? null : 'hidden');
    const total = window && (series.spell?.(undefined, window) ?? amount(window.total));
    const say = window ? `${window.span}: ${total} ${series.unit}${window.revised ? ', revised' : ''}` : series.empty;
    set(range, 'aria-valuetext', say);
    this.drawMatrix(window, say);
    if (!window) return text(this.part('chart-text'), say);
    set(rect, 'x', (places[at].x - 1).toFixed(1));
    set(rect, 'width', (places[at].wide + 2).toFixed(1));
    style(rect, 'opacity', found < 0 ? '0' : '1');
    text(this.part('chart-text'), `Bars for ${count(shown.length, 'window')} from ${shown[0].tick} to ${shown.at(-1).tick}. The slider below chooses a window, and the table shows its values.`);
  }
}
