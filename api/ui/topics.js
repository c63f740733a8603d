// @ts-check
// Topics, by size.
/** @import {Described, Overview, View} from './types.js' */
import { read } from './api.js';
import { h } from './dom.js';
import { Feed } from './feed.js';
import { about, count, exact, perSecond, size } from './format.js';
import { groupTable } from './groups.js';
import { empty, facts, from, heading, link, name, prose, search, section, share, table, to } from './parts.js';
import { aside, listRows, surveyed, surveyFeed } from './survey.js';

const noTopics = 'No topics yet. Create one with `cpnode topic create orders --partitions 3`';

/** @param {Overview} o @param {string} none */
const topicTable = (o, none) => (o.topics.length === 0 ? empty(prose(none)) : table(o.topics, [
  ['Topic', t => name(t.topic_name)],
  ['Size', t => h('b', size(t.bytes)), 'num'],
  ['Share', t => share(t.bytes, o.bytes), 'wide'],
  ['Partitions', t => exact(t.partitions), 'num.wide'],
  ['Records', t => about(t.records), 'num.wide'],
  ['Records/s', t => perSecond(t.records_written, o.window_ms), 'num'],
], t => to('topic', { name: t.topic_name })));

/** @param {Overview} o */
const totals = o => `${count(o.topic_count, 'topic')}, ${count(o.partition_count, 'partition')}, ${size(o.bytes)}`;

/** @param {Feed<Overview>} survey */
export const topicsSection = survey => section('Largest topics',
  aside(survey, o => link(to('topics'), totals(o))), surveyed(survey, o => topicTable(o, noTopics)));

/** @param {URLSearchParams} query @returns {View} */
export function topicsView(query) {
  const match = query.get('match') ?? '', survey = surveyFeed({ limit: listRows, match });
  const draw = () => [
    heading('Topics', 'Sizes and rates are cluster-wide and cover diskless storage only.'), search('Find a topic', match),
    section('Largest first', aside(survey, o => `${o.topics.length} of ${totals(o)}`),
      surveyed(survey, o => topicTable(o, match ? 'No matching topics.' : noTopics))),
  ];
  return { title: 'Topics', feeds: [survey], draw };
}

/** @param {Overview} o */
const summary = o => o.topics.map(t => h('section.card.figures', facts([
  ['Size', size(t.bytes)], ['Records', about(t.records)],
  ['Records produced/s', perSecond(t.records_written, o.window_ms)], ['Partitions', exact(t.partitions)],
])));

/** @param {string} topic @param {Described} described @param {number} skip */
function partitions(topic, { logs }, skip) {
  const rows = logs.slice(skip, skip + listRows), largest = logs.reduce((most, l) => Math.max(most, l.byte_size), 0);
  return section('Partitions', false, rows.length === 0 ? empty('No partition has a diskless log.') : table(rows, [
    ['Partition', l => String(l.partition)], ['Size', l => h('b', size(l.byte_size)), 'num'],
    ['Relative size', l => share(l.byte_size, largest), 'wide'],
    ['Start offset', l => exact(l.log_start_offset), 'num'], ['End offset', l => exact(l.high_watermark), 'num'],
  ]), logs.length > skip + listRows && h('p.more', link(to('topic', { name: topic, from: String(skip + listRows) }), 'Next partitions')));
}

/** @param {Described} t */
const settings = t => section('Configuration', false,
  h('div.card.pairs', facts([['Topic ID', t.topic_id], ['Origin', t.origin], ...Object.entries(t.config)])));

/** @param {URLSearchParams} query @returns {View} */
export function topicView(query) {
  const topic = query.get('name') ?? '', survey = surveyFeed({ limit: listRows, topic });
  /** @type {Feed<Described>} The answer has all partitions, so a topic with thousands is asked less often. */
  const described = new Feed(() => read('describe-topic', { topic_name: topic }), t => 2000 + 3 * t.logs.length);
  const draw = () => [heading(name(topic)), described.value && described.value.error !== 'NONE' ? empty('Topic not found.') : [
    h('div', surveyed(survey, summary)),
    section('Consumer groups', 'Lag is across all topics of each group', surveyed(survey, o => groupTable(o, 'No group has committed offsets for this topic.'))),
    from(described, t => [partitions(topic, t, Number(query.get('from')) || 0), settings(t)]),
  ]];
  return { title: `Topic ${topic}`, feeds: [survey, described], draw };
}
