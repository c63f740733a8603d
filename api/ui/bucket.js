// @ts-check
// The object store: whether it works, how fast, how much it is used, and what that costs.
/** @import {Cluster, Estimate, Overview, View} from './types.js' */
/** @import {Process} from './usage.js' */
import { batchesSection, changePrices, crossZoneSection, estimate, itemTable, monthlyCost, priceForm, priceWarning, topicCosts } from './cost.js';
import { h } from './dom.js';
import { about, atLeast, capital, count, dash, exact, latency, size, span } from './format.js';
import { health } from './health.js';
import { lostSection } from './lost.js';
import { empty, facts, from, heading, name, prose, section, table, tag, tile } from './parts.js';
import { searchable } from './sorting.js';
import { surveyed, surveyFeed } from './survey.js';
import { cluster, isPartial, meanTime, processes, rate, total } from './usage.js';

const kinds = /** @type {const} */ (['put', 'get', 'list', 'delete']);
/** @type {Record<string, string>} */
const stores = { s3: 'S3', gcs: 'Cloud Storage', azure: 'Azure Blob', directory: 'Directory', memory: 'Memory', embedded: 'Embedded' };
const noStore = 'No node has an object store. Give the nodes one with `--object.store.url`.';

/** @param {Cluster} c */
const users = c => processes(c).filter(p => p.usage && p.usage.store !== 'none');
/** @param {Cluster} c */
const storeName = c => [...new Set(users(c).map(p => stores[p.usage?.store ?? ''] ?? p.usage?.store))].join(', ');
/** @param {Cluster} c */
const measuredMs = c => Math.max(0, ...users(c).map(p => p.usage?.long.ms ?? 0));
/** @param {Cluster} c */
const measured = c => span(measuredMs(c));
/** Until then the requests of a start weigh too much. */
const settledMs = 300_000;

/** @param {Process[]} all */
function state(all) {
  if (all.some(p => p.usage?.store_problem)) return tag('down', 'failing');
  if (all.every(p => !p.usage)) return tag('', 'no report');
  return all.every(p => p.usage?.store === 'none') ? tag('', 'no object store') : tag('healthy', 'healthy');
}

/** A bucket that serves all requests may still have lost objects. @param {Process[]} all */
function bucketState(all) {
  const hasLost = health.value?.status.objects?.lost?.length && !all.some(p => p.usage?.store_problem);
  return hasLost ? tag('degraded', 'objects lost') : state(all);
}

/** @param {Process[]} all @param {readonly typeof kinds[number][]} some */
const perSecond = (all, some) => about(total(all, u => rate(u.long, n => some.reduce((sum, kind) => sum + n[kind].count, 0))));
/** @param {Process[]} all @param {readonly typeof kinds[number][]} some */
const failed = (all, some) => exact(total(all, u => some.reduce((sum, kind) => sum + u.long[kind].failed, 0)));

/** @param {Cluster} c @param {Overview | undefined} o */
export function bucketTiles(c, o) {
  const all = users(c), counted = o && o.surveyed_at >= 0;
  if (all.length === 0) return tile('bucket', 'Bucket', false, 'None', 'No node has an object store');
  const times = kinds.slice(0, 2).filter(kind => meanTime(all, kind) >= 0).map(kind => `${kind.toUpperCase()} ${latency(meanTime(all, kind))}`);
  return [
    tile('bucket', 'Bucket', bucketState(all), counted ? size(o.bytes) : dash, [...times, atLeast(`${perSecond(all, kinds)} requests/s`, isPartial(processes(c)))].join(', ')),
    tile('bucket', 'Monthly cost', measuredMs(c) < settledMs ? `rough: from ${measured(c)}` : 'estimate', monthlyCost(estimate.value),
      costCaption(estimate.value)),
  ];
}

/** @param {Cluster} c @param {Overview} o */
const summary = (c, o) => h('section.card.figures', facts([
  ['Object store', [storeName(c), ' ', bucketState(users(c))]], ['Records stored', size(o.bytes)], ['PUT latency', latency(meanTime(users(c), 'put'))],
  ['GET latency', latency(meanTime(users(c), 'get'))],
  [estimate.value?.price_warning ? 'Monthly cost at AWS prices' : 'Monthly cost', monthlyCost(estimate.value)],
]));

/** @param {Cluster} c */
const problems = c => h('div', processes(c).map(p => p.usage?.store_problem && h('p.caveat', h('b', name(p.name)), ': ', prose(capital(p.usage.store_problem)))));

/** @param {Cluster} c */
const requests = c => section('Requests', `${isPartial(processes(c)) ? 'Only the nodes and brokers that report' : 'Whole cluster'}, last ${measured(c)}`, table([...kinds], [
  ['Request', kind => kind.toUpperCase()], ['Per second', kind => perSecond(users(c), [kind]), 'num'],
  ['Average', kind => latency(meanTime(users(c), kind)), 'num'], ['Failed', kind => failed(users(c), [kind]), 'num'],
]));

/** @param {Cluster} c */
const byProcess = c => section('By node and broker', false, searchable('processes', 'Find a node or broker', processes(c), p => [p.name], [
  ['Name', p => name(p.name)], ['State', p => state([p])], ['Requests/s', p => (p.usage ? perSecond([p], kinds) : dash), 'num'],
  ['PUT latency', p => latency(meanTime([p], 'put')), 'num.wide'], ['GET latency', p => latency(meanTime([p], 'get')), 'num.wide'],
  ['Failed', p => (p.usage ? failed([p], kinds) : dash), 'num.wide'],
]));

/** @param {Estimate | undefined} e */
function costCaption(e) {
  if (e?.price_warning) return 'At AWS prices, not those of your provider';
  return e?.priced === false ? 'A directory has no price' : 'Storage, requests and cross-zone traffic';
}

/** @param {Estimate} e */
function billNote(e) {
  if (!e.priced) return 'A directory has no price; set one below';
  return `${e.silent > 0 ? capital(monthlyCost(e)) : `About ${monthlyCost(e)}`}, without machines`;
}

/** @param {Estimate} e */
const leftOut = e => e.silent > 0 && ` It omits ${count(e.silent, 'process', 'processes')} without a report.`;

/** @param {Estimate} e */
const costs = e => h('div',
  section('Cost of the next 30 days', billNote(e),
    priceWarning(e),
    h('p.note.lead', `If traffic continues as in the last ${span(e.measured_ms)}, and topics grow at their current rate up to their retention.`,
      leftOut(e)), itemTable(e)),
  section('Prices', 'Preset to AWS list prices; changes stay in this browser', priceForm()),
  section('Cost by topic', 'The most expensive first',
    h('p.note.lead', 'Topics share objects, so requests are divided by the bytes written.'), topicCosts(e)),
  batchesSection(e),
  crossZoneSection());

/** The bill of a user who sees only some topics. @returns {View} */
export function costsView() {
  /** @param {Estimate} e */
  const body = e => [
    section('Cost of the next 30 days', billNote(e),
      priceWarning(e),
      h('p.note.lead', 'If your topics grow at their current rate up to their retention. Topics share objects, so requests are divided by the bytes written.',
        leftOut(e)),
      topicCosts(e)),
    batchesSection(e),
    section('Prices', 'Preset to AWS list prices; changes stay in this browser', priceForm()),
  ];
  const draw = () => [heading('Costs', 'The cost of the topics that you may describe.'), from(estimate, e => (e.ready ? body(e) : empty('Counting…')))];
  return { title: 'Costs', feeds: [estimate], draw, handle: changePrices };
}

/** @returns {View} */
export function bucketView() {
  const survey = surveyFeed({ limit: 1 });
  const draw = () => [heading('Bucket', 'The object store that holds the records.'), from(cluster, c => (users(c).length === 0 ? empty(prose(noStore))
    : surveyed(survey, o => [problems(c), summary(c, o), h('div', lostSection()), from(estimate, costs), requests(c), byProcess(c)])))];
  return { title: 'Bucket', feeds: [cluster, survey, estimate], draw, handle: changePrices };
}
