// Draws the sums of a choice (sums.js): tiles, bars and a table. Only the heights of the bars are floating-point numbers.

import { OTHERS } from './chart.js';
import { byId, el, hide, text } from './dom.js';
import { exactly, number } from './format.js';
import { barsOf, cutsWindows, endOf, nameAs, periodText, tickOf, UNITS } from './period.js';
import { showNotes } from './result.js';
import { LARGEST, listedKey } from './sums.js';

const labelOf = (key) => (key === null ? 'NULL' : key || '(empty)');

/** The series for a chart. The choice's `bounds` are its period, or the meter's times where that has no bound. */
export function seriesOf(choice, { parts }) {
  const { bounds, value, grain, by, period, time } = choice;
  // The chart's names are texts, in which null differs from 'NULL'.
  const nameOf = ({ key, others }) => (others ? OTHERS : key === undefined ? undefined : JSON.stringify(key));
  const bars = Map.groupBy(parts, ({ bar }) => bar);
  const starts = [...new Set([...barsOf(bounds, grain, time.unit), ...bars.keys()])].filter((ms) => ms !== null).sort((a, b) => a - b);
  // A view's window counts wholly, also if the period ends inside it.
  const isWindow = choice.meter.isView && UNITS[time.unit]?.grain === grain;
  const windows = starts.map((ms) => {
    const [end, tick] = [endOf(ms, grain, time.unit), tickOf(ms, grain)];
    const own = { from: Math.max(ms, period.from ?? ms), before: isWindow ? end : Math.min(end, period.before ?? end) };
    const counts = (bars.get(ms) ?? []).filter(({ key }) => key !== undefined).map((part) => ({ texts: [nameOf(part)], count: Number(part.value) }));
    return { ms, end, tick, span: nameAs(grain, own) ?? periodText(own), period: own, counts };
  });
  const isSplit = by && value.adds;
  return {
    title: `${value.name} by ${isWindow ? time.unit : grain}`, unit: value.name, empty: 'No rows.', period: () => periodText(period),
    windows, room: 12, most: Infinity, levels: [isSplit ? by.name : 'value'], dimension: 0,
    label: (name) => (isSplit ? labelOf(JSON.parse(name)) : value.name),
    spell(name, window) {
      const part = bars.get(window?.ms ?? null)?.find((one) => nameOf(one) === name);
      return part || !value.adds ? exactly(part?.value ?? null) : '0';
    },
  };
}

function showTable(choice, { listed, total, keys }, choose) {
  const [key, { values }] = [listedKey(choice), choice.meter];
  hide(byId('usage-table').parentElement, !keys);
  const numbers = (name, sums) => sums.map((sum) => el(name, { class: 'n' }, exactly(sum)));
  const line = (row) => {
    const name = el(choice.customer === undefined ? 'button' : 'span', { 'data-null': !row.key }, labelOf(row.key));
    if (choice.customer === undefined) Object.assign(name, { type: 'button', className: 'link', onclick: () => choose(row.key) });
    return el('tr', {}, el('th', { scope: 'row' }, name), ...numbers('td', row.values));
  };
  const table = byId('usage-table');
  table.tHead.replaceChildren(el('tr', {}, el('th', { scope: 'col' }, key?.name ?? 'rows'), ...values.map(({ name }) => el('th', { scope: 'col', class: 'n' }, name))));
  table.tBodies[0].replaceChildren(...(key ? listed.map(line) : []));
  table.tFoot.replaceChildren(el('tr', {}, el('th', { scope: 'row' }, key ? `All ${number(keys)}` : 'All'), ...numbers('td', total)));
  text(byId('usage-table-title'), key ? `Totals by ${key.name}` : 'Totals');
  text(byId('usage-table-note'), keys > LARGEST ? `The ${number(LARGEST)} largest of ${number(keys)}. The last line and the CSV have all.` : keys ? '' : 'No rows.');
}

/** `choose` gets the customer whose name is clicked. */
export function showTotals(choice, sums, choose) {
  const { meter, time, key, customer, period } = choice;
  const whose = customer === undefined ? '' : `, ${labelOf(customer)}`;
  text(byId('usage-title'), (time ? periodText(period) : 'All rows') + whose);
  const tile = (name, value) => el('div', {}, el('dt', {}, name), el('dd', {}, value));
  byId('usage-totals').replaceChildren(...meter.values.map(({ name, adds }, at) => tile(name, adds && !sums.keys ? '0' : exactly(sums.total[at]))));
  const cuts = sums.cuts.map(({ cut }) => ` As of the cut ${cut.slice(0, 8)}.`).join('');
  const counted = time ? `Counted by the column ${time.name}, in ${time.zone ?? 'UTC'}.` : `${meter.name} has no column of times.`;
  const none = sums.keys ? '' : customer === undefined ? 'No rows. ' : `No row has this ${key.name}. `;
  text(byId('usage-about'), `${none}${counted}${cuts}`);
  const doubts = [
    meter.overlaps && 'the windows of this view overlap, so a sum over several of them counts an event more than once',
    meter.isView && cutsWindows(period, time?.unit) && `the period cuts a window of this view, and each ${time.unit} counts wholly where it starts`,
  ];
  showNotes(byId('usage-notes'), [...doubts.filter(Boolean), ...sums.warnings], []);
  showTable(choice, sums, choose);
  if (customer !== undefined) return;
  const names = sums.listed.map((row) => row.key).filter(Boolean);
  byId('usage-customers').replaceChildren(...names.map((value) => el('option', { value })));
}
