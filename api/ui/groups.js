// @ts-check
// Consumer groups, by how far they are behind.
/** @import {Group, GroupLag, Overview, View} from './types.js' */
import { read } from './api.js';
import { h } from './dom.js';
import { Feed } from './feed.js';
import { about, count, dash, exact, perSecond, span } from './format.js';
import { empty, facts, from, heading, link, name, search, section, table, tag, to } from './parts.js';
import { aside, listRows, surveyed, surveyFeed } from './survey.js';

/** A consumer that commits every 5 s seems behind by as much. */
const keepsUpMs = 10_000;
const explained = 'Time lag is the age of the oldest record past the group’s committed offset; ≈ marks an estimate.';

/** @param {{lag_ms: number, estimated: boolean}} lag */
function behind({ lag_ms, estimated }) {
  if (!estimated) return span(lag_ms);
  return lag_ms > 0 ? `≈ ${span(lag_ms)}` : dash;
}

/** @param {Group} g */
function trend(g) {
  if (g.partitions === 0) return tag('', 'no commits');
  if (g.lag_records === 0) return tag('healthy', 'up to date');
  if (g.members > 0 && !g.estimated && g.lag_ms < keepsUpMs) return tag('healthy', 'keeping up');
  if (g.trend === 'growing') return tag('degraded', '↑ growing');
  return g.trend === 'shrinking' ? tag('healthy', '↓ shrinking') : tag('', g.trend || 'measuring…');
}

/** @param {Group} g @param {number} now */
const members = (g, now) => (g.members > 0
  ? count(g.members, 'member') : `no members${g.empty_since > 0 ? ` for ${span(now - g.empty_since)}` : ''}`);

/** @param {Overview} o @param {string} none */
export const groupTable = (o, none) => (o.groups.length === 0 ? empty(none) : table(o.groups, [
  ['Group', g => [name(g.group_id), h('small.narrow', members(g, o.now_ms))]],
  ['Time lag', g => h('b', behind(g)), 'num'],
  ['Trend', trend],
  ['Members', g => members(g, o.now_ms), 'wide'],
  ['Offset lag', g => about(g.lag_records), 'num.wide'],
  ['Records consumed/s', g => perSecond(g.records_read, o.window_ms), 'num.wide'],
], g => to('group', { id: g.group_id })));

const noGroups = 'No consumer groups yet.';

/** @param {Feed<Overview>} survey */
export const groupsSection = survey => section('Consumer group lag',
  aside(survey, o => link(to('groups'), count(o.group_count, 'group'))), surveyed(survey, o => groupTable(o, noGroups)));

/** @param {URLSearchParams} query @returns {View} */
export function groupsView(query) {
  const match = query.get('match') ?? '', survey = surveyFeed({ limit: listRows, match });
  const draw = () => [
    heading('Groups', explained), search('Find a group', match),
    section('Highest lag first', aside(survey, o => `${o.groups.length} of ${count(o.group_count, 'group')}`),
      surveyed(survey, o => groupTable(o, match ? 'No matching groups.' : noGroups))),
  ];
  return { title: 'Groups', feeds: [survey], draw };
}

/** @param {Group} g @param {number} now */
const summary = (g, now) => h('section.card.figures', facts([
  ['Time lag', [behind(g), ' ', trend(g)]], ['Offset lag', about(g.lag_records)],
  ['Members', g.members ? exact(g.members) : 'none'],
  ['Last commit', g.committed_at < 0 ? dash : `${span(now - g.committed_at)} ago`],
]));

/** @param {string} id @param {GroupLag} lag */
function partitions(id, { summary: [g], partitions: rows, next: [next], now_ms }) {
  const worst = g?.worst_topic && ['Highest lag: ', name(g.worst_topic), `, partition ${g.worst_partition}`];
  return section('Partitions', worst, rows.length === 0 ? empty('No committed offsets.') : table(rows, [
    ['Topic', p => name(p.topic_name)], ['Partition', p => String(p.partition), 'num'],
    ['Time lag', p => h('b', behind(p)), 'num'], ['Offset lag', p => about(p.lag_records), 'num'],
    ['Committed offset', p => exact(p.offset), 'num.wide'], ['End offset', p => exact(p.high_watermark), 'num.wide'],
    ['Last commit', p => `${span(now_ms - p.committed_at)} ago`, 'num.wide'],
  ], p => to('topic', { name: p.topic_name })),
  next && h('p.more', link(to('group', { id, topic: next.topic_id, from: String(next.partition) }), 'Next partitions')));
}

/** @param {URLSearchParams} query @returns {View} */
export function groupView(query) {
  const id = query.get('id') ?? '';
  /** @type {Feed<GroupLag>} */
  const lag = new Feed(() => read('get-group-lag', {
    group_id: id, limit: listRows, from_topic_id: query.get('topic') ?? undefined, from_partition: Number(query.get('from')),
  }));
  const draw = () => [heading(name(id), explained), from(lag, l => (l.error === 'NONE'
    ? [l.summary.map(g => summary(g, l.now_ms)), partitions(id, l)] : empty('Group not found.')))];
  return { title: `Group ${id}`, feeds: [lag], draw };
}
