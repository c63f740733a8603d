// @ts-check
// What is written and read. The state tells of the whole cluster, metrics of one node: each number says which.
/** @import {Feed} from './feed.js' */
/** @import {Change} from './metrics.js' */
/** @import {Overview, View} from './types.js' */
import { h } from './dom.js';
import { about, atLeast, count, dash, flow, latency, perSecond, span } from './format.js';
import { health, otherNodes, stale, thisNode } from './health.js';
import { chart, clusterHistory, rangeChoice } from './history.js';
import { metrics, servesKafka, writes } from './metrics.js';
import { empty, from, heading, link, name, prose, section, table, tag, tile, to } from './parts.js';
import { surveyed, surveyFeed } from './survey.js';
import { cluster, isPartial, processes } from './usage.js';

const slotSeconds = 2;

/** @param {string} series @param {(n: number) => string} show */
const past = (series, show) => chart(clusterHistory.value, series, show);

/** @param {Overview} o */
function written(o) {
  if (stale()) return tile('topics', 'Bytes in', 'whole cluster', dash, 'Unknown while the data is stale', past('bytes_in', flow));
  const rates = o.bytes_written.map(bytes => bytes / slotSeconds), last = rates.slice(-5);
  const records = o.window_ms ? `${perSecond(o.records_written, o.window_ms)} records/s over ${span(o.window_ms)}` : 'Counting records…';
  return tile('topics', 'Bytes in', 'whole cluster', flow(last.reduce((a, b) => a + b, 0) / last.length), records, past('bytes_in', flow));
}

/** @param {Overview} o */
const consumptionRate = o => atLeast(perSecond(o.records_read, o.window_ms), o.records_read_incomplete);

/** @param {Overview | undefined} o */
function fetched(o) {
  const isCounted = o?.window_ms && (o.records_read > 0 || !o.records_read_incomplete);
  const groups = !stale() && (isCounted ? `Groups consume ${consumptionRate(o)} records/s` : o && 'Counting records…');
  const c = cluster.value;
  if (c?.brokers.some(b => b.name)) return tile('brokers', 'Bytes out', 'whole cluster', atLeast(flow(c.fetched), isPartial(processes(c))), groups, past('bytes_out', flow));
  // The brokers of other programs report no traffic.
  return from(cluster, () => tile('groups', 'Records consumed', 'whole cluster', isCounted ? `${consumptionRate(o)}/s` : dash, 'By committed offsets'));
}

/** @param {Change} c */
function howWritesGo(c) {
  const lost = c.rate('kafka_batches_not_committed_total'), most = c.mostWithin(...writes(c));
  if (lost > 0) return tag('down', `Writes failing: ${count(Math.round(lost * c.seconds), 'batch', 'batches')}`);
  if (c.mean(...writes(c)) >= 0) return ['Average', most >= 0 && `; p99 ≤ ${latency(most)}`];
  return c.seconds ? 'No recent writes on this node' : 'Measuring…';
}

const writeTime = () => from(metrics, ({ now }) => tile('traffic', 'Produce latency', `${thisNode()} only`,
  latency(now.mean(...writes(now))), howWritesGo(now), past('produce_seconds', latency)));

/** @param {Feed<Overview>} survey */
export const trafficSection = survey => section('Current traffic', ['Figures cover the last 10 s; charts:', rangeChoice()],
  h('div.cards', surveyed(survey, written), fetched(survey.value), writeTime()));

/** Shown only while there are any. */
export function heldBackSection() {
  const s = health.value?.status, copies = (s?.members.length ?? 0) - 1; // not every user sees the members
  return !!s?.held_back && section('Held-back producers', 'Up to the 10 busiest of the cluster, last 10 s',
    h('p.note.lead', prose('These producers send batches too small to keep up on the object store, so their records go through the log, '
      + 'which causes cross-zone traffic. To avoid that, give these producers `batch.size=1048576`, `linger.ms=100` and a `buffer.memory` '
      + 'of 2 MiB for each partition.')),
    table(s.held_back, [
      ['Client ID', p => name(p.client_id)], ['Topic', p => link(to('topic', { name: p.topic }), name(p.topic)), 'wraps'],
      ['Through the log', p => flow(p.bytes_per_second), 'num'], ['Cross-zone, before compression', p => (copies < 0 ? dash : `≥ ${flow(copies * p.bytes_per_second)}`), 'num.wide'],
    ]));
}

/** @typedef {[title: string, histogram: string, labels?: Record<string, string>]} Timed */

/** @type {Timed[]} */
const steps = [
  ['Produce request, including batching delay', 'kafka_request_duration_seconds', { request: 'Produce' }],
  ['Uploading to the object store', 'kafka_object_put_duration_seconds'],
  ['Committing on a quorum', 'request_duration_seconds', { operation: 'commit-file' }],
  ['Writing to the raft log', 'raft_log_duration_seconds', { op: 'append' }],
  ['Applying entries to the state', 'apply_duration_seconds'],
];

/** @param {Change} c @param {string} title @param {Timed[]} all */
function times(c, title, all) {
  const rows = all.filter(([, name, labels]) => c.rate(`${name}_count`, labels) > 0);
  if (rows.length === 0) return empty(c.seconds ? 'No recent requests.' : 'Measuring…');
  return table(rows, [
    [title, ([what]) => what],
    ['Per second', ([, name, labels]) => about(c.rate(`${name}_count`, labels)), 'num'],
    ['Average', ([, name, labels]) => latency(c.mean(name, labels)), 'num'],
    ['p99 ≤', ([, name, labels]) => latency(c.mostWithin(name, labels)), 'num.wide'],
  ]);
}

/** @param {Change} c @param {string} histogram @param {string} label @returns {Timed[]} */
const each = (c, histogram, label) => c.select(`${histogram}_count`).map(s => [s.labels[label], histogram, s.labels]);

/** @param {Change} c */
function refusals(c) {
  const rows = c.select('requests_total').filter(s => s.value > 0 && s.labels.outcome !== 'OK');
  return rows.length > 0 && section('Rejected or failed requests', `${thisNode()} only`, table(rows, [
    ['Operation', s => `${s.labels.operation}: ${s.labels.outcome}`], ['Per second', s => about(s.value / c.seconds), 'num'],
  ]));
}

/** @returns {View} */
export function trafficView() {
  const survey = surveyFeed({ limit: 1 });
  const draw = () => [
    heading('Traffic', ['Each node measures its own clients. ', otherNodes('See also ')]),
    trafficSection(survey),
    from(metrics, ({ now }) => [
      section('Produce latency breakdown', `${thisNode()} only`, times(now, 'Step', steps)),
      servesKafka(now) && section('Kafka requests', `${thisNode()} only; Fetch includes the wait for records`,
        times(now, 'Request', each(now, 'kafka_request_duration_seconds', 'request'))),
      section('Control plane', `${thisNode()} only; includes requests from the web UI`,
        times(now, 'Operation', each(now, 'request_duration_seconds', 'operation'))),
      refusals(now),
    ]),
  ];
  return { title: 'Traffic', feeds: [survey, cluster, clusterHistory], draw };
}
