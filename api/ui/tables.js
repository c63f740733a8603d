// @ts-check
// The list of Iceberg tables, and the form that enables the table of a topic.
/** @import {Form, IcebergTable, View} from './types.js' */
import { read } from './api.js';
import { h } from './dom.js';
import { Feed } from './feed.js';
import { choice, field } from './fields.js';
import { about, count, dateAndTime, size } from './format.js';
import { empty, from, heading, name, section, tag, to } from './parts.js';
import { searchable } from './sorting.js';
import { partialNote } from './viewer.js';

/** @param {string} topic @param {boolean} resumes whether the table exists, and is paused @returns {Form} */
export function enableTable(topic, resumes) {
  const format = choice({ '': 'As the topic is configured', json: 'Plain JSON: a column for each field' });
  const verb = resumes ? 'Resume table' : 'Enable table';
  return {
    action: 'alter-topic', title: [resumes ? 'Resume the table of ' : 'Enable a table for ', name(topic)], verb, previewed: true,
    fields: !resumes && field('Values', format, 'By default, a value with a schema gets a column for each field, and any other value is stored as bytes.'),
    input: () => ({ name: topic, config: { 'table.enable': 'true', ...(format.value && { 'table.format': format.value }) } }),
  };
}

/** @param {IcebergTable} t */
function state(t) {
  if (t.problem || t.damage || t.missed) return tag('degraded', 'has a problem');
  return tag(t.state === 'active' ? 'healthy' : '', t.state);
}

/** @param {IcebergTable[]} tables */
const rows = tables => (tables.length === 0 ? empty('No tables. The tab Table of a topic enables its table.')
  : searchable('tables', 'Find a table or topic', tables, t => [`kafka.${t.name}`, t.name, t.topic_name], [
    ['Table', t => name(`kafka.${t.name}`), '', t => t.name], ['State', state, '', t => t.state],
    ['Rows', t => about(t.totals.rows), 'num', t => t.totals.rows], ['Size', t => size(t.totals.bytes), 'num.wide', t => t.totals.bytes],
    ['Last commit', t => (t.version > 0 ? dateAndTime(t.committed_at) : h('span.note', 'none yet')), 'num.wide', t => t.committed_at],
  ], {
    href: t => ['active', 'paused', 'waiting'].includes(t.state) && to('topic', { name: t.topic_name, tab: 'table' }),
    initial: { key: 'Table', descending: false },
  }));

/** @returns {View} */
export function tablesView() {
  /** @type {Feed<IcebergTable[]>} The response has all tables. */
  const feed = new Feed(async () => {
    /** @type {{tables: IcebergTable[]}} */
    const { tables } = await read('list-tables');
    return tables.sort((a, b) => a.name.localeCompare(b.name));
  }, () => 10_000);
  const draw = () => [
    heading('Tables', 'The Iceberg tables of topics.'),
    section('All tables', feed.value && count(feed.value.length, 'table'), from(feed, rows), partialNote('topics')),
  ];
  return { title: 'Tables', feeds: [feed], draw };
}
