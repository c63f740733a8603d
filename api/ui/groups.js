// @ts-check
// Consumer groups, by how far they are behind.
/** @import {Group, GroupLag, Membership, Overview, PartitionLag, View} from './types.js' */
import { actionButton } from './action.js';
import { ask, read } from './api.js';
import { configFeed, configTable } from './configs.js';
import { h, set } from './dom.js';
import { failureSection, failureTag } from './failures.js';
import { Feed } from './feed.js';
import { about, count, dash, exact, perSecond, span } from './format.js';
import { alterGroup, configureGroup, deleteGroup, resetGroup } from './forms.js';
import { thisNode } from './health.js';
import { historyFeed, historySection } from './history.js';
import { found } from './paging.js';
import { empty, facts, from, heading, link, name, search, section, tag, to } from './parts.js';
import { problems } from './problems.js';
import { searchable, sortable } from './sorting.js';
import { aside, pageFeed, surveyed } from './survey.js';
import { may, partialNote, seesAll, viewerFeed } from './viewer.js';

/** A consumer that commits every 5 s seems behind by as much. */
const keepsUpMs = 10_000;
const explained = 'Time lag is the age of the oldest record that the group has not committed; ≤ marks an upper bound. Offset lag also counts transaction markers.';
const shareExplained = 'A share group. Offset lag counts its unfinished records, and time lag is the age of the oldest; ≤ marks an upper bound.';

/** @param {{lag_ms: number, estimated: boolean}} lag */
function behind({ lag_ms, estimated }) {
  if (!estimated) return span(lag_ms);
  return lag_ms > 0 ? `≤ ${span(lag_ms)}` : dash;
}

/** A share group that fails its records has no lag, so its failures replace a healthy tag. @param {Group} g */
function trend(g) {
  const lag = lagTrend(g), failures = g.type === 'share' && failureTag(g.group_id);
  if (!failures) return lag;
  return lag.classList.contains('healthy') ? failures : [lag, ' ', failures];
}

/** @param {Group} g */
function lagTrend(g) {
  const partial = set(tag('', 'partial'), { title: 'The group also consumes topics that you may not describe.' });
  if (g.partitions === 0 && g.trend === 'unknown') return partial;
  if (g.partitions === 0) return tag('', g.trashed_topics ? 'topic in the trash' : 'no commits');
  if (g.lag_records === 0 || g.lag_ms === 0 && !g.estimated) return tag('healthy', 'up to date');
  if (g.members > 0 && (g.lag_ms > 0 || !g.estimated) && g.lag_ms < keepsUpMs) return tag('healthy', 'keeping up');
  if (g.trend === 'unknown') return partial;
  if (g.trend === 'growing') return tag('degraded', '↑ growing');
  return g.trend === 'shrinking' ? tag('healthy', '↓ shrinking') : tag('', g.trend || 'measuring…');
}

/** @param {Group} g @param {number} now */
const members = (g, now) => (g.members > 0
  ? count(g.members, 'member') : `no members${g.empty_since > 0 ? ` for ${span(now - g.empty_since)}` : ''}`);

/** @param {Overview} o @param {string} none @param {boolean} [sorted] whether the feed follows the table's page and order */
export const groupTable = (o, none, sorted) => (!o.matching_groups ? empty(none) : sortable('groups', o.groups, [
  ['Group', g => [name(g.group_id), h('small.narrow', `${g.type} · ${members(g, o.now_ms)}`)], '', 'name'],
  ['Type', g => g.type, 'wide'],
  ['Time lag', g => h('b', behind(g)), 'num', 'lag_ms'],
  ['Trend', trend, 'wraps'],
  ['Members', g => members(g, o.now_ms), 'wide', 'members'],
  ['Offset lag', g => about(g.lag_records), 'num.wide', 'lag_records'],
  ['Records consumed/s', g => perSecond(g.records_read, o.window_ms), 'num.wide', 'rate'],
], { href: g => to('group', { id: g.group_id }), initial: { key: 'lag_ms', descending: true }, fixed: !sorted, total: sorted ? o.matching_groups : 0 }));

const noGroups = () => (seesAll('groups') ? 'No consumer groups yet.' : 'No consumer groups that you may describe.');

/** @param {Feed<Overview>} survey */
export const groupsSection = survey => section('Consumer group lag',
  aside(survey, o => link(to('groups'), count(o.group_count, 'group'))), surveyed(survey, o => groupTable(o, noGroups())));

/** @param {URLSearchParams} query @returns {View} */
export function groupsView(query) {
  const match = query.get('match') ?? '', survey = pageFeed('groups', { match });
  const draw = () => [
    heading('Groups', false, may('alter-group') && actionButton('configure', 'Configure a group')), search('Find a group', match),
    section('All groups', aside(survey, o => found(o.matching_groups ?? 0, o.group_count, 'group')),
      surveyed(survey, o => groupTable(o, match ? 'No matching groups.' : noGroups(), true)), partialNote('groups'), h('p.note.legend', explained)),
  ];
  return { title: 'Groups', feeds: [survey, problems], draw, forms: { configure: configureGroup } };
}

/** @type {Record<string, string>} */
const stateTones = { Stable: 'healthy', Empty: '' };

/** @param {Group} g @param {number} now @param {Membership | undefined} m */
const summary = (g, now, m) => h('section.card.figures', facts([
  ['State', m?.state ? tag(stateTones[m.state] ?? 'degraded', m.state) : dash], ['Time lag', [behind(g), ' ', trend(g)]], ['Offset lag', about(g.lag_records)],
  [m?.type === 'share' ? 'Last advanced' : 'Last commit', g.committed_at < 0 ? dash : `${span(now - g.committed_at)} ago`],
]));

/** The node's summary is older than the rows, and would not add up. @param {GroupLag} lag */
const totals = ({ partitions: rows }) => ({
  lag_records: rows.reduce((sum, p) => sum + p.lag_records, 0), lag_ms: rows.reduce((most, p) => Math.max(most, p.lag_ms), 0),
  committed_at: rows.reduce((last, p) => Math.max(last, p.committed_at), -1),
});

/** Consecutive numbers as 0–3, 7. @param {number[]} numbers */
function runs(numbers) {
  const all = [...numbers].sort((a, b) => a - b);
  return all.map((n, i) => {
    if (all[i - 1] !== n - 1) return `${i > 0 ? ', ' : ''}${n}`;
    return all[i + 1] === n + 1 ? '' : `–${n}`;
  }).join('');
}

/** @typedef {Membership['members'][number]} Consumer */

/** @param {Consumer} c */
const assignment = c => (c.assigned.length === 0 ? h('span.note', 'none')
  : c.assigned.map(a => h('div.assigned', link(to('topic', { name: a.topic }), a.topic), ' ', runs(a.partitions))));

/** The tasks of a stream thread, a line for each role and subtopology. @param {Consumer} c */
function tasks(c) {
  const lines = /** @type {const} */ (['active', 'standby']).flatMap(role => (c.tasks?.[role] ?? [])
    .map(t => h('div.assigned', `${role} `, name(t.subtopology), `: ${runs(t.partitions)}`)));
  return lines.length === 0 ? h('span.note', 'none') : lines;
}

/** @param {Consumer} c */
const memberNames = c => [c.client_id, c.id, c.instance_id, c.client_host, ...c.assigned.map(a => a.topic)];

/** @param {Membership} m @param {GroupLag} lag */
function memberSection(m, lag) {
  const lags = new Map(lag.partitions.map(p => [`${p.topic_name} ${p.partition}`, p.lag_records]));
  /** @param {Consumer} c */
  const lagOf = c => c.assigned.flatMap(a => a.partitions.map(p => lags.get(`${a.topic} ${p}`) ?? 0)).reduce((sum, n) => sum + n, 0);
  const how = [count(m.member_count, 'member'), `${m.type} protocol`, m.assignor && `${m.assignor} assignor`,
    !['consumer', 'share', 'streams'].includes(m.protocol_type) && m.protocol_type, `${m.type === 'classic' ? 'generation' : 'epoch'} ${m.epoch}`, m.broker_id >= 0 && `coordinator ${m.broker_id}`];
  return section('Members', m.members.length > 0 && how.filter(Boolean).join(' · '), m.members.length === 0 ? empty('No members: no consumer of this group is running.') : searchable('members', 'Find a client, host or topic', m.members, memberNames, [
    ['Client and member', c => [name(c.client_id), h('small.below', name(c.instance_id ? `${c.id} (instance ${c.instance_id})` : c.id))], 'long'],
    ['Host', c => c.client_host.replace(/^\//, ''), 'wide'], m.type === 'streams' ? ['Tasks by subtopology', tasks, 'wraps'] : ['Assigned partitions', assignment, 'wraps'],
    ['Offset lag', c => about(lagOf(c)), 'num.wide', lagOf],
  ]));
}

/** @param {PartitionLag} p */
const partitionNames = p => [p.topic_name, `${p.topic_name}-${p.partition}`];

/** @param {GroupLag} lag @param {Membership | undefined} m */
function partitions({ summary: [g], partitions: rows, trashed, now_ms }, m) {
  if (rows.length === 0) return !trashed?.length && section('Lag by partition', false, empty('No offsets and no assignments.'), partialNote('topics'));
  const worst = g?.worst_topic && ['Highest lag: ', name(g.worst_topic), `, partition ${g.worst_partition}`];
  /** Members of a share group have partitions in common. @type {Map<string, Consumer[]>} */
  const owners = new Map();
  for (const c of m?.members ?? []) {
    for (const key of c.assigned.flatMap(a => a.partitions.map(p => `${a.topic} ${p}`))) owners.set(key, [...owners.get(key) ?? [], c]);
  }
  /** @param {Consumer[]} all */
  const owner = ([c, ...others] = []) => {
    if (others.length > 0) return count(others.length + 1, 'member');
    return c ? set(h('span', name(c.instance_id || c.client_id)), { title: c.id }) : dash;
  };
  const [offset, moved] = m?.type === 'share' ? ['Start offset', 'Last advanced'] : ['Committed', 'Last commit'];
  return section('Lag by partition', worst, searchable('lags', 'Find a topic or partition', rows, partitionNames, [
    ['Topic', p => name(p.topic_name), 'short', p => p.topic_name], ['Partition', p => String(p.partition), 'num', p => p.partition],
    ['Consumer', p => owner(owners.get(`${p.topic_name} ${p.partition}`)), 'wide.wraps'],
    ['Time lag', p => h('b', behind(p)), 'num', p => p.lag_ms], ['Offset lag', p => about(p.lag_records), 'num', p => p.lag_records],
    [offset, p => exact(p.offset), 'num.wide', p => p.offset], ['End offset', p => exact(p.high_watermark), 'num.wide', p => p.high_watermark],
    [moved, p => (p.committed_at < 0 ? 'never' : `${span(now_ms - p.committed_at)} ago`), 'num.wide', p => p.committed_at],
  ], { href: p => to('topic', { name: p.topic_name, partition: String(p.partition), start: 'offset', offset: String(Math.max(0, p.offset)) }) }),
  h('p.note.legend', m?.type === 'share' ? shareExplained : explained), partialNote('topics'));
}

/** @param {PartitionLag[]} rows @param {Membership | undefined} m */
const trashedSection = (rows, m) => rows.length > 0 && section('Offsets in deleted topics', link(to('deleted'), 'Deleted topics'),
  h('p.note.lead', 'These topics are in the trash, so they add no lag. The group continues at these offsets if a topic is restored.'),
  searchable('trashed', 'Find a deleted topic or partition', rows, partitionNames, [
    ['Topic', p => name(p.topic_name), '', p => p.topic_name], ['Partition', p => String(p.partition), 'num', p => p.partition],
    [m?.type === 'share' ? 'Start offset' : 'Committed', p => exact(p.offset), 'num', p => p.offset],
    ['End offset', p => exact(p.high_watermark), 'num.wide', p => p.high_watermark],
  ]));

/** Reads all pages, so that sums, sorting and searches cover the whole group. @param {string} id @returns {Promise<GroupLag>} */
async function readLag(id) {
  /** @type {GroupLag} */
  const lag = await read('get-group-lag', { group_id: id, limit: 1000 });
  for (let [next] = lag.next; next;) {
    /** @type {GroupLag} */
    const page = await read('get-group-lag', { group_id: id, limit: 1000, from_topic_id: next.topic_id, from_partition: next.partition });
    lag.partitions.push(...page.partitions);
    (lag.trashed ??= []).push(...page.trashed ?? []);
    [next] = page.next;
  }
  return lag;
}

/** @type {Parameters<typeof historySection>[1]} */
const charts = [['Time lag', 'lag_ms', span], ['Offset lag', 'lag_records', about], ['Records consumed', 'records_out', n => `${about(n)}/s`]];

/** @param {URLSearchParams} query @returns {View} */
export function groupView(query) {
  const id = query.get('id') ?? '';
  // A group with thousands of partitions or members is read less often.
  const lag = new Feed(() => readLag(id), l => 2000 + l.partitions.length + (l.trashed?.length ?? 0));
  /** @type {Feed<Membership>} */
  const membership = new Feed(() => ask('group', { group_id: id, all_members: true }), m => 2000 + 3 * m.members.length);
  const history = historyFeed({ group_id: id }), configs = configFeed({ group_id: id }), permitted = viewerFeed({ group_id: id });
  const hasOwnConfig = () => configs.value?.some(c => c.source === 'group');
  const configSection = () => section('Configuration', `Defaults are those of ${thisNode()}`, from(configs, configTable));
  /** @param {GroupLag} l */
  const body = l => {
    const m = membership.value, hasHiddenTopics = l.summary.some(g => g.trend === 'unknown');
    return [
      h('div', l.summary.map(g => summary({ ...g, ...totals(l) }, l.now_ms, membership.value))),
      h('div', m?.not_ready && h('p.caveat', h('b', 'Not ready. '), m.not_ready), m?.type === 'share' && failureSection(id, m.dead_letters, hasHiddenTopics)),
      h('div', partitions(l, m)), h('div', trashedSection(l.trashed ?? [], m)), historySection(history, charts),
      h('div', from(membership, m => memberSection(m, l))),
      (['consumer', 'share', 'streams'].includes(m?.type ?? '') || hasOwnConfig()) && configSection(),
    ];
  };
  const draw = () => [
    // Edit needs the config. All buttons wait for that response, so that none moves under the pointer.
    heading(name(id), false, (configs.value || configs.error) && [
      may('alter-group', permitted) && configs.value && actionButton('alter', 'Edit'),
      may('reset-group', permitted) && actionButton('reset', 'Reset offsets'),
      may('delete-group', permitted) && actionButton('delete', 'Delete'),
    ]),
    from(lag, l => (l.error === 'NONE' ? body(l) : [empty('Group not found.'), hasOwnConfig() && configSection()]), `--allow describe --group ${id}`),
  ];
  return {
    title: `Group ${id}`, draw,
    forms: { alter: () => alterGroup(id, configs.value ?? []), reset: () => resetGroup(id, lag.value?.error !== 'NONE'), delete: () => deleteGroup(id) },
    get feeds() { return lag.error?.status === 403 ? [lag] : [lag, permitted, membership, history, configs, problems]; },
  };
}
