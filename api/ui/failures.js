// @ts-check
// The records that share groups have failed to process, and their dead-letter topics.
/** @import {Child} from './dom.js' */
/** @import {DeadLetters} from './types.js' */
import { h, set } from './dom.js';
import { about, atLeast, capital, dash, exact } from './format.js';
import { facts, link, name, prose, section, tag, to } from './parts.js';
import { problems, sinceStart } from './problems.js';

const period = 'in the last 5 to 10 min';

/** @param {string} group @param {string} event */
const recent = (group, event) => problems.value?.failed?.find(f => f.group_id === group && f.event === event)?.records ?? 0;

const isIncomplete = () => problems.value?.incomplete?.failed;

/** @param {string} group @param {string} event @param {boolean} hasHiddenTopics */
const figure = (group, event, hasHiddenTopics) => (problems.value ? atLeast(exact(recent(group, event)), hasHiddenTopics || isIncomplete()) : dash);

/** Failed records are finished, so they do not count as lag. @param {string} group */
export function failureTag(group) {
  const failed = recent(group, 'rejected') + recent(group, 'exhausted');
  if (failed === 0) return isIncomplete() && set(tag('', 'failures unknown'), { title: 'The counts of some brokers are missing.' });
  return set(tag('degraded', `${atLeast(about(failed), isIncomplete())} failed`), { title: `Records that were rejected or reached the delivery limit ${period}.` });
}

/** @param {string} group @param {DeadLetters} d @param {boolean} hasHiddenTopics @returns {[string, Child][]} */
const deadLetterFacts = (group, d, hasHiddenTopics) => [
  ['Dead-lettered', figure(group, 'dead_lettered', hasHiddenTopics)], ['Waiting now', atLeast(exact(d.waiting), hasHiddenTopics || d.incomplete)],
  ['Dead-letter topic', link(to('topic', { name: d.topic, field: 'header.__dlq.errors.group', filter: group }), name(d.topic))],
];

/** @param {string} group @param {DeadLetters | undefined} d @param {boolean} hasHiddenTopics */
export const failureSection = (group, d, hasHiddenTopics) => section('Failed records',
  [capital(period), sinceStart(), isIncomplete() && '; the counts of some brokers are missing', hasHiddenTopics && '; only in the topics that you may describe'],
  d?.problem && h('p.caveat', prose(`${capital(d.problem)}.`)),
  h('div.card.pairs', facts([
    ['Rejected', figure(group, 'rejected', hasHiddenTopics)], ['At the delivery limit', figure(group, 'exhausted', hasHiddenTopics)],
    ...(d ? deadLetterFacts(group, d, hasHiddenTopics) : []),
  ])),
  !d && h('p.note.legend', prose('Failed records are dropped. To keep them, set `errors.deadletterqueue.topic.name` in the group’s configuration.')));
