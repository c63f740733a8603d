// @ts-check
// The records that brokers have rejected, and the users whose clients they have throttled.
/** @import {ClientProblems} from './types.js' */
import { ask } from './api.js';
import { h } from './dom.js';
import { Feed } from './feed.js';
import { atLeast, exact, span } from './format.js';
import { link, name, prose, section, to } from './parts.js';
import { searchable } from './sorting.js';

export const sinceStart = () => (problems.value?.recent_start ? ', or since a broker started' : '');

/** @param {boolean | undefined} incomplete */
const scope = incomplete => `Last 5 to 10 min${sinceStart()}${incomplete ? '; some counts are missing, so there may be more rows' : ''}`;

/** @type {Feed<ClientProblems>} */
export const problems = new Feed(() => ask('client-problems'), () => 5000);

/** @type {Record<string, string | undefined>} */
const reasons = {
  schema: 'A record does not use a schema from the topic’s subject',
  missing_key: 'A record has no key, and the topic is compacted',
  timestamp: 'A timestamp is outside the range that the topic accepts',
  too_large: 'The batch exceeds `max.message.bytes`',
  corrupt: 'The batch is corrupt',
  unauthorized: 'The producer is missing a permission',
  policy: 'The topic or the cluster accepts no writes now',
  invalid: 'The batch is invalid; the broker’s log has the reason',
};

/** Shown only while there may be any. @param {string} [topic] the only one to show */
export function rejectedSection(topic) {
  const rows = (problems.value?.rejected ?? []).filter(r => !topic || r.topic === topic), incomplete = problems.value?.incomplete?.rejected;
  if (rows.length === 0) return incomplete && h('p.note', 'Some brokers’ counts of rejected records are missing.');
  return section('Rejected records', scope(incomplete), searchable('rejected', 'Find a topic', rows, r => [r.topic], [
    ['Topic', r => (r.topic ? link(to('topic', { name: r.topic }), name(r.topic)) : 'Other topics'), 'wraps'],
    ['Reason', r => prose(reasons[r.reason] ?? r.reason), 'wraps'], ['Batches', r => atLeast(exact(r.batches), incomplete), 'num'],
  ]));
}

/** Shown only while there may be any. */
function throttledSection() {
  const rows = problems.value?.throttled ?? [], incomplete = problems.value?.incomplete?.throttled;
  if (rows.length === 0) return incomplete && h('p.note', 'Some brokers’ counts of throttled users are missing.');
  return section('Throttled users', scope(incomplete), searchable('throttled', 'Find a user', rows, t => [t.user], [
    ['User', t => (t.user ? name(t.user) : 'Other users'), 'wraps'], ['Exceeded quota', t => t.request],
    ['Throttle time of all connections', t => atLeast(span(t.ms), incomplete), 'num'],
  ]));
}

export const problemSections = () => [rejectedSection(), throttledSection()];
