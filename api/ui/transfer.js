// @ts-check
// The forms that export the records of a search, and resend one record. The node reads the records again, so none is truncated.
/** @import {Entry, Search} from './listing.js' */
/** @import {Export, Form, Unsearched} from './types.js' */
import { exportRecords } from './api.js';
import { h, set } from './dom.js';
import { choice, field, input } from './fields.js';
import { count } from './format.js';
import { name, prose } from './parts.js';

/** Share groups, Kafka Connect and Kafka Streams store the original topic of a dead-letter record in these headers. */
const originHeaders = ['__dlq.errors.topic', '__connect.errors.topic', '__streams.errors.topic'];
/** A browser needs the address of a file only until its download has begun. */
const downloadMs = 60_000;

/** @param {Entry} entry */
const originalTopic = entry => originHeaders
  .map(header => entry.headers.filter(([key]) => key.text === header).at(-1)?.[1].text).find(Boolean);

const sources = { auto: 'Depends on the topic', original: 'The original', copy: 'This dead-letter record itself' };

/** @param {string} topic @param {Entry} entry @returns {Form} */
export function resend(topic, entry) {
  const { partition, offset } = entry.record, origin = originalTopic(entry);
  const target = input({ required: '', value: origin ?? topic }), source = choice(sources);
  const toPartition = input({ type: 'number', min: 0, max: 2147483647 });
  return {
    action: 'resend', title: ['Resend a record of ', name(topic)], verb: 'Resend record', previewed: true,
    fields: [
      field('To topic', target, `${origin ? 'This dead-letter record came from that topic. ' : ''}The key, value and headers are sent exactly, with the current time.`),
      field('To partition', toPartition, "If empty, the record returns to its own partition. In another topic, Java's murmur2 hash of the key chooses the partition, which differs from librdkafka's default."),
      origin && field('Record', source, "By default, the original topic gets the original, which has its producer's headers. Any other topic gets this dead-letter record."),
    ],
    input: () => ({
      topic, partition, offset, to: target.value.trim(), to_partition: toPartition.value ? Number(toPartition.value) : null,
      original: source.value === 'original', copy: source.value === 'copy',
    }),
  };
}

/** @param {string} file @param {string} text */
function download(file, text) {
  const href = URL.createObjectURL(new Blob([text], { type: 'application/jsonl' }));
  /** @type {HTMLElement} */ (set(h('a'), { href, download: file })).click();
  setTimeout(() => URL.revokeObjectURL(href), downloadMs);
}

/** @param {Unsearched} u */
export const describeUnsearched = u => `${count(u.records, 'record')} could not be searched completely, so matches may be missing: ${u.reason.replace(/[.:\s]+$/, '')}.`;

/** @param {Export} e @param {string} file */
const describeExport = (e, file) => [
  e.records > 0 ? `Exported ${count(e.records, 'record')} to ${file}.` : 'No records were exported.',
  e.incomplete && `The export is incomplete, because ${e.incomplete}.`,
  e.aborted > 0 && `It omits ${count(e.aborted, 'aborted record')}.`,
  e.pending > 0 && `It omits ${count(e.pending, 'record')} whose transaction may still be open.`,
  e.undecoded > 0 && `The file has the bytes of ${count(e.undecoded, 'record')} that could not be decoded with a schema, but not the JSON.`,
  e.unsearched && describeUnsearched(e.unsearched),
].filter(Boolean).join(' ');

/** @param {Search} search @returns {Form} */
export const exportSearch = search => ({
  action: 'export', title: ['Export records of ', name(search.topic)], verb: 'Export records', input: () => search,
  fields: [
    h('p', 'This downloads the committed records of the current search as JSON lines, including those that are not shown yet. ',
      'An export ends after 10,000 records, 16 MiB or 20 s of searching.'),
    h('p.note', prose('`cpnode topic produce TOPIC --input-format json` reads the file. For more records, use `cpnode topic consume -o json`.')),
  ],
  async read() {
    const result = await exportRecords(search), file = `${search.topic}.jsonl`;
    if (result.records > 0) download(file, result.lines);
    return describeExport(result, file);
  },
});
