// The chart of a stream's materialized views: one value over time, the largest keys, and a search for one key.

import { drawChart, OTHERS } from './chart.js';
import { byId, hide, options, text } from './dom.js';
import { drawPlot } from './plot.js';
import { spelled } from './sql.js';
import { describe, ROWS, sumsOf, viewsOf } from './sums.js';

/** The pause after a refresh, as a multiple of its duration: an open page must not keep the cluster busy. */
const REST = 9;
const LONGEST_REST_MS = 120_000;
const TIMEOUT_MS = 120_000;
const TYPING_MS = 250;

const [viewField, valueField, keyField, searchField] = ['view', 'value', 'key', 'search'].map((id) => byId(`sums-${id}`));

/** The windows for `drawChart`. Their labels are not converted to the reader's zone: a view may have local times. */
function windowsOf(rows) {
  const groups = [...Map.groupBy(rows, ([, , start]) => String(start).replace(/(?<=\d)T/, ' ').replace(/Z$/, ''))];
  const zeros = [' 00:00:00', ':00', ''].find((end) => groups.every(([start]) => start.endsWith(end)));
  const times = groups.map(([start]) => Date.parse(`${start.replace(' ', 'T')}Z`));
  const starts = times.every(Number.isFinite) ? times : times.map((_, at) => at);
  const step = Math.min(...starts.slice(1).map((ms, at) => ms - starts[at]));
  return groups.map(([start, own], at) => {
    const counts = own.map(([key, sum]) => ({ texts: [key ?? OTHERS], count: Number(sum) || 0 }));
    const total = counts.reduce((sum, { count }) => sum + count, 0);
    const tick = start.slice(0, start.length - zeros.length);
    // Months differ in length, and that is no gap.
    return { ms: starts[at], end: starts[at] + 1.5 * step, tick, span: tick, total, counts };
  });
}

export class ViewChart {
  view = null;
  dimension = 0;
  /** The last result, with the choice that it answers. */
  shown = null;
  note = 'Asking for the views.';
  dueMs = 0;
  request = null;
  listeners = new AbortController();

  constructor(stream, changed) {
    Object.assign(this, { stream, changed });
    const { signal } = this.listeners;
    for (const field of [viewField, valueField, keyField]) field.addEventListener('change', () => this.restart(), { signal });
    searchField.addEventListener('input', () => {
      clearTimeout(this.typing);
      this.typing = setTimeout(() => this.restart(), TYPING_MS);
    }, { signal });
  }

  close() {
    clearTimeout(this.typing);
    this.listeners.abort();
    this.request?.abort();
  }

  hasWindow() {
    return Boolean(this.view?.window);
  }

  /** Starts a refresh if one is due. The rest of the page does not wait for it. */
  round() {
    if (!this.request && performance.now() >= this.dueMs) this.refresh();
  }

  /** The reader has chosen something else. */
  restart() {
    this.request?.abort();
    [this.shown, this.note] = [null, 'Asking for the rows.'];
    this.changed();
    this.refresh();
  }

  async refresh() {
    const [request, began] = [new AbortController(), performance.now()];
    this.request = request;
    try {
      this.note = await this.load(AbortSignal.any([request.signal, AbortSignal.timeout(TIMEOUT_MS)]));
    } catch (error) {
      if (request.signal.aborted) return;
      this.note = `The chart is not up to date: ${error.message}`;
    }
    this.dueMs = performance.now() + Math.min(REST * (performance.now() - began), LONGEST_REST_MS);
    this.request = null;
    this.changed();
  }

  /** Returns the note below the controls. */
  async load(signal) {
    const all = await viewsOf(this.stream, signal);
    options(viewField, all.map(({ name }) => name));
    const listed = all.find(({ name }) => name === viewField.value);
    if (!listed) {
      [this.view, this.shown] = [null, null];
      return 'The stream has no view. CREATE MATERIALIZED VIEW makes one.';
    }
    if (listed.name !== this.view?.name || listed.query !== this.view.query) this.open(await describe(listed, signal));
    if (listed.state === 'filling') return 'The view is being filled from the kept events.';
    const { view, dimension } = this;
    const choice = { view, value: valueField.value, by: view.keys[dimension], key: keyField.value, search: searchField.value };
    const id = JSON.stringify(choice);
    const { rows, columns, since, cuts, warnings } = await sumsOf(choice, id === this.shown?.id ? this.shown.since : undefined, signal);
    const largest = view.window ? [] : rows.map(([key, sum]) => [key, spelled(sum, columns[1])]);
    this.shown = { id, since, largest, windows: view.window ? windowsOf(rows) : [] };
    const none = choice.search ? `No row has this ${choice.key}.` : 'The view has no rows yet.';
    return [rows.length ? `As of the cut ${cuts[0].cut.slice(0, 8)}.` : none, ...warnings].join(' ');
  }

  open(view) {
    if (!this.view || !view.keys.includes(keyField.value)) searchField.value = '';
    Object.assign(this, { view, dimension: 0, shown: null });
    options(valueField, view.values);
    valueField.selectedIndex = 0;
    options(keyField, view.keys);
  }

  draw() {
    const { view, dimension, shown } = this;
    const keys = view?.keys ?? [];
    hide(byId('sums-controls'), !view);
    for (const field of [keyField, searchField]) hide(field.parentElement, !keys.length);
    text(byId('sums-note'), this.note);
    // New bars would lose the reader's selection.
    const largest = JSON.stringify(shown?.largest ?? []);
    if (largest !== this.drawn) drawPlot(byId('sums-largest'), shown?.largest ?? []);
    this.drawn = largest;
    const { value } = valueField;
    const [what, unit] = value === ROWS ? ['Rows', 'rows'] : [`${view?.sums.includes(value) ? 'Sum of' : 'Greatest'} ${value}`, value];
    const title = view?.window ? `${what} by ${view.window}` : keys.length ? `${what}: the largest keys` : what;
    drawChart({
      id: shown?.id, title: view ? title : 'Views', unit, empty: 'No windows.', windows: shown?.windows ?? [], room: 12,
      levels: [keys[dimension] ?? 'key'], dimensions: keys, dimension,
      split: (at) => {
        this.dimension = at;
        this.restart();
      },
    });
  }
}
