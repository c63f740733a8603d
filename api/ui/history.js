// @ts-check
// Charts of the last hour, which the node records also while nobody looks.
/** @import {History, Subject} from './types.js' */
import { ask } from './api.js';
import { h, set } from './dom.js';
import { Feed } from './feed.js';
import { dash, timeOfDay } from './format.js';
import { empty, from, section } from './parts.js';

/** @typedef {(n: number) => string} Show */

const points = 120, barWidth = 3, height = 40;

/** @param {Subject} subject @returns {Feed<History>} */
export const historyFeed = subject => new Feed(() => ask('history', subject), () => 10_000);

export const clusterHistory = historyFeed({});

/** One series as bars from zero, the newest at the right. @param {History | undefined} history @param {string} name @param {Show} show */
export function chart(history, name, show) {
  /** @type {number[]} */
  const values = history?.series[name] ?? Array(points).fill(-1), peak = Math.max(0, ...values);
  /** @param {number} step */
  const time = step => (history?.end_ms ? timeOfDay(history.end_ms - (values.length - step) * history.step_ms) : '');
  const bars = values.map((v, i) => {
    const tall = v > 0 ? Math.max(1.5, height * v / peak) : 1;
    return set(h(v >= 0 ? 'rect' : 'rect.none', h('title', `${time(i + 1)}: ${v >= 0 ? show(v) : 'not recorded'}`)),
      { x: i * barWidth, y: height - tall, width: barWidth, height: tall });
  });
  return [
    set(h('svg.chart', bars), {
      viewBox: `0 0 ${values.length * barWidth} ${height}`, preserveAspectRatio: 'none', role: 'img', 'aria-label': `At most ${show(peak)} in the last hour`,
    }),
    h('div.head.axis', h('small', time(0) || '1 h ago'), peak > 0 && h('small', `peak ${show(peak)}`), h('small', time(values.length) || 'now')),
  ];
}

/** @param {Feed<History>} feed @param {[title: string, series: string, show: Show][]} charts */
export const historySection = (feed, charts) => section('Last hour', 'In steps of 30 s, since this node started', from(feed, history => {
  if (history.omitted) return empty('Not recorded: this node keeps the history of 2,000 topics and 2,000 groups.');
  return h('div.cards', charts.map(([title, series, show]) => {
    const last = history.series[series]?.at(-1) ?? -1;
    return h('div.card.tile', h('div.head', h('h3', title), h('b', last >= 0 ? show(last) : dash)), chart(history, series, show));
  }));
}));
