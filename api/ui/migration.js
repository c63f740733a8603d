// @ts-check
// Topics that are being migrated from another Kafka cluster, and their groups.
/** @import {MigratingGroup, MigratingTopic, Migration, View} from './types.js' */
import { read } from './api.js';
import { h } from './dom.js';
import { Feed } from './feed.js';
import { capital, dash, exact, size, span } from './format.js';
import { empty, facts, from, heading, name, prose, section, tag, to } from './parts.js';
import { searchable } from './sorting.js';
import { cluster } from './usage.js';
import { seesCluster } from './viewer.js';

const nothing = 'No topics are being migrated. Begin with `cpnode migrate plan PATTERN`.';

/** @type {Feed<Migration>} */
export const migrationStatus = new Feed(() => read('migration-status'));

/** Whether a node has migration.source.file. A user who cannot tell goes by their own topics. */
export const offersMigration = () => (seesCluster() ? cluster.value?.nodes.some(n => n.usage?.source) : !!migrationStatus.value?.topics.length);

/** @param {MigratingTopic} t */
function state(t) {
  if (t.phase === 'stopped' || t.stray_writes) return tag('down', t.phase);
  if (t.problem || t.switching || t.reverting) return tag('degraded', t.phase);
  return tag(t.phase === 'switched' ? 'healthy' : '', t.phase);
}

/** @param {MigratingTopic} t */
const notes = t => [t.problem, t.failure, t.waiting && `waiting: ${t.waiting}`].filter(Boolean);

/** @param {MigratingTopic} t */
const directWrite = t => (t.direct_write_at ? `${span(Math.max(1000, Date.now() - t.direct_write_at))} ago` : dash);

/** Those that need attention come first. @param {MigratingTopic[]} topics */
function topicTable(topics) {
  const ranked = [...topics].sort((a, b) => notes(b).length - notes(a).length || b.lag_records - a.lag_records);
  return searchable('topics-migrating', 'Find a topic', ranked, t => [t.topic_name], [
    ['Topic', t => name(t.topic_name)],
    ['State', t => [state(t), notes(t).map(note => h('small.below.remark', prose(capital(note))))]],
    ['Partitions', t => exact(t.partitions), 'num.wide'],
    ['Size', t => size(t.bytes), 'num.wide'],
    ['Lag', t => [exact(t.lag_records), t.lag_ms > 0 && h('small.below', span(t.lag_ms))], 'num'],
    ['Direct write', directWrite, 'num.wide'],
  ], { href: t => to('topic', { name: t.topic_name }) });
}

/** @param {MigratingGroup} g */
function place(g) {
  if (g.denied) return tag('degraded', 'no permission');
  return g.moved ? tag('healthy', 'here') : tag('', 'at the source');
}

/** @param {string[]} topics */
const names = topics => (topics.length > 0 ? h('div.remark', topics.join(', ')) : dash);

/** @param {MigratingGroup[]} groups */
const groupTable = groups => searchable('groups-migrating', 'Find a group', [...groups].sort((a, b) => Number(a.moved) - Number(b.moved)), g => [g.group_id], [
  ['Group', g => name(g.group_id)], ['Commits', place], ['Topics', g => names(g.topics), 'wide'],
  ['Other topics', g => names(g.other_topics), 'wide'], ['Source members', g => exact(g.members), 'num'],
]);

/** @param {Migration} m */
const summary = ({ topics, groups }) => h('section.card.figures', facts([
  ['Topics switched', `${topics.filter(t => t.phase === 'switched').length} of ${topics.length}`],
  ['Groups moved', `${groups.filter(g => g.moved).length} of ${groups.length}`],
  ['Stored here', size(topics.reduce((sum, t) => sum + t.bytes, 0))],
  ['Records to copy', topics.some(t => t.lag_records < 0) ? dash : exact(topics.reduce((sum, t) => sum + t.lag_records, 0))],
]));

/** @param {Migration} m */
const migrations = m => [
  h('div', m.problem && h('section', h('p.caveat', prose(capital(m.problem))))),
  summary(m),
  section('Topics', 'Direct writes come from producers that have not moved', topicTable(m.topics)),
  m.groups.length > 0 && section('Groups', 'A group waits for its members at the source to stop', groupTable(m.groups)),
];

/** @returns {View} */
export function migrationView() {
  const draw = () => [
    heading('Migration', 'Topics that are copied from another Kafka cluster, which the leader reads every 5 s.'),
    h('div', from(migrationStatus, m => (m.topics.length > 0 ? migrations(m) : h('section', empty(prose(seesCluster() ? nothing : 'None of your topics is being migrated.')))))),
  ];
  return { title: 'Migration', feeds: [migrationStatus], draw };
}
