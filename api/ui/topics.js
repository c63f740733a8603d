// @ts-check
// Topics, by size.
/** @import {Config, Described, Form, Log, Overview, Topic, View} from './types.js' */
/** @import {Child} from './dom.js' */
/** @import {Column} from './sorting.js' */
import { actionButton, offer, readButton } from './action.js';
import { read } from './api.js';
import { configFeed, configTable } from './configs.js';
import { h, set } from './dom.js';
import { Feed } from './feed.js';
import { about, count, dash, dateAndTime, exact, flow, perSecond, size, span, withUnit } from './format.js';
import { alterTopic, createTopic, deleteTopic, produce } from './forms.js';
import { groupTable } from './groups.js';
import { thisNode } from './health.js';
import { historyFeed, historySection } from './history.js';
import { columnsFeed, hasTable, rowsFeed, tableFeed, tableTab } from './iceberg.js';
import { finder, found, positionOf } from './paging.js';
import { denied, empty, facts, from, heading, link, name, prose, search, section, share, to } from './parts.js';
import { problems, rejectedSection } from './problems.js';
import { RecordsPanel } from './records.js';
import { searchable, sortable } from './sorting.js';
import { aside, pageFeed, surveyed, surveyFeed } from './survey.js';
import { enableTable } from './tables.js';
import { exportSearch, resend } from './transfer.js';
import { may, partialNote, seesAll, viewerFeed } from './viewer.js';

const noTopics = () => (seesAll('topics') ? 'No topics yet. Create one with `cpnode topic create orders --partitions 3`'
  : 'No topics that you may describe. An administrator can grant access with `cpnode acl add NAME --allow read --topic TOPIC`');

/** @param {Overview} o @param {string} none @param {boolean} [sorted] whether the feed follows the table's page and order */
function topicTable(o, none, sorted) {
  if (!o.matching_topics) return empty(prose(none));
  const href = (/** @type {Topic} */ t) => to('topic', { name: t.topic_name });
  /** @type {Column<Topic>[]} */
  const columns = [
    ['Topic', t => name(t.topic_name), '', 'name'],
    ['Size', t => h('b', size(t.bytes)), 'num', 'bytes'],
    ['Share', t => share(t.bytes, o.bytes), 'wide'],
    ['Partitions', t => exact(t.partitions), 'num.wide', 'partitions'],
    ['Records', t => about(t.records), 'num.wide', 'records'],
    ['Records/s', t => perSecond(t.records_written, o.window_ms), 'num', 'rate'],
  ];
  return sortable('topics', o.topics, columns, { href, initial: { key: 'bytes', descending: true }, fixed: !sorted, total: sorted ? o.matching_topics : 0 });
}

/** @param {Overview} o */
const totals = o => `${found(o.matching_topics ?? 0, o.topic_count, 'topic')}, ${count(o.partition_count, 'partition')}, ${size(o.bytes)}`;

/** @param {Feed<Overview>} survey */
export const topicsSection = survey => section('Largest topics',
  aside(survey, o => link(to('topics'), totals(o))), surveyed(survey, o => topicTable(o, noTopics())));

/** @param {URLSearchParams} query @returns {View} */
export function topicsView(query) {
  const match = query.get('match') ?? '', survey = pageFeed('topics', { match });
  const draw = () => [
    heading('Topics', 'Sizes and rates are cluster-wide and cover diskless storage only.',
      [link(to('tables'), 'Tables'), link(to('deleted'), 'Deleted topics'), may('create-topic') && actionButton('create', 'Create topic')]),
    search('Find a topic', match),
    section('All topics', aside(survey, totals),
      surveyed(survey, o => topicTable(o, match ? 'No matching topics.' : noTopics(), true)), partialNote('topics')),
  ];
  return { title: 'Topics', feeds: [survey], draw, forms: { create: createTopic } };
}

/** @param {Described} t */
function retention({ config }) {
  if (config['cleanup.policy'] === 'compact') return 'compacted';
  const limits = ['retention.ms', 'retention.bytes'].map(key => withUnit(key, config[key] ?? '-1')).filter(limit => limit !== 'unlimited');
  return limits.join(', ') || 'unlimited';
}

/** The state counts offsets, of which compaction leaves some without a record. @param {Described} t @param {Overview | undefined} o */
function summary(t, o) {
  const logs = t.logs.filter(l => l.error === 'NONE'), written = o?.topics?.[0]?.records_written;
  return h('section.card.figures.brief', facts([
    ['Size', size(logs.reduce((sum, l) => sum + l.byte_size, 0))],
    [t.compacted_since ? 'Offsets' : 'Records',
      about(logs.reduce((sum, l) => sum + l.high_watermark - l.log_start_offset - (l.gap_offsets ?? 0), 0))],
    ['Records/s', o && written !== undefined ? perSecond(written, o.window_ms) : dash], ['Partitions', exact(t.partitions)], ['Retention', retention(t)],
  ]));
}

/** @param {number | undefined} ms @param {number} now by the cluster's clock */
const lastCompacted = (ms, now) => (ms ? set(h('span', `${span(Math.max(now - ms, 0))} ago`), { title: dateAndTime(ms) }) : 'not yet');

/** @param {Described} t @param {number} now */
function compaction(t, now) {
  if (!t.config['cleanup.policy']?.includes('compact')) return false;
  if (!t.compacted_since) {
    return section('Compaction', false, empty(prose(t.origin !== 'classic' && t.config['remote.storage.enable'] !== 'true'
      ? `Not marked for compaction, so it keeps every record. \`cpnode topic compact ${t.topic_name}\` marks it.`
      : 'Not compacted: it has `remote.storage.enable`, or partitions of other brokers.')));
  }
  const dirty = t.logs.reduce((sum, l) => sum + (l.dirty_bytes ?? 0), 0), all = t.logs.reduce((sum, l) => sum + l.byte_size, 0);
  return section('Compaction', 'Records are dirty until a compaction pass has processed them', h('div.card.figures', facts([
    ['Last compacted', lastCompacted(t.logs.reduce((last, l) => Math.max(last, l.compacted_at ?? 0), 0), now)],
    ['Dirty', size(dirty)], ['Dirty ratio', `${Math.round(100 * dirty / Math.max(all, 1))}%`],
  ])));
}

/** @param {Described} described @param {number} now */
function partitions({ topic_name: topic, compacted_since: marked, logs }, now) {
  const largest = logs.reduce((most, l) => Math.max(most, l.byte_size), 0);
  /** @type {Column<Log>[]} */
  const ofCompaction = [
    ['Dirty', l => size(l.dirty_bytes ?? 0), 'num.wide', l => l.dirty_bytes ?? 0],
    ['Last compacted', l => lastCompacted(l.compacted_at, now), 'num.wide', l => l.compacted_at ?? 0],
  ];
  return section('Partitions', false, logs.length === 0 ? empty('No partition has a diskless log.') : searchable('partitions', 'Find a partition', logs, l => [String(l.partition)], [
    ['Partition', l => String(l.partition), '', l => l.partition], ['Size', l => h('b', size(l.byte_size)), 'num', l => l.byte_size],
    ['Relative size', l => share(l.byte_size, largest), 'wide'], ...(marked ? ofCompaction : []),
    ['Start offset', l => exact(l.log_start_offset), 'num', l => l.log_start_offset], ['End offset', l => exact(l.high_watermark), 'num', l => l.high_watermark],
  ], { href: l => to('topic', { name: topic, partition: String(l.partition) }), initial: { key: 'Partition', descending: false } }));
}

/** Only brokers that embed cpnode have topics of another origin. @param {Described} t @returns {[string, Child][]} */
const origin = t => (t.origin === 'diskless' ? [] : [['Origin', t.origin]]);

/** @param {Described} t @param {Feed<Config[]>} configs */
function settings(t, configs) {
  return [
    h('section.card.pairs', facts([['Topic ID', t.topic_id], ...origin(t)])),
    section('Configuration', `Defaults are those of ${thisNode()}`, from(configs, configTable)),
  ];
}

/** @type {Parameters<typeof historySection>[1]} */
const charts = [['Records in', 'records_in', n => `${about(n)}/s`], ['Bytes in, estimated', 'bytes_in', flow], ['Size', 'size', size]];

/** @param {Feed<Overview>} survey */
function consumers(survey) {
  const unused = seesAll('groups') ? 'No group consumes this topic.' : 'None of the groups that you may describe consumes this topic.';
  const none = positionOf('groups').match ? 'No matching groups.' : unused;
  return section('Consumer groups', `Lag is across all topics of each group${seesAll('topics') ? '' : ' that you may describe'}`,
    finder('groups', 'Find a group', survey.value?.matching_groups ?? 0), surveyed(survey, o => groupTable(o, none, true)), partialNote('groups'));
}

const tabs = { records: 'Records', partitions: 'Partitions', groups: 'Consumers', charts: 'Charts', table: 'Table', config: 'Configuration' };

/** @param {string} topic @param {string} current @param {boolean} withTable */
function tabBar(topic, current, withTable) {
  const shown = Object.entries(tabs).filter(([tab]) => tab !== 'table' || withTable || tab === current);
  const links = shown.map(([tab, label]) => set(link(to('topic', { name: topic, tab }), label), { 'aria-current': tab === current && 'page' }));
  return set(h('nav.tabs', links), { 'aria-label': 'Topic' });
}

/** @param {URLSearchParams} query @returns {View} */
export function topicView(query) {
  const topic = query.get('name') ?? '', survey = surveyFeed({ limit: 1, topic }), groups = pageFeed('groups', { topic });
  const history = historyFeed({ topic }), configs = configFeed({ topic }), table = tableFeed(topic), columns = columnsFeed(table);
  const rows = rowsFeed(table, topic);
  const permitted = viewerFeed({ topic }), records = new RecordsPanel(query);
  const chosen = Object.keys(tabs).find(t => t === query.get('tab'));
  // A user who may not read the topic begins at its partitions, and so leaves no denial in the audit log.
  const mayRead = () => permitted.value && may('read-records', permitted);
  const mayAlter = () => may('alter-topic', permitted) && offer.value?.read_only === false;
  const currentTab = () => chosen ?? (mayRead() === false ? 'partitions' : 'records');
  const tabFeeds = () => ({
    records: chosen || mayRead() ? [records.listing.feed] : [],
    table: mayRead() ? [columns, rows] : [],
    groups: [groups],
    charts: [history],
    config: [configs],
  })[currentTab()] ?? [];
  /** @type {Feed<Described>} The answer has all partitions, so a topic with thousands is asked less often. */
  const described = new Feed(() => read('describe-topic', { topic_name: topic }), t => 2000 + 3 * t.logs.length);
  /** @param {Described} t @returns {Child} */
  const body = t => {
    const now = survey.value?.now_ms ?? Date.now(), tab = currentTab();
    if (tab === 'partitions') return [compaction(t, now), partitions(t, now)];
    if (tab === 'charts') return historySection(history, charts);
    if (tab === 'table') return tableTab(table, columns, rows, topic, now, mayRead(), mayAlter());
    if (tab !== 'groups') return tab === 'config' ? settings(t, configs) : records.draw(t.partitions, may('resend', permitted));
    return consumers(groups);
  };
  const actions = () => described.value?.error === 'NONE' && [
    currentTab() === 'records' && mayRead() && readButton('export', 'Export'),
    may('produce', permitted) && actionButton('produce', 'Produce'),
    may('alter-topic', permitted) && actionButton('alter', 'Edit'),
    may('delete-topic', permitted) && actionButton('delete', 'Delete'),
  ];
  const draw = () => [heading(name(topic), false, actions()), described.error?.status === 403 ? denied(described.error, `--allow read --topic ${topic}`)
    : from(described, t => (t.error === 'NONE' ? [summary(t, survey.value), h('div', rejectedSection(topic)), tabBar(topic, currentTab(), hasTable(table) || mayAlter()), body(t)] : empty('Topic not found.')))];
  /** @type {Form | undefined} It keeps what was typed, for a record like the last one. */
  let nextRecord;
  return {
    title: `Topic ${topic}`, draw, handle: event => records.handle(event), changed: () => records.reload(),
    forms: {
      produce: () => (nextRecord ??= produce(topic)), alter: () => alterTopic(/** @type {Described} */ (described.value)), delete: () => deleteTopic(topic),
      table: () => enableTable(topic, hasTable(table)),
      export: () => exportSearch(records.listing.search),
      resend: id => resend(topic, /** @type {import('./listing.js').Entry} */ (records.listing.entries.find(e => e.id === id))),
    },
    get feeds() { return [described, permitted, survey, table, problems, ...tabFeeds()]; },
  };
}
