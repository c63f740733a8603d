// @ts-check
// What 30 days cost if the present rates last. The node works that out, as for `cpnode cost`.
/** @import {Estimate} from './types.js' */
import { read } from './api.js';
import { h, set } from './dom.js';
import { Feed } from './feed.js';
import { about, atLeast, billedSize, capital, count, dash, flow, money, size } from './format.js';
import { finder, pager, pageRows, positionOf } from './paging.js';
import { button, empty, labelled, link, name, prose, section, share, table, to } from './parts.js';

const pricesKey = 'cpnode.prices';

/** The list prices of S3 Standard and EC2 in us-east-1, as the node has them. */
const listPrices = { storage: 0.023, put: 0.005, get: 0.0004, zones: 0.02 };
const labels = { storage: 'Storage, $ per GB-month', put: 'PUT and LIST, $ per 1,000', get: 'GET, $ per 1,000', zones: 'Cross-zone, $ per GB' };
const priceNames = /** @type {(keyof typeof listPrices)[]} */ (Object.keys(listPrices));

const maxPrice = 1e6;

/** Accepts what the flags of `cpnode cost` accept. An empty field means the list price. @param {string} text */
function isPrice(text) {
  const number = text.trim().replace(/^\$/, '');
  return text.trim() === '' || text.length <= 32 && /^(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i.test(number) && Number(number) <= maxPrice;
}

/** The user's own price, or nothing. @param {string} what */
function price(what) {
  const own = localStorage.getItem(`${pricesKey}.${what}`) ?? '';
  return isPrice(own) ? own.trim() : '';
}

/** @type {Feed<Estimate>} The node ranks all topics, so it is asked less often if there are thousands. */
export const estimate = new Feed(() => read('get-cost', {
  storage_price: price('storage'), put_price: price('put'), get_price: price('get'), zone_price: price('zones'), limit: pageRows, ...positionOf('costs'),
}), e => (e.ready ? 2000 + (e.matching_topics ?? 0) / 2 : 200)).paged();

/** @param {string} what */
const priceField = what => document.querySelector(`.prices [name=${what}]`);

/** @type {Map<string, string>} The price of each field from before the edit that is in progress. */
const beforeEdit = new Map();

/** A bad price restores the earlier price, because the beginning of 0,02 has been applied as 0. @param {HTMLInputElement} input */
function editPrice({ name: what, value }) {
  const earlier = beforeEdit.get(what) ?? price(what);
  beforeEdit.set(what, earlier);
  localStorage.setItem(`${pricesKey}.${what}`, isPrice(value) ? value : earlier);
}

/** @param {Event} event */
export function changePrices({ type, target }) {
  if (!(target instanceof Element) || !target.closest('.prices')) return;
  if (type === 'input' && target instanceof HTMLInputElement) editPrice(target);
  if (type === 'change') beforeEdit.clear();
  if (type === 'click' && target instanceof HTMLButtonElement && target.name === 'list-prices') {
    for (const input of target.form?.querySelectorAll('input') ?? []) {
      input.value = String(listPrices[/** @type {keyof typeof listPrices} */ (input.name)]);
      // A bucket has the list prices by default. Stored ones would count as the user's own, and hide the warning about another provider.
      localStorage.setItem(`${pricesKey}.${input.name}`, estimate.value?.provider ? '' : input.value);
    }
  }
  estimate.hurry();
}

export function priceForm() {
  const rejected = priceNames.filter(what => {
    const input = priceField(what);
    return input instanceof HTMLInputElement && !isPrice(input.value);
  });
  return h('form.card.controls.prices',
    priceNames.map(what => labelled(labels[what], set(h('input'), {
      inputmode: 'decimal', autocomplete: 'off', name: what, value: price(what) || listPrices[what], placeholder: listPrices[what],
      'aria-invalid': rejected.includes(what) && 'true',
    }))),
    button('list-prices', 'Use list prices'),
    set(h('div.refused', rejected.map(what => h('p',
      `${labels[what]}: enter a number from 0 to 1000000, such as ${listPrices[what]}. The estimate still uses ${price(what) || listPrices[what]}.`))), { role: 'alert' }));
}

/** @param {Estimate} e @param {number} cents */
const cost = (e, cents) => (e.priced ? money(cents / 100) : dash);

/** @param {Estimate | undefined} e */
export function monthlyCost(e) {
  if (!e?.ready) return dash;
  return e.priced ? atLeast(cost(e, e.bill.cents), e.silent > 0) : 'None';
}

/** Shown only while the bill has prices of AWS for the store of another provider. @param {Estimate} e */
export const priceWarning = e => !!e.price_warning && h('p.note.lead', h('b', e.price_warning), " Enter your provider's prices below.");

/** @param {Estimate['items'][number]} item */
function amount({ cause, amount }) {
  if (cause === 'requests') return about(amount);
  return cause === 'storage' ? `${billedSize(amount)} on average` : `${billedSize(amount)} cross-zone`;
}

/** @param {Estimate} e */
export const itemTable = e => table(e.items, [
  ['Item', i => [i.title, h('small.narrow', amount(i))]], ['In 30 days', amount, 'num.wide'],
  ['Share', i => share(i.cents, e.bill.cents), 'wide'], ['Cost', i => h('b', cost(e, i.cents)), 'num'],
]);

/** @param {Estimate} e */
export const topicCosts = e => [
  finder('costs', 'Find a topic', e.matching_topics ?? 0),
  e.matching_topics ? topicTable(e) : empty(positionOf('costs').match ? 'No matching topics.' : 'No topics yet.'),
  pager('costs', e.matching_topics ?? 0),
];

/** @param {Estimate} e */
const topicTable = e => table(e.topics, [
  ['Topic', t => name(t.topic_name)], ['Written', t => flow(t.bytes_per_second), 'num.wide'], ['30-day average', t => billedSize(t.month_bytes), 'num'],
  ['Storage', t => cost(e, t.bill.storage_cents), 'num.wide'], ['Requests', t => cost(e, t.bill.request_cents), 'num.wide'],
  ['Zones', t => cost(e, t.bill.zone_cents), 'num.wide'], ['Cost', t => h('b', cost(e, t.bill.cents)), 'num'],
], t => to('topic', { name: t.topic_name }));

/** Shown only while a topic has many record batches. @param {Estimate} e */
export function batchesSection(e) {
  const topics = e.most_batches;
  return !!topics?.length && section('Topics with the most record batches', 'Each batch causes cross-zone metadata', h('div.remedy',
    table(topics, [
      ['Topic', t => name(t.topic_name)], ['Batches', t => `${about(t.batches_per_second)}/s`, 'num'],
      ['Mean size', t => size(t.batch_bytes), 'num.wide'], ['In 30 days', t => cost(e, t.cents), 'num'],
    ], t => to('topic', { name: t.topic_name })),
    h('p.note.legend', 'Remedy for each of these topics: ', prose(topics[0].remedy))));
}

/** Shown only while there are any. Clients with the same remedy share a table, so each remedy is given once. */
export function crossZoneSection() {
  const e = estimate.value;
  if (!e?.clients.length) return false;
  return section('Clients with cross-zone traffic', `${e.more_clients ? 'Only the busiest clients' : 'Whole cluster'}, last 5 to 10 min`, [...new Set(e.clients.map(c => c.cure))].map(cure => h('div.remedy',
    table(e.clients.filter(c => c.cure === cure), [
      ['Client ID', c => name(c.client_id)], ['Zone', c => (c.zone ? name(c.zone) : h('i', 'unknown'))],
      ['Produces', c => flow(c.produce_bytes_per_second), 'num.wide'], ['Fetches', c => flow(c.fetch_bytes_per_second), 'num.wide'],
      ['In 30 days', c => cost(e, c.cents), 'num'],
    ]),
    h('p.note.legend', 'Remedy for each of these clients: ', prose(cure)))));
}

/** The overview only points to the page that has the remedies. */
export function crossZoneNote() {
  const clients = estimate.value?.clients.length;
  return !!clients && section('Cross-zone traffic', false,
    empty(`${capital(atLeast(count(clients, 'client'), estimate.value?.more_clients))} may cause cross-zone traffic. `, link(to('bucket'), 'See what it costs, and how to avoid it.')));
}
