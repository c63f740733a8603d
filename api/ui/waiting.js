// @ts-check
// What waits to be purged, cleaned, pruned or switched, and open transactions.
/** @import {Feed} from './feed.js' */
/** @import {Backlog, Item, Overview, View} from './types.js' */
import { h, set } from './dom.js';
import { atLeast, count, dash, dateAndTime, exact, size, span } from './format.js';
import { finder, found, pager } from './paging.js';
import { empty, facts, heading, link, name, prose, section, table, tag, to } from './parts.js';
import { aside, pageFeed, surveyed, surveyFeed } from './survey.js';
import { seesAll, seesCluster } from './viewer.js';

/** Most transactions end sooner. */
const longTransactionMs = 5000;

const kinds = {
  purge: {
    title: 'To be purged', noun: 'topic', waitsFor: 'awaits a purger',
    about: 'Deleted topics. Each is retained until it is due; until then `cpnode topic undelete NAME` restores it, with the permission alter on the cluster.',
    cure: 'Run `cpnode worker run topic-purger`, which reports what is blocking it.',
  },
  clean: {
    title: 'To be deleted', noun: 'object', waitsFor: 'no object store',
    about: 'Objects that no longer contain live batches. Consumers may still read them until they are due.',
    cure: 'Run `cpnode worker run file-cleaner`, which reports what is blocking it.',
  },
  prune: {
    title: 'To be pruned', noun: 'topic', waitsFor: 'awaits tiering',
    about: 'Batches that are pruned once brokers report that they are in tiered storage.',
    cure: 'Some partitions need operator action: `cpnode switch status` lists them.',
  },
  switch: {
    title: 'To be switched', noun: 'topic', waitsFor: 'awaits brokers',
    about: 'Classic topics whose leaders have yet to seal and upload their logs. `cpnode switch status` shows details.',
    cure: '',
  },
  transaction: {
    title: 'Open transactions', noun: 'transaction', waitsFor: 'open',
    about: '`read_committed` consumers wait at the oldest open transaction in their partition. A transaction is aborted when it times out.',
    cure: '`cpnode txn abort ID` aborts a transaction now.',
  },
};

/** @param {Backlog} b @param {Item} item @param {number} now */
function state(b, item, now) {
  if (item.late) return tag('degraded', item.due_at < 0 ? 'blocked' : `${span(now - item.due_at)} overdue`);
  if (item.due_at < 0) return tag('', kinds[b.kind].waitsFor);
  return tag('', item.due_at > now ? `${b.kind === 'transaction' ? 'times out' : 'due'} in ${span(item.due_at - now)}` : 'due now');
}

/** The state does not say when a switch began. @param {Backlog} b @param {Item} item @param {number} now */
const waited = (b, item, now) => set(h('span', b.kind === 'switch' && '≥ ', span(now - item.since)),
  { title: `Since ${dateAndTime(item.since)}` });

/** Only a user who sees the cluster gets the count of the items that the node has not read. @param {Backlog} b */
const isPartial = b => b.incomplete && !seesCluster();

/** @param {Backlog} b */
const isPending = b => b.count > 0 || b.incomplete;

/** @param {Backlog} b @param {number} now */
function tile(b, now) {
  const { title, noun } = kinds[b.kind], [first] = b.items;
  const body = [h('p.figure', atLeast(count(b.count, noun), isPartial(b))), first && h('div.head', h('p.note', 'for ', waited(b, first, now)), state(b, first, now))];
  return set(h('a.card.tile', h('h3', title), body), { href: to('waiting', { kind: b.kind }) });
}

/** @param {Backlog[]} all @param {number} now */
const tiles = (all, now) => h('div.cards.small', all.map(b => tile(b, now)));

/** Routine cleanup needs nobody, so only what is overdue, or holds up clients, is shown. @param {Feed<Overview>} survey */
export function waitingSection({ value: o }) {
  const urgent = o?.waiting?.filter(b => b.count > 0 && (b.late || b.kind === 'switch' || b.kind === 'transaction' && o.now_ms - b.items[0]?.since >= longTransactionMs)) ?? [];
  return o && urgent.length > 0 && section('Maintenance', urgent.some(b => b.late) && 'Some work is overdue', tiles(urgent, o.now_ms));
}

/** @param {Item} item */
const topicLinks = ({ topics, partitions }) => topics?.map(topic => h('div.assigned', link(to('topic', { name: topic }), topic)))
  ?? (partitions > 0 ? h('span.note', prose('See `cpnode txn describe`')) : dash);

/** @param {Backlog} b @param {number} now */
function itemTable(b, now) {
  const isTransaction = b.kind === 'transaction';
  return b.items.length === 0 ? empty('Nothing matches.') : table(b.items, [
    ['Name', item => [name(item.name), isTransaction && h('small.narrow', topicLinks(item))]],
    ['Pending for', item => waited(b, item, now), 'num'], ['State', item => state(b, item, now)],
    ['Partitions', item => (item.partitions ? exact(item.partitions) : dash), 'num.wide'],
    isTransaction ? ['Topics', topicLinks, 'wide.wraps'] : ['Size', item => size(item.bytes), 'num.wide'],
  ], item => ['prune', 'switch'].includes(b.kind) && to('topic', { name: item.name }));
}

/** @param {Backlog} b @param {number} now @param {boolean} paged whether the view has only this list */
function list(b, now, paged) {
  const { title, noun, about, cure } = kinds[b.kind];
  const lead = h('p.note.lead', prose(about), b.late && [' ', prose(cure)]), [oldest] = b.items;
  // Only brokers may see the key of an object, and its file ID means nothing to a reader.
  if (b.kind === 'clean') {
    return section(title, false, lead, h('div.card.figures', facts([
      ['Objects', exact(b.count)], ['Oldest pending for', waited(b, oldest, now)], ['State of the oldest', state(b, oldest, now)],
    ])));
  }
  const matching = b.matching ?? 0;
  return section(title, atLeast(found(paged ? matching : b.items.length, b.count, noun), isPartial(b)), lead,
    paged && finder('waiting', `Find a ${noun}`, b.count), itemTable(b, now),
    paged ? pager('waiting', matching) : matching > b.items.length && h('p.more', link(to('waiting', { kind: b.kind }), 'Show all')),
    b.incomplete && h('p.note.legend', prose('The list covers the 1,000 oldest open transactions of the cluster. `cpnode txn list` shows all.')));
}

/** @param {URLSearchParams} query @returns {View} */
export function waitingView(query) {
  // The tiles need the first item of each list, whatever the page or the search.
  const kind = query.get('kind'), survey = surveyFeed({ limit: 10 }), page = kind && kind !== 'clean' ? pageFeed('waiting') : undefined;
  const draw = () => [heading('Maintenance', aside(survey, () => 'Pending cleanup, switches and open transactions')), surveyed(survey, o => [
    h('section', h('h2.unseen', 'Summary'), o.waiting.some(isPending) ? tiles(o.waiting.filter(isPending), o.now_ms) : empty('Nothing is pending.')),
    surveyed(page ?? survey, ({ waiting }) => waiting.filter(b => isPending(b) && (!kind || b.kind === kind)).map(b => list(b, o.now_ms, !!page))),
    !(seesCluster() && seesAll('topics'))
      && h('p.note.legend', 'You see only the topics and transactions that you may describe. There may be others.'),
  ])];
  return { title: 'Maintenance', feeds: page ? [survey, page] : [survey], draw };
}
