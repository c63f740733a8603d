// @ts-check
// What all nodes and brokers report of their traffic and of their requests to the object store.
/** @import {Cluster, Counts, Usage} from './types.js' */
import { ask } from './api.js';
import { Feed } from './feed.js';

export const cluster = new Feed(async () => {
  /** @type {Cluster} */
  const answer = await ask('cluster');
  return { ...answer, fetched: total(processes(answer), u => rate(u.recent, c => c.fetched_bytes)) };
});

/** @typedef {{name: string, zone: string, usage: Usage | null, fenced?: boolean}} Process */

/** The nodes, and the stateless brokers. @param {Cluster} c @returns {Process[]} */
export const processes = c => [
  ...c.nodes.map(n => ({ ...n, name: n.id, zone: n.zone || (c.brokers.find(b => !b.diskless && b.name === n.id)?.zone ?? '') })),
  ...c.brokers.filter(b => b.diskless),
];

/** Whether a total omits a process that may be running, because its report is missing. @param {Process[]} all */
export const isPartial = all => all.some(p => !p.usage && !p.fenced);

/** Per second. @param {Counts} counts @param {(c: Counts) => number} of */
export const rate = (counts, of) => (counts.ms > 0 ? of(counts) * 1000 / counts.ms : 0);

/** @param {Process[]} all @param {(u: Usage, p: Process) => number} of */
export const total = (all, of) => all.reduce((sum, p) => sum + (p.usage ? of(p.usage, p) : 0), 0);

/** The mean duration in seconds; NaN without requests. @param {Process[]} all @param {'put' | 'get' | 'list' | 'delete'} kind */
export const meanTime = (all, kind) => total(all, u => u.long[kind].micros) / total(all, u => u.long[kind].count) / 1e6;
