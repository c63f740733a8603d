// @ts-check
// What 30 days cost if the present rates last. docs/scaling.md has the same model.
/** @import {Cluster, Overview, Topic} from './types.js' */
/** @import {Process} from './usage.js' */
import { h, set } from './dom.js';
import { about, flow, money, size } from './format.js';
import { health } from './health.js';
import { button, empty, labelled, name, share, table, to } from './parts.js';
import { processes, rate, total } from './usage.js';

const monthSeconds = 30 * 86_400, gigabyte = 1e9, pricesKey = 'cpnode.prices';

/** The list prices of S3 Standard and EC2 in us-east-1. */
const listPrices = { storage: 0.023, put: 0.005, get: 0.0004, zones: 0.02 };
const labels = { storage: 'Storage, $ per GB-month', put: 'PUT and LIST, $ per 1,000', get: 'GET, $ per 1,000', zones: 'Between zones, $ per GB' };
const priceNames = /** @type {(keyof typeof listPrices)[]} */ (Object.keys(listPrices));

/** @param {keyof typeof listPrices} what */
function price(what) {
  const own = parseFloat(localStorage.getItem(`${pricesKey}.${what}`) ?? '');
  return own >= 0 && own < Infinity ? own : listPrices[what];
}

/** @param {Event} event */
export function changePrices({ type, target }) {
  if (type === 'input' && target instanceof HTMLInputElement) localStorage.setItem(`${pricesKey}.${target.name}`, target.value);
  if (type === 'click' && target instanceof HTMLButtonElement && target.name === 'list-prices') {
    for (const what of priceNames) localStorage.removeItem(`${pricesKey}.${what}`);
    for (const input of target.form?.querySelectorAll('input') ?? []) input.value = String(price(/** @type {keyof typeof listPrices} */ (input.name)));
  }
}

export const priceForm = () => h('form.card.controls.prices',
  priceNames.map(what => labelled(labels[what], set(h('input'), { type: 'number', name: what, min: 0, step: 'any', value: price(what) }))),
  button('list-prices', 'Use list prices'));

/**
 * How often an inline byte crosses a zone: to the leader, and from there to the other nodes. What has no zone is taken to
 * have one of its own.
 * @param {Cluster} c @param {Process} writer
 */
function crossings(c, writer) {
  const nodes = processes(c).slice(0, c.nodes.length), leader = nodes.find(n => n.name === health.value?.status.leader_id) ?? nodes[0];
  return [writer, ...nodes].filter(p => p.name !== leader.name && (!p.zone || p.zone !== leader.zone)).length;
}

/** @param {number} n */
const rough = n => Number(n.toPrecision(2));

/** @param {number} bytes */
const storageCost = bytes => bytes / gigabyte * price('storage');

/** @param {Cluster} c @param {Overview} o */
export function estimate(c, o) {
  const all = processes(c), stored = o.month_bytes ?? 0;
  const puts = monthSeconds * total(all, u => rate(u.long, n => n.put.count + n.list.count));
  const gets = monthSeconds * total(all, u => rate(u.long, n => n.get.count));
  const crossing = monthSeconds * total(all, (u, p) => rate(u.long, n => n.inline_bytes) * crossings(c, p));
  const items = [
    { title: 'Storage', amount: `${size(stored)} on average`, dollars: storageCost(stored) },
    { title: 'PUT and LIST requests', amount: about(rough(puts)), dollars: puts / 1000 * price('put') },
    { title: 'GET requests', amount: about(rough(gets)), dollars: gets / 1000 * price('get') },
    { title: 'Inline records between zones', amount: size(crossing), dollars: crossing / gigabyte * price('zones') },
  ];
  const dollars = items.reduce((sum, item) => sum + item.dollars, 0);
  return { items, dollars, traffic: dollars - items[0].dollars };
}

/** @param {ReturnType<typeof estimate>} e */
export const itemTable = e => table(e.items, [
  ['Item', i => [i.title, h('small.narrow', i.amount)]], ['In 30 days', i => i.amount, 'num.wide'],
  ['Share', i => share(i.dollars, e.dollars), 'wide'], ['Cost', i => h('b', money(i.dollars)), 'num'],
]);

/** Topics share objects, so they share the requests by what they write. @param {ReturnType<typeof estimate>} e @param {Overview} o */
export function topicCosts(e, o) {
  /** @param {Topic} t */
  const costOf = t => {
    const storage = storageCost(t.month_bytes ?? 0), traffic = e.traffic * (t.bytes_per_second ?? 0) / (o.bytes_per_second || 1);
    return { topic: t, storage, traffic, dollars: storage + traffic };
  };
  const rows = o.topics.map(costOf).sort((a, b) => b.dollars - a.dollars).slice(0, 100);
  return rows.length === 0 ? empty('No topics yet.') : table(rows, [
    ['Topic', r => name(r.topic.topic_name)], ['Written', r => flow(r.topic.bytes_per_second ?? 0), 'num.wide'],
    ['Size now', r => size(r.topic.bytes), 'num'], ['30-day average', r => size(r.topic.month_bytes ?? 0), 'num.wide'],
    ['Storage', r => money(r.storage), 'num.wide'], ['Requests and traffic', r => money(r.traffic), 'num.wide'], ['Cost', r => h('b', money(r.dollars)), 'num'],
  ], r => to('topic', { name: r.topic.topic_name }));
}
