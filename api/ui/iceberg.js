// @ts-check
// The Iceberg table of a topic.
/** @import {IcebergColumn, IcebergField, IcebergTable, TablePartition} from './types.js' */
/** @import {Child} from './dom.js' */
import { read, request } from './api.js';
import { h } from './dom.js';
import { engines } from './engines.js';
import { Feed } from './feed.js';
import { about, count, dash, dateAndTime, exact, size, span } from './format.js';
import { denied, empty, facts, from, prose, section, table, tag } from './parts.js';
import { listRows } from './survey.js';

/** The response has all partitions, so a topic with thousands is asked less often. @param {string} topic @returns {Feed<IcebergTable>} */
export const tableFeed = topic => new Feed(() => read('describe-table', { topic_name: topic }), t => 2000 + 3 * t.partitions.length);

/** It is false too if the node rejects the request, for a missing permission or a low feature level. @param {Feed<IcebergTable>} feed */
export const hasTable = feed => feed.value?.error === 'NONE';

/** @param {IcebergField['type']} type @returns {string} */
function typeName(type) {
  if (typeof type === 'string') return type;
  if (type.type === 'list') return `list<${typeName(type.element)}>`;
  if (type.type === 'map') return `map<${typeName(type.key)}, ${typeName(type.value)}>`;
  return `struct<${type.fields.map(f => `${f.name}: ${typeName(f.type)}`).join(', ')}>`;
}

/** A field of a struct is named by its path. @param {IcebergField[]} fields @returns {IcebergColumn[]} */
const flatten = (fields, prefix = '') => fields.flatMap(({ name, type, doc }) => (typeof type !== 'string' && type.type === 'struct'
  ? flatten(type.fields, `${prefix}${name}.`) : [{ name: prefix + name, type: typeName(type), doc }]));

/**
 * Loads the table as an engine does. That reads from the bucket, so it is repeated only after a commit.
 * @param {Feed<IcebergTable>} described @returns {Feed<IcebergColumn[]>}
 */
export function columnsFeed(described) {
  let loaded = { metadata: '', columns: /** @type {IcebergColumn[]} */ ([]) };
  return new Feed(async () => {
    const t = described.value;
    if (t?.metadata && t.metadata !== loaded.metadata) {
      const { metadata } = JSON.parse((await request('GET', `iceberg/v1/namespaces/kafka/tables/${t.name}`)).text);
      const schema = metadata.schemas.find((/** @type {any} */ s) => s['schema-id'] === metadata['current-schema-id']);
      loaded = { metadata: t.metadata, columns: flatten(schema.fields) };
    }
    return loaded.columns;
  }, columns => (columns.length > 0 ? 10_000 : 500));
}

/** @type {Record<string, string>} */
const stateNotes = { paused: ' `table.enable=true` resumes it.', waiting: ' It starts when the migration of its topic is finished.' };

/** @param {IcebergTable} t @param {number} now by the cluster's clock */
function lag(t, now) {
  const behind = t.partitions.filter(p => p.offset < p.end_offset);
  if (behind.length === 0) return 'none';
  const offsets = behind.reduce((sum, p) => sum + p.end_offset - p.offset, 0);
  const since = behind.reduce((oldest, p) => Math.min(oldest, p.pending_since), now);
  return `${count(offsets, 'offset')}, of which the oldest has waited ${span(now - since)}`;
}

/** @param {IcebergTable} t */
const faults = t => [
  t.problem && h('p.caveat', h('b', 'New records do not reach the table: '), t.problem),
  t.damage?.trim().split('\n').map(line => h('p.caveat', h('b', 'Damage: '), line)),
  t.split?.trim().split('\n').map(line => h('p.caveat', h('b', 'Split column: '), line, '. ',
    h('code', `cpnode table rewrite kafka.${t.name}`), ' corrects that.')),
  (t.rewritten ?? 0) < (t.rewrites ?? 0) && h('p.caveat', 'A rewrite of the table is under way.'),
  t.erasure_at !== undefined && h('p.caveat',
    `Rows are being erased: ${count((t.erasures ?? 0) - (t.erased ?? 0), 'request')}, the oldest since ${dateAndTime(t.erasure_at)}.`),
];

/** @param {IcebergTable} t */
function erased({ erased: ended = 0, purged = 0, totals }) {
  if (ended === 0) return 'none';
  const files = purged < ended ? `the files of the last ${count(ended - purged, 'erasure')} are not deleted yet` : 'all files that had them are deleted';
  return `${count(totals.erased ?? 0, 'row')} by ${count(ended, 'erasure')}; ${files}`;
}

/** @param {IcebergTable} t */
const mode = t => [t.config['table.mode'] ?? 'append', t.totals.keyless ? `; ${count(t.totals.keyless, 'record')} left out for lack of a key` : ''];

/** @param {TablePartition[]} partitions */
function gaps(partitions) {
  const passed = partitions.filter(p => p.passed > 0);
  if (passed.length === 0) return false;
  return section('Gaps', 'Offsets that were deleted or compacted before the table had them',
    table(passed.slice(0, listRows), [
      ['Partition', p => String(p.partition)],
      ['Offsets missed', p => exact(p.passed), 'num'],
      ['Latest gap', p => `${exact(p.gap_from)} to ${exact(p.gap_to - 1)}`, 'num'],
    ]),
    passed.length > listRows && h('p.more', prose(`\`cpnode table describe -o json\` lists all ${exact(passed.length)} partitions.`)));
}

/** @param {IcebergTable} t @param {number} now by the cluster's clock @returns {Child} */
const describe = (t, now) => [
  faults(t),
  h('section.card.pairs', facts([
    ['Name', h('code', `kafka.${t.name}`)],
    ['State', [tag(t.state === 'active' ? 'healthy' : '', t.state), prose(stateNotes[t.state] ?? '')]],
    ['Mode', mode(t)],
    ['Rows', exact(t.totals.rows)],
    ['Undecoded rows', [about(t.totals.undecoded), t.totals.undecoded > 0 && prose('; `_kafka.error` has the reasons')]],
    ['Erased', erased(t)],
    ['Data files', exact(t.totals.files)],
    ['Size', size(t.totals.bytes)],
    ['Lag', lag(t, now)],
    ['Last commit', t.version > 0 ? `${dateAndTime(t.committed_at)}, by ${t.writer}` : 'none yet'],
    ['Location', t.location || dash],
  ])),
  gaps(t.partitions),
];

/** @param {IcebergColumn[]} columns */
const columnTable = columns => (columns.length === 0 ? empty('Loading…') : table(columns, [
  ['Column', c => h('code', c.name), 'breaks'], ['Type', c => c.type, 'breaks'], ['Note', c => c.doc || dash, 'wide.breaks'],
]));

/** @param {Feed<IcebergTable>} feed @param {Feed<IcebergColumn[]>} columns @param {string} topic @param {number} now by the cluster's clock */
export function tableTab(feed, columns, topic, now) {
  if (feed.error?.status === 403) return denied(feed.error, `--allow describe --topic ${topic}`);
  return from(feed, t => (hasTable(feed)
    ? [describe(t, now), t.version > 0 && [section('Columns', false, from(columns, columnTable, `--allow read --topic ${topic}`)), engines(t.name)]]
    : empty(prose('This topic has no table. `table.enable=true` creates one.'))));
}
