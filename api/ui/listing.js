// @ts-check
// The records that one search has loaded so far, and where it goes on.
/** @import {KafkaRecord, Range, RecordsPage, Unsearched} from './types.js' */
/** @import {Format} from './payload.js' */
import { ask } from './api.js';
import { Feed } from './feed.js';
import { Payload } from './payload.js';

/**
 * @typedef {{topic: string, partition?: number, backward: boolean, offset?: number, since?: number, until?: number, filter: string,
 *   field: string}} Search
 */

const pageRecords = 50, previewBytes = 16 << 10, mostRecords = 500;
/** The most of a field that the node sends. */
export const mostBytes = 1 << 20;

/** A record, and how it is shown. */
export class Entry {
  open = false;
  /** @type {{key?: Format, value?: Format}} */
  formats = {};
  /** Whether it has all that the node sends. */
  whole = false;
  failure = '';
  /** Offsets between this record and the one below that were not read. */
  skipped = 0;

  /** @param {KafkaRecord} record @param {string} filter */
  constructor(record, filter) {
    this.id = `${record.partition}-${record.offset}`;
    this.record = record;
    this.key = new Payload(record.key, filter);
    this.value = new Payload(record.value, filter);
    this.headers = (record.headers ?? []).map(({ key, value }) => [new Payload(key), new Payload(value)]);
  }
}

/** A placeholder for unreadable offsets is listed, but is no record. @param {Entry[]} entries */
const countRecords = entries => entries.filter(e => !e.record.problem).length;

export class Listing {
  /** @type {Entry[]} The most recently loaded of the records that were found. */
  entries = [];
  /** @type {RecordsPage | undefined} The last one in the direction of the search. */
  page;
  found = 0;
  scanned = 0;
  /** Counts the offsets that following did not read, because they arrived too quickly. */
  skipped = 0;
  /** @type {Unsearched} */
  unsearched = { records: 0, reason: '' };
  /** Whether the topic was created again while it was followed. */
  recreated = false;
  /** Whether another page was asked for. */
  loading = true;
  problem = '';
  /** @type {Range[]} */
  #newer = [];
  #topicID = '';
  /** Whether following has dropped older records, which the next page loads again. */
  #droppedOlder = false;
  feed = new Feed(() => this.#advance(), () => (this.following || this.loading ? 1000 : Infinity));

  /** @param {Search} search @param {boolean} following */
  constructor(search, following) {
    this.search = search;
    this.following = following;
  }

  /** @param {object} more @returns {Promise<RecordsPage>} */
  #read(more) {
    return ask('records', { ...this.search, topic_id: this.#topicID, limit: pageRecords, field_bytes: previewBytes, ...more });
  }

  async #advance() {
    if (this.loading) this.#append(await this.#read({ ranges: this.page?.rest }));
    else if (this.following) this.#prepend(await this.#read({ ranges: this.#newer, follow: true }));
    return this;
  }

  /** @param {RecordsPage} page */
  #entriesOf(page) {
    return page.records.map(r => new Entry(r, this.search.filter));
  }

  /** Adds a page to the totals, and returns its entries. @param {RecordsPage} page */
  #count(page) {
    const entries = this.#entriesOf(page), { records = 0, reason = '' } = page.unsearched ?? {};
    this.found += countRecords(entries);
    this.scanned += page.scanned;
    this.unsearched = { records: this.unsearched.records + records, reason: this.unsearched.reason || reason };
    this.#topicID = page.topic_id;
    return entries;
  }

  get listed() {
    return countRecords(this.entries);
  }

  /** @param {RecordsPage} page */
  #append(page) {
    if (!this.page) this.#newer = page.newer;
    this.entries = [...this.entries, ...this.#count(page)].slice(-mostRecords);
    [this.page, this.loading, this.problem] = [page, false, page.problem ?? ''];
  }

  /** Shows the newest of what was appended: no person reads more than a page a second. @param {RecordsPage} page */
  #prepend(page) {
    this.problem = page.problem ?? '';
    if (!this.following || page.problem) return;
    if (page.topic_id !== this.#topicID) this.#forgetDeletedTopic(page);
    const fresh = this.#count(page), last = fresh.at(-1), all = [...fresh, ...this.entries];
    if (last) last.skipped = page.left;
    this.skipped += page.left;
    this.entries = all.slice(0, 2 * pageRecords);
    this.#newer = page.newer;
    if (all.length > this.entries.length) this.#continueBelow();
  }

  /** @param {RecordsPage} page of the topic that now has the name */
  #forgetDeletedTopic(page) {
    Object.assign(this, { entries: [], found: 0, scanned: 0, skipped: 0, unsearched: { records: 0, reason: '' }, recreated: true });
    this.page = { ...page, rest: [] };
    this.#droppedOlder = false;
  }

  /** Has the next page begin below the records that are left, since following drops the oldest. */
  #continueBelow() {
    if (!this.page) return;
    const ends = new Map(this.#newer.map(r => [r.partition, r.from]));
    for (const { record } of this.entries) ends.set(record.partition, record.offset);
    this.page = { ...this.page, left: NaN, limited: false, rest: Array.from(ends, ([partition, to]) => ({ partition, from: 0, to })) };
    this.#droppedOlder = true;
  }

  /** Reduces the totals to the offsets of the listed records, so that the dropped records are not counted twice. */
  #recount() {
    /** @param {number[]} numbers */
    const sum = numbers => numbers.reduce((a, b) => a + b, 0);
    const offsets = sum(this.#newer.map(r => r.from)) - sum(this.page?.rest.map(r => r.to) ?? []);
    this.found = this.listed;
    this.skipped = sum(this.entries.slice(0, -1).map(e => e.skipped));
    this.scanned = Math.max(offsets - this.skipped, this.found);
    this.#droppedOlder = false;
  }

  loadMore() {
    if (this.#droppedOlder) this.#recount();
    [this.loading, this.following] = [true, false];
    this.feed.hurry();
  }

  /** Loads as much of a record as the node sends. @param {Entry} entry */
  async enlarge(entry) {
    const { partition, offset } = entry.record;
    try {
      const page = await this.#read({ ranges: [{ partition, from: offset, to: offset + 1 }], filter: '', field: '', limit: 1, field_bytes: mostBytes });
      const [larger] = this.#entriesOf(page);
      if (larger && !larger.record.problem) Object.assign(entry, { key: larger.key, value: larger.value, headers: larger.headers, whole: true, failure: '' });
      else entry.failure = page.problem ?? larger?.record.problem ?? 'the record was deleted';
    } catch (error) {
      entry.failure = error instanceof Error ? error.message : String(error);
    }
  }
}
