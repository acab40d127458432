// Periods, and the bars into which they are cut. A period has `from` and `before`, in milliseconds; null is no bound.
// All is computed in UTC. Local times count as they are written.

/** The lengths of bars, at most. */
export const GRAINS = { minute: 60e3, hour: 3600e3, day: 86_400e3, month: 31 * 86_400e3, year: 366 * 86_400e3 };
/** The windows of views: the shortest `grain` that suits them, their length at most, and a test of the first day. */
export const UNITS = {
  ...Object.fromEntries(Object.entries(GRAINS).map(([grain, ms]) => [grain, { grain, ms }])),
  week: { grain: 'day', ms: 7 * GRAINS.day, starts: (date) => date.getUTCDay() === 1 },
  quarter: { grain: 'month', ms: 3 * GRAINS.month, starts: (date) => date.getUTCMonth() % 3 === 0 },
  'half-year': { grain: 'month', ms: 6 * GRAINS.month, starts: (date) => date.getUTCMonth() % 6 === 0 },
};
/** How much of an ISO 8601 time names a bar. */
const LETTERS = { minute: 16, hour: 13, day: 10, month: 7, year: 4 };
const MOST_BARS = 800;
const USUAL_BARS = 124;
const MONTHS = 120;

const monthName = new Intl.DateTimeFormat(undefined, { month: 'long', year: 'numeric', timeZone: 'UTC', calendar: 'gregory' });
const iso = (ms) => new Date(ms).toISOString();

/** The time of the start of an ISO 8601 text, such as `2025-10`; null if it is none. */
export function parsed(text) {
  const ms = /^\d{4}(-|$)/.test(text) ? Date.parse(text + '0000-01-01T00:00:00Z'.slice(text.length)) : NaN;
  return Number.isFinite(ms) ? ms : null;
}

export const startOf = (ms, grain) => parsed(iso(ms).slice(0, LETTERS[grain]));

/** The start of the bar after the one that starts at `ms`. */
function after(ms, grain) {
  const date = new Date(ms);
  return { month: 1, year: 1 }[grain] ? date.setUTCMonth(date.getUTCMonth() + (grain === 'year' ? 12 : 1)) : ms + GRAINS[grain];
}

/** A time as a field for times has it. */
export const fieldText = (ms) => (ms === null ? '' : iso(ms).slice(0, 16));
export const timeText = (ms) => fieldText(ms).replace('T', ' ').replace(/ 00:00$/, '');
export const tickOf = (ms, grain) => iso(ms).slice(0, grain === 'hour' ? 16 : LETTERS[grain]).replace('T', ' ');

/** The period of a month such as `2025-10`. */
export const monthPeriod = (month) => ({ from: parsed(month), before: after(parsed(month), 'month') });

/** The name of a period that is exactly one bar of this length, or null. */
export function nameAs(grain, { from, before }) {
  return from !== null && startOf(from, grain) === from && after(from, grain) === before ? tickOf(from, grain) : null;
}

/** Whether a period begins or ends inside a window of this unit. */
export function cutsWindows({ from, before }, unit) {
  const { grain, starts } = UNITS[unit] ?? {};
  return Boolean(grain) && [from, before].some((ms) => ms !== null && (startOf(ms, grain) !== ms || starts?.(new Date(ms)) === false));
}

/** The months from the last time back to the first, such as `2025-10`. */
export function monthsOf({ first, last }) {
  const months = [];
  for (let ms = last; ms !== null && ms >= first && months.length < MONTHS; ms = startOf(ms, 'month') - 1) months.push(tickOf(ms, 'month'));
  return months;
}

export function periodText(period) {
  const { from, before } = period;
  if (nameAs('month', period)) return monthName.format(from);
  if (from === null) return before === null ? 'All time' : `Before ${timeText(before)}`;
  return nameAs('day', period) ?? `From ${timeText(from)}${before === null ? '' : `, before ${timeText(before)}`}`;
}

/** The lengths of bars that suit a period with bounds, and windows of this unit; and the `usual` one. */
export function grainsOf({ from, before }, unit) {
  const finest = UNITS[unit]?.grain ?? 'minute';
  const within = (bars) => Object.keys(GRAINS).filter((grain) => {
    return grain === 'year' || (GRAINS[grain] >= GRAINS[finest] && (before - from) / GRAINS[grain] <= bars);
  });
  return { all: within(MOST_BARS), usual: within(USUAL_BARS)[0] };
}

/** The end of the bar that starts at `ms`. No bar is shorter than a window of this unit. */
export function endOf(ms, grain, unit) {
  const end = after(ms, grain);
  return isInside(end, grain, unit) ? endOf(end, grain, unit) : end;
}

const isInside = (ms, grain, unit) => UNITS[unit]?.grain === grain && UNITS[unit].starts?.(new Date(ms)) === false;

/** The starts of the first bars of a period with bounds. */
export function barsOf({ from, before }, grain, unit) {
  const starts = [];
  for (let ms = startOf(from, grain); ms < before && starts.length < 2 * MOST_BARS; ms = after(ms, grain)) starts.push(ms);
  return starts.filter((ms) => !isInside(ms, grain, unit));
}
