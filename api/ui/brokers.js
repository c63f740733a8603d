// @ts-check
// Kafka brokers: those of nodes, and those without disks.
/** @import {Broker, Cluster, Counts, View} from './types.js' */
import { configFeed, configTable } from './configs.js';
import { h } from './dom.js';
import { atLeast, count, dash, exact, flow } from './format.js';
import { leaderless, nodesSection, thisNode } from './health.js';
import { empty, facts, from, heading, link, name, prose, section, tag, tile, to } from './parts.js';
import { searchable } from './sorting.js';
import { heldBackSection } from './traffic.js';
import { cluster, isPartial, rate, total } from './usage.js';

const noBrokers = 'No brokers. Start a node with `--kafka.listen.addr`, or run `cpnode broker`.';

/** Only a leader fences brokers, so without a leader a dead broker seems to be in service. @param {Broker} b */
const isUnknown = b => leaderless() || !b.fenced && !b.usage && b.name !== '';
/** @param {Cluster} c */
const serving = c => c.brokers.filter(b => !b.fenced && !isUnknown(b));
/** @param {Cluster} c */
const zones = c => new Set(c.brokers.filter(b => !b.fenced).map(b => b.zone).filter(Boolean)).size;

/** @param {Broker} b */
function state(b) {
  if (isUnknown(b)) return tag('', 'unknown');
  if (b.fenced) return tag('down', 'fenced');
  return b.usage?.store_problem ? tag('degraded', 'store failing') : tag('healthy', 'serving');
}

/** @param {Broker} b */
function kind(b) {
  if (b.diskless) return ['stateless: ', name(b.name)];
  return b.name ? `node ${b.name}` : 'external';
}

/** @param {Broker} b */
const addresses = b => b.listeners?.map(l => h('div.address', name(l.addr), h('small.below', l.name === l.protocol ? l.name : `${l.name} (${l.protocol})`)));

/** @param {string} title @param {(c: Counts) => number} of @returns {import('./sorting.js').Column<Broker>} */
function bytes(title, of) {
  const perSecond = (/** @type {Broker} */ b) => (b.usage ? rate(b.usage.recent, of) : -1);
  return [title, b => flow(perSecond(b)), 'num', perSecond];
}

/** @param {Cluster} c */
const brokerTable = c => searchable('brokers', 'Find a broker or zone', c.brokers, b => [String(b.id), b.name, b.zone], [
  ['Broker', b => [h('b', String(b.id)), h('small.below', kind(b)), h('small.narrow', addresses(b), b.zone && name(b.zone)), h('div.narrow', state(b))], 'short', b => b.id],
  ['State', state, 'wide'], ['Advertised addresses', addresses, 'wide'], ['Zone', b => (b.zone ? name(b.zone) : dash), 'wide', b => b.zone],
  ['Connections', b => exact(b.usage?.connections ?? -1), 'num.wide', b => b.usage?.connections ?? -1],
  bytes('Bytes in', n => n.produced_bytes), bytes('Bytes out', n => n.fetched_bytes),
], { initial: { key: 'Broker', descending: false } });

/** @param {Cluster} c */
function summary(c) {
  const partial = isPartial(c.brokers), unknown = c.brokers.filter(isUnknown).length;
  return h('section.card.figures', facts([
    ['Serving', leaderless() ? 'unknown' : atLeast(`${serving(c).length} of ${c.brokers.length}`, unknown > 0)],
    ['Zones', zones(c) ? exact(zones(c)) : 'not set'],
    ['Connections', atLeast(exact(total(c.brokers, u => u.connections)), partial)],
    ['Bytes in', atLeast(flow(total(c.brokers, u => rate(u.recent, n => n.produced_bytes))), partial)],
    ['Bytes out', atLeast(flow(total(c.brokers, u => rate(u.recent, n => n.fetched_bytes))), partial)],
  ]));
}

/** @param {Cluster} c */
export function brokersTile(c) {
  if (leaderless()) return tile('brokers', 'Brokers', false, 'Unknown', `${count(c.brokers.length, 'broker')}; their state requires a leader`);
  const fenced = c.brokers.filter(b => b.fenced).length, unknown = c.brokers.filter(isUnknown).length, diskless = c.brokers.filter(b => b.diskless).length;
  const connections = atLeast(count(total(c.brokers, u => u.connections), 'connection'), isPartial(c.brokers));
  const words = [zones(c) > 0 && count(zones(c), 'zone'), diskless > 0 && `${diskless} stateless`, connections];
  return tile('brokers', 'Brokers', [fenced > 0 && tag('degraded', `${fenced} fenced`), unknown > 0 && tag('', `${unknown} unknown`)],
    `${serving(c).length} serving`, words.filter(Boolean).join(', '));
}

/** @returns {View} */
export function brokersView() {
  const configs = configFeed({});
  const draw = () => [
    heading('Brokers', ['Every broker serves every partition. ', link(to('traffic'), 'See the request latencies of this node'), '.']),
    h('div', from(cluster, c => (c.brokers.length === 0 ? h('section', empty(prose(noBrokers)))
      : [summary(c), section('Kafka brokers', 'Rates cover the last 10 s', brokerTable(c))]))),
    h('div', heldBackSection()), nodesSection(),
    !!configs.value?.length && section('Configuration', `The broker of ${thisNode()}, with Kafka’s config names`, configTable(configs.value)),
  ];
  return { title: 'Brokers', feeds: [cluster, configs], draw };
}
