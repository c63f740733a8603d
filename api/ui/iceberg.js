// @ts-check
// The Iceberg table of a topic.
/** @import {IcebergColumn, IcebergField, IcebergMetadata, IcebergTable, TableGlue, TablePartition, TableRows} from './types.js' */
/** @import {Child} from './dom.js' */
import { actionButton } from './action.js';
import { ask, read, request } from './api.js';
import { h, set } from './dom.js';
import { engines } from './engines.js';
import { Feed } from './feed.js';
import { about, count, dash, dateAndTime, exact, size, span, withLocalTimes } from './format.js';
import { denied, empty, facts, from, prose, section, table, tag } from './parts.js';
import { searchable } from './sorting.js';

/** The response has all partitions, so a topic with thousands is asked less often. @param {string} topic @returns {Feed<IcebergTable>} */
export const tableFeed = topic => new Feed(() => read('describe-table', { topic_name: topic }), t => 2000 + 3 * t.partitions.length);

/** It is false too if the node rejects the request, for a missing permission. @param {Feed<IcebergTable>} feed */
export const hasTable = feed => feed.value?.error === 'NONE';

/** @param {IcebergField['type']} type @returns {string} */
function typeName(type) {
  if (typeof type === 'string') return type;
  if (type.type === 'list') return `list<${typeName(type.element)}>`;
  if (type.type === 'map') return `map<${typeName(type.key)}, ${typeName(type.value)}>`;
  return `struct<${type.fields.map(f => `${f.name}: ${typeName(f.type)}`).join(', ')}>`;
}

/** These replace the stored docs, as in cpnode table describe. */
const NOTES = new Map([['_kafka.other_fields', "The record's values that have no column, as JSON text"]]);

/** A field of a struct is named by its path. @param {IcebergField[]} fields @returns {IcebergColumn[]} */
const flatten = (fields, prefix = '') => fields.flatMap(({ name, type, doc }) => (typeof type !== 'string' && type.type === 'struct'
  ? flatten(type.fields, `${prefix}${name}.`) : [{ name: prefix + name, type: typeName(type), doc: NOTES.get(prefix + name) ?? doc }]));

/** By the table property that has the notes. */
const noteTitles = { 'cpnode.partitioning.warnings': 'Layout', 'cpnode.left.out': 'Fields without columns' };

/**
 * Loads the table as an engine does. That reads from the bucket, so it is repeated only after a commit.
 * @param {Feed<IcebergTable>} described @returns {Feed<IcebergMetadata>}
 */
export function columnsFeed(described) {
  let loaded = { metadata: '', shown: /** @type {IcebergMetadata} */ ({ columns: [] }) };
  return new Feed(async () => {
    const t = described.value;
    if (t?.metadata && t.metadata !== loaded.metadata) {
      const { metadata } = JSON.parse((await request('GET', `iceberg/v1/namespaces/kafka/tables/${t.name}`)).text);
      const schema = metadata.schemas.find((/** @type {any} */ s) => s['schema-id'] === metadata['current-schema-id']);
      const widening = metadata.properties['cpnode.widening'];
      const notes = Object.entries(noteTitles).flatMap(([name, title]) => metadata.properties[name]?.split('\n').map((/** @type {string} */ text) => ({ title, text })) ?? []);
      loaded = { metadata: t.metadata, shown: { columns: flatten(schema.fields), notes, widening: widening && JSON.parse(widening) } };
    }
    return loaded.shown;
  }, shown => (shown.columns.length > 0 ? 10_000 : 500));
}

/**
 * The node reads the rows from the bucket, so they too are asked for only after a commit.
 * @param {Feed<IcebergTable>} described @param {string} topic @returns {Feed<TableRows | undefined>}
 */
export function rowsFeed(described, topic) {
  let loaded = { metadata: '', rows: /** @type {TableRows | undefined} */ (undefined) };
  return new Feed(async () => {
    const metadata = described.value?.metadata;
    if (metadata && metadata !== loaded.metadata) loaded = { metadata, rows: await ask('table-rows', { topic }) };
    return loaded.rows;
  }, shown => (shown?.rows.length ? 2000 : 500));
}

/** @type {Record<string, string>} */
const stateNotes = { paused: ' `table.enable=true` resumes it.', waiting: ' It starts when the migration of its topic is finished.' };

/** @param {IcebergTable} t @param {number} now by the cluster's clock */
function lag(t, now) {
  const behind = t.partitions.filter(p => p.offset + (p.gap_offsets ?? 0) < p.end_offset);
  if (behind.length === 0) return 'none';
  const offsets = behind.reduce((sum, p) => sum + p.end_offset - p.offset - (p.gap_offsets ?? 0), 0);
  const since = behind.reduce((oldest, p) => Math.min(oldest, p.pending_since), now);
  return `${count(offsets, 'offset')}, of which the oldest has waited ${span(now - since)}`;
}

/** A remedy has a placeholder for the table's name. @param {IcebergTable} t @param {string} text */
const remedy = (t, text) => prose(text.replaceAll('table rewrite TABLE', `table rewrite kafka.${t.name}`));

/**
 * The report of missed rows has the better remedy for a split, because a rewrite without a declared type could turn numbers into text.
 * @param {IcebergTable} t
 */
const splits = t => !t.missed?.fields.some(field => field.cause === 'split') && t.split?.trim().split('\n').map(line =>
  h('p.caveat', h('b', 'Split column: '), line, '. ', remedy(t, '`cpnode table rewrite TABLE` corrects that.')));

/** @param {IcebergTable} t */
const faults = t => [
  t.problem && h('p.caveat', h('b', 'New records do not reach the table: '), prose(t.problem)),
  t.damage?.trim().split('\n').map(line => h('p.caveat', h('b', 'Missing or corrupt: '), line)),
  t.missed && h('p.caveat', h('b', `${count(t.missed.rows, 'row')} at most, missing or incomplete. `), 'Query results are wrong:'),
  t.missed?.fields.map(field => h('p.caveat', h('b', field.name ? `${field.name}: ` : 'Whole records: '), remedy(t, field.text), '.')),
  splits(t),
  (t.rewritten ?? 0) < (t.rewrites ?? 0) && h('p.caveat', 'A rewrite of the table is under way.'),
  t.erasure_at !== undefined && h('p.caveat',
    `Rows are being erased: ${count((t.erasures ?? 0) - servedErasures(t), 'request')}, the oldest since ${dateAndTime(t.erasure_at)}.`),
  glueCaveats(t.glue),
];

/** The erasures whose rows have left the table, including those that wait only for Glue. @param {IcebergTable} t */
const servedErasures = t => (t.erased ?? 0) + (t.glue?.waiting_erasures ?? 0);

/** @param {TableGlue} [glue] */
const glueCaveats = glue => glue && [
  glue.problem && h('p.caveat', h('b', 'Glue is out of date: '), prose(glue.problem)),
  glue.waiting_erasures !== undefined && h('p.caveat',
    `Waiting for Glue, which may still show the rows: ${count(glue.waiting_erasures, 'erasure')}.`),
  glue.restored_at !== undefined && h('p.caveat',
    `Another writer changed the metadata pointer in Glue, and cpnode restored it at ${dateAndTime(glue.restored_at)}.`),
];

/** @param {IcebergTable} t @param {TableGlue} glue @param {number} now by the cluster's clock */
function glueLag(t, glue, now) {
  if (glue.unchecked) return 'not checked, because this cluster does not own its object store prefix';
  if (glue.version === 0) return t.config['table.glue.enable'] === 'false' ? 'not published' : 'not published yet';
  if (glue.name !== t.name || t.config['table.glue.enable'] === 'false') return 'to be removed';
  if (glue.behind_since === undefined) return 'current';
  if (glue.version === t.version) return `not confirmed since ${dateAndTime(glue.behind_since)}`;
  return `${count(t.version - glue.version, 'commit')} behind, for ${span(Math.max(now - glue.behind_since, 0))}`;
}

/** @param {IcebergTable} t @param {number} now by the cluster's clock @returns {[string, Child][]} */
const glueFacts = (t, now) => (t.glue
  ? [['Glue', [h('code', `${t.glue.database}.${t.glue.name}`), ` in ${t.glue.catalog}, ${glueLag(t, t.glue, now)}`]]] : []);

/** @param {IcebergTable} t */
function erased(t) {
  const { purged = 0, totals } = t;
  const ended = servedErasures(t);
  if (ended === 0) return 'none';
  const files = purged < ended ? `the files of the last ${count(ended - purged, 'erasure')} are not deleted yet` : 'all files that contained the rows are deleted';
  return `${count(totals.erased ?? 0, 'row')} by ${count(ended, 'erasure')}; ${files}`;
}

/** @param {IcebergTable} t */
const mode = t => [t.config['table.mode'] ?? 'append', t.totals.keyless ? `; ${count(t.totals.keyless, 'record')} omitted for having no key` : ''];

/** @param {TablePartition[]} partitions */
function gaps(partitions) {
  const passed = partitions.filter(p => p.passed > 0);
  if (passed.length === 0) return false;
  return section('Gaps', 'Offsets that were deleted or compacted before the table received them',
    searchable('gaps', 'Find a partition', passed, p => [String(p.partition)], [
      ['Partition', p => String(p.partition)],
      ['Offsets missed', p => exact(p.passed), 'num'],
      ['Latest gap', p => `${exact(p.gap_from)} to ${exact(p.gap_to - 1)}`, 'num'],
    ]));
}

/** @param {IcebergTable} t @param {number} now by the cluster's clock @returns {Child} */
const describe = (t, now) => [
  faults(t),
  h('section.card.pairs', facts([
    ['Name', h('code', `kafka.${t.name}`)],
    ['State', [tag(t.state === 'active' ? 'healthy' : '', t.state), prose(stateNotes[t.state] ?? '')]],
    ['Mode', mode(t)],
    ['Format', `Iceberg v${t.config['table.format.version'] ?? '2'}`],
    ['Rows', exact(t.totals.rows)],
    ['Rows with errors', [about(t.totals.undecoded),
      t.totals.undecoded > 0 && prose('; an error concerns a field or the whole record, and `_kafka.error` has the reasons')]],
    ['Erased', erased(t)],
    ['Data files', exact(t.totals.files)],
    ['Size', size(t.totals.bytes)],
    ['Lag', lag(t, now)],
    ['Last commit', t.version > 0 ? `${dateAndTime(t.committed_at)}, by ${t.writer}` : 'none yet'],
    ['Location', t.location || dash],
    ...glueFacts(t, now),
  ])),
  gaps(t.partitions),
];

/** @param {IcebergMetadata['widening']} widening */
const wideningCaveat = widening => widening && h('p.caveat', h('b', 'Widening: '),
  Object.entries(widening.types).map(([field, type]) => [h('code', field), ` becomes ${type}. `]),
  `${exact(widening.done)} of ${count(widening.files, 'file')} done. New rows wait, and queries see the old columns.`);

/** @param {IcebergMetadata} metadata */
const columnTable = ({ columns }) => (columns.length === 0 ? empty('Loading…') : searchable('columns', 'Find a column', columns, c => [c.name], [
  ['Column', c => h('code', c.name), 'breaks'], ['Type', c => c.type, 'breaks'], ['Note', c => c.doc || dash, 'wide.breaks'],
]));

/** @param {TableRows | undefined} shown @param {IcebergColumn[]} [columns] @returns {Child} */
function rowTable(shown, columns = []) {
  if (!shown?.rows.length) return empty('The table has no rows.');
  const instants = new Set(['_timestamp', ...columns.filter(c => c.type.startsWith('timestamptz')).map(c => c.name)]);
  /** @param {string} column @param {string | null} text */
  const cell = (column, text) => (text === null ? h('i', 'null') : h('bdi', instants.has(column) ? withLocalTimes(text) : text));
  const rows = table(shown.rows, shown.columns.map((title, i) => [title, row => cell(title, row[i])]));
  return [
    // The table may be wider than the page, and a keyboard can scroll only what has the focus.
    set(h('div.rows', rows), { tabindex: '0' }),
    shown.more_columns > 0 && h('p.more', `The table has ${count(shown.more_columns, 'more column')}.`),
  ];
}

/** @param {IcebergTable} t @param {IcebergColumn[]} [columns] */
function formatHint(t, columns = []) {
  const keepsBytes = !t.config['table.format'] && columns.some(c => c.name === 'value' && c.type === 'binary');
  const earlierRows = t.config['table.mode'] === 'upsert' ? 'An upsert table must be dropped first.'
    : `\`cpnode table rewrite kafka.${t.name}\` then applies the setting to the existing rows.`;
  return keepsBytes && h('p.more', prose('The column `value` contains bytes. If the values are JSON, `table.format=json` gives each field a column. '),
    prose(earlierRows));
}

/**
 * @param {Feed<IcebergTable>} feed @param {Feed<IcebergMetadata>} columns @param {Feed<TableRows | undefined>} rows
 * @param {string} topic @param {number} now by the cluster's clock @param {boolean} [mayRead] undefined until it is known
 * @param {boolean} [mayAlter]
 */
export function tableTab(feed, columns, rows, topic, now, mayRead, mayAlter) {
  const grant = `--allow read --topic ${topic}`;
  /** @param {IcebergTable} t */
  const contents = t => (mayRead === false ? denied(new Error('The rows and columns need the permission read'), grant) : [
    section('First rows', 'Up to 20, in no particular order', from(rows, shown => rowTable(shown, columns.value?.columns), grant), formatHint(t, columns.value?.columns)),
    section('Columns', false, from(columns, columnTable, grant)),
    engines(t),
  ]);
  if (feed.error?.status === 403) return denied(feed.error, `--allow describe --topic ${topic}`);
  return from(feed, t => (hasTable(feed)
    ? [wideningCaveat(columns.value?.widening), columns.value?.notes?.map(note => h('p.caveat', h('b', `${note.title}: `), remedy(t, note.text), '.')),
      mayAlter && t.state === 'paused' && h('p.caveat', 'The table is paused. ', actionButton('table', 'Resume table')),
      describe(t, now), t.version > 0 && contents(t)]
    : empty('This topic has no table. ', mayAlter ? actionButton('table', 'Enable table')
      : prose('`table.enable=true` creates one. For plain JSON, also set `table.format=json`.'))));
}
