// @ts-check
// Charts of up to an hour, which the node records also while nobody looks. They span the time that has been recorded.
/** @import {History, Subject} from './types.js' */
import { ask } from './api.js';
import { h, set } from './dom.js';
import { Feed } from './feed.js';
import { choice } from './fields.js';
import { capital, dash, span, timeOfDay } from './format.js';
import { empty, from, section } from './parts.js';

/** @typedef {(n: number) => string} Show */

const height = 40, mostSpacedBars = 40;

/** @param {Subject} subject @returns {Feed<History>} */
export const historyFeed = subject => new Feed(() => ask('history', subject), () => 10_000);

export const clusterHistory = historyFeed({});

/** @type {Record<string, string>} By their minutes. */
const ranges = { 5: 'Last 5 min', 15: 'Last 15 min', 30: 'Last 30 min', 60: 'Last hour' };
/** The time range of all charts. */
let rangeMinutes = '60';

/** Reports whether the control was the time range. @param {HTMLSelectElement} control */
export function chooseRange(control) {
  if (control.name === 'chart-range') rangeMinutes = control.value;
  return control.name === 'chart-range';
}

export const rangeChoice = () => set(choice(ranges, rangeMinutes), { name: 'chart-range', 'aria-label': 'Time range of the charts' });

/** How many steps of the time range have been recorded. All charts of a history span the same time. @param {History} history */
const recordedSteps = history => Math.min(Number(rangeMinutes) * 60_000 / history.step_ms, Math.max(0, ...Object.values(history.series).map((values = []) => {
  const first = values.findIndex(v => v >= 0);
  return first < 0 ? 0 : values.length - first;
})));

/** @param {History} history */
const recordedTime = history => span(recordedSteps(history) * history.step_ms);

const notYet = 'The chart begins within a minute.';

/** One series as bars from zero, the newest at the right. @param {History | undefined} history @param {string} name @param {Show} show */
export function chart(history, name, show) {
  const steps = history ? recordedSteps(history) : 0;
  if (!history || steps === 0) return h('p.note.no-chart', history && notYet);
  /** @type {number[]} */
  const values = history.series[name]?.slice(-steps) ?? Array(steps).fill(-1), peak = Math.max(0, ...values);
  /** @param {number} step */
  const time = step => timeOfDay(history.end_ms - (steps - step) * history.step_ms);
  const gap = steps > mostSpacedBars ? 0 : 0.005 * steps;
  const bars = values.map((v, i) => {
    const tall = v > 0 ? Math.max(1.5, height * v / peak) : 1;
    return set(h(v >= 0 ? 'rect' : 'rect.none', h('title', `${time(i + 1)}: ${v >= 0 ? show(v) : 'not recorded'}`)),
      { x: i + gap / 2, y: height - tall, width: 1 - gap, height: tall });
  });
  return [
    set(h('svg.chart', bars), {
      viewBox: `0 0 ${steps} ${height}`, preserveAspectRatio: 'none', role: 'img', 'aria-label': `At most ${show(peak)} in the last ${recordedTime(history)}`,
    }),
    h('div.head.axis', h('small', `${recordedTime(history)} ago`), peak > 0 && h('small', `peak ${show(peak)}`), h('small', time(steps))),
  ];
}

/** @param {Feed<History>} feed @param {[title: string, series: string, show: Show][]} charts */
export const historySection = (feed, charts) => section('History', ['In steps of 30 s', rangeChoice()], feed.error?.status === 403 ? empty(`${capital(feed.error.message)}.`) : from(feed, history => {
  if (history.omitted) return empty('Not recorded: this node keeps the history of 2,000 topics and 2,000 groups.');
  if (recordedSteps(history) === 0) return empty('The charts begin within a minute.');
  return h('div.cards', charts.map(([title, series, show]) => {
    const last = history.series[series]?.at(-1) ?? -1;
    return h('div.card.tile', h('div.head', h('h3', title), h('b', last >= 0 ? show(last) : dash)), chart(history, series, show));
  }));
}));
