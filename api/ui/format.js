// @ts-check
// Numbers for people. What is not known is negative or NaN, and shown as a dash.

export const dash = '–';
const whole = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
const compact = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 });
const fine = new Intl.NumberFormat('en', { maximumFractionDigits: 2 });

const exactKey = 'cpnode.exact';
/** Whether counts, sizes and durations are shown without rounding. The browser keeps the choice. */
export let showsExact = localStorage.getItem(exactKey) === 'true';

export function toggleExact() {
  showsExact = !showsExact;
  localStorage.setItem(exactKey, String(showsExact));
}

/** @param {number} n */
export const exact = n => (n >= 0 ? whole.format(n) : dash);

/** @param {number} n */
export function about(n) {
  if (showsExact) return n >= 0 ? fine.format(n) : dash;
  if (n > 0 && n < 10) return String(Number(n.toPrecision(2)));
  return n >= 1e6 ? compact.format(n) : exact(n);
}

/** @param {number} n @param {string} one @param {string} [many] */
export const count = (n, one, many = `${one}s`) => `${about(n)} ${n === 1 ? one : many}`;

/** @param {number} bytes @param {number} base @param {string[]} units */
function inUnits(bytes, base, units) {
  if (!(bytes >= 0)) return dash;
  if (showsExact) return `${exact(bytes)} B`;
  let unit = 0;
  for (; bytes >= 1000 && unit < units.length - 1; unit++) bytes /= base;
  return `${bytes.toFixed(unit > 0 && bytes < 100 ? 1 : 0)} ${units[unit]}`;
}

/** @param {number} bytes */
export const size = bytes => inUnits(bytes, 1024, ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB']);

/** A size in the decimal units of prices. @param {number} bytes */
export const billedSize = bytes => inUnits(bytes, 1000, ['B', 'kB', 'MB', 'GB', 'TB', 'PB']);

/** Marks a figure that omits something. A lower bound of zero is no information. @param {string} figure @param {boolean | undefined} isLowerBound */
export function atLeast(figure, isLowerBound) {
  if (!isLowerBound || figure === dash) return figure;
  return /^0( B\/s)?$/.test(figure) ? 'unknown' : `at least ${figure}`;
}

/** @param {number} bytesPerSecond */
export const flow = bytesPerSecond => (bytesPerSecond >= 0 ? `${size(bytesPerSecond)}/s` : dash);

/** @param {number} n @param {number} windowMs */
export const perSecond = (n, windowMs) => (windowMs > 0 ? about(n * 1000 / windowMs) : dash);

/** A long time, to the second at best. @param {number} ms */
export function span(ms) {
  const s = Math.max(0, Math.round(ms / 1000)), min = Math.floor(s / 60), hours = Math.floor(min / 60);
  if (showsExact) return [hours > 0 && `${exact(hours)} h`, min > 0 && `${min % 60} min`, `${s % 60} s`].filter(Boolean).join(' ');
  if (s < 100) return `${s} s`;
  if (min < 60) return `${Math.round(s / 60)} min`;
  if (hours < 6) return `${hours} h ${min % 60} min`;
  return hours < 72 ? `${Math.round(min / 60)} h` : `${Math.round(hours / 24)} days`;
}

/** A short time. @param {number} seconds */
export function latency(seconds) {
  if (!(seconds >= 0)) return dash;
  return seconds < 1 ? `${Number((seconds * 1000).toPrecision(seconds < 0.1 ? 2 : 3))} ms` : `${about(seconds)} s`;
}

/** A text that begins with a key, such as retention.ms, stays as it is. @param {string} text */
export const capital = text => /^[\w-]+[._]\w/.test(text) ? text : text.charAt(0).toUpperCase() + text.slice(1);

/** @param {number} dollars */
export function money(dollars) {
  if (!(dollars >= 0)) return dash;
  if (dollars > 0 && dollars < 0.005) return '< $0.01';
  return `$${dollars < 9.995 ? dollars.toFixed(2) : exact(dollars)}`;
}

/** Local time, to the millisecond. @param {number} ms since 1970 */
export function moment(ms) {
  const local = new Date(ms - new Date(ms).getTimezoneOffset() * 60_000);
  return ms >= 0 && local.getUTCFullYear() <= 9999 ? local.toISOString().slice(0, -1).replace('T', ' ') : dash;
}

const zoneName = new Intl.DateTimeFormat('en', { timeZoneName: 'short' });

/** The browser's time zone at a time, such as UTC, PST or GMT+1; empty if moment() is a dash. @param {number} ms since 1970 */
export const zone = ms => (moment(ms) === dash ? '' : zoneName.formatToParts(ms).find(part => part.type === 'timeZoneName')?.value ?? '');

/** To the second. @param {number} ms since 1970 */
export const dateAndTime = ms => `${moment(ms).slice(0, 19)} ${zone(ms)}`;

/** Converts the UTC times in a message of the node to the browser's time zone. @param {string} text */
export const withLocalTimes = text => text.replace(/(?<![\w/=-])\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z(?![\w/])/g, (time, fraction = '') => {
  const ms = Date.parse(time);
  return ms >= 0 ? `${moment(ms).slice(0, 19)}${fraction} ${zone(ms)}` : time;
});

/** To the minute. @param {number} ms since 1970 */
export const timeOfDay = ms => `${moment(ms).slice(11, 16)} ${zone(ms)}`;

/** A time that somebody has set, in the largest unit that divides it. @param {number} ms */
function duration(ms) {
  const [unitMs, one, many] = /** @type {[number, string, string][]} */ ([[86_400_000, 'day', 'days'], [3_600_000, 'hour', 'hours'], [60_000, 'min', 'min'], [1000, 's', 's']])
    .find(([length]) => ms >= length && ms % length === 0) ?? [1, 'ms', 'ms'];
  return count(ms / unitMs, one, many);
}

/** The value of a topic config with its unit; empty if it has none. @param {string} key @param {string} value */
export function withUnit(key, value) {
  const n = /^-?\d+$/.test(value) ? Number(value) : NaN, time = key.endsWith('.ms');
  if (Number.isNaN(n) || !time && !key.endsWith('.bytes')) return '';
  if (n === -2) return `as ${key.replace('local.', '')}`;
  if (n < 0 || n >= 2 ** 62) return 'unlimited';
  return time ? duration(n) : size(n);
}
