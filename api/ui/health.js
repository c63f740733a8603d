// @ts-check
// Whether the cluster is healthy, and its nodes. Causes and cures are the node's words.
/** @import {Child} from './dom.js' */
/** @import {Finding, Health, Member, Status, View} from './types.js' */
import { read, stalenessMs } from './api.js';
import { h, set } from './dom.js';
import { Feed } from './feed.js';
import { capital, count, dash, dateAndTime, exact, size, span } from './format.js';
import { empty, facts, from, heading, link, prose, section, tag, to } from './parts.js';
import { seesCluster } from './viewer.js';

/** @type {Map<string, string>} Where the nodes serve their pages, for the time when no leader says it. */
const addresses = new Map();

export const health = new Feed(async () => {
  /** @type {Health} */
  const answer = await read('cluster-health');
  for (const m of answer.status.members) {
    const plain = m.http_addr && `http://${m.http_addr}`, secure = m.https_addr && `https://${m.https_addr}`;
    const address = location.protocol === 'https:' ? secure || plain : plain || secure;
    if (address) addresses.set(m.node_id, address);
  }
  return answer;
}, () => 1000);

export const silent = () => health.error?.status === 0;
/** Whether no leader responds to the node. The state of brokers is then unknown. */
export const leaderless = () => health.value?.status.complete === false;
/** Whether the node's state may be missing recent changes. */
export const stale = () => leaderless() || !!health.value && (stalenessMs < 0 || stalenessMs >= 5000);
export const thisNode = () => (health.value ? `node ${health.value.node_id}` : 'this node');

/** @param {string} id @param {string} text */
function pageOf(id, text) {
  const address = addresses.get(id);
  return address ? link(`${address}/ui${location.hash}`, text) : text;
}

/** Links to the same view on the other nodes. @param {string} lead @returns {Child} */
export function otherNodes(lead) {
  const others = health.value?.status.members.map(m => m.node_id)
    .filter(id => id !== health.value?.node_id && addresses.has(id)) ?? [];
  return others.length > 0 && [lead, others.map((id, i) => [i > 0 && ', ', pageOf(id, `node ${id}`)]), '.'];
}

/** How the cluster is, in a few words. */
export function verdict() {
  if (silent()) return { tone: 'silent', words: `No contact with ${thisNode()}` };
  if (!health.value?.verdict) return undefined; // it is not for every user
  const problems = health.value.findings.filter(f => f.severity !== 'healthy');
  const others = problems.length > 1 ? `, and ${count(problems.length - 1, 'more problem')}` : '';
  return { tone: health.value.verdict, words: capital(problems[0]?.title ?? 'healthy') + others };
}

/** @type {Record<string, string>} */
const signs = { healthy: 'M7 12.5l3.5 3.5 6.5-7.5', degraded: 'M12 6.5v7M12 17.4v.1', down: 'M8 8l8 8M16 8l-8 8', silent: 'M7.5 12h9' };

/** @param {Status} s */
function margin(s) {
  if (!s.complete) return `Writes are unavailable through ${thisNode()}. This page shows its local view.`;
  if (s.failures_tolerated > 0) return `The cluster can tolerate ${count(s.failures_tolerated, 'more failure')}.`;
  return s.members.length === 1 ? 'A single node has no fault tolerance.' : 'The cluster can tolerate no further failure.';
}

/** @param {Finding} f @param {boolean} titled @param {boolean} [repeated] whether an earlier finding has the same remedy */
function finding(f, titled, repeated) {
  if (f.severity === 'healthy') return h('p.finding.note', prose(`${capital(f.title)}: ${f.cause}. `), !repeated && prose(f.cure));
  return h('div.finding', titled && h('h2', capital(f.title)), facts([
    ['Cause', prose(f.cause)], ['Remedy', repeated ? 'The same as above.' : prose(f.cure)], ['Problem code', h('code', f.code)],
  ]));
}

function lostContact() {
  const age = health.value && `This data is ${span(Date.now() - health.answeredAt)} old. `;
  return [age, 'The rest of the cluster may be healthy. ', otherNodes('Try ')];
}

export function verdictPanel() {
  const v = verdict(), now = silent() ? undefined : health.value;
  if (!v) return h('section', h('h1.unseen', 'Overview'), from(health, () => false));
  const sign = set(h('svg.sign', set(h('path'), { d: signs[v.tone] })), { viewBox: '0 0 24 24', 'aria-hidden': 'true' });
  return h(`section.verdict.${v.tone}`, sign,
    h('div', h('h1', v.words), h('p', now ? [margin(now.status), !now.status.complete && otherNodes(' See also ')] : lostContact())),
    now?.findings.map((f, i, all) => finding(f, capital(f.title) !== v.words, all.findIndex(other => other.cure === f.cure) < i)));
}

/** Says that the numbers are old, if they are. @param {boolean} home where the verdict reports a node that is unreachable */
export function caveat(home) {
  if (silent()) return !home && h('p.caveat', `${verdict()?.words}. `, lostContact());
  if (!stale()) return false;
  const since = stalenessMs < 0 ? 'since it started' : `since ${dateAndTime(health.answeredAt - stalenessMs)}`;
  return h('p.caveat', h('b', 'Stale data. '), `${capital(thisNode())} has not been in sync with a leader ${since}, so the figures below may be out of date.`,
    leaderless() && !seesCluster() && ' Clients may be unable to write.');
}

/** @param {Member} m @param {Status} s */
function standing(m, s) {
  if (!s.complete) return m.reachable ? tag('degraded', 'no leader') : tag('', 'unknown');
  if (!m.reachable) return tag('down', m.last_contact_ms < 0 ? 'unreachable' : `unreachable for ${span(m.last_contact_ms)}`);
  return m.problem ? tag('degraded', 'has a problem') : tag('healthy', silent() ? 'was up' : 'up');
}

/** @param {Member} m @param {Status} s @returns {[string, Child][]} */
function vitals(m, s) {
  const end = s.members.find(other => other.leader)?.last_index ?? 0, known = s.complete && m.reachable;
  return [
    ['Role', s.complete && m.leader ? h('b', 'leader') : m.role || dash],
    ['Lag', known ? count(Math.max(0, end - m.last_index), 'entry', 'entries') : dash],
    ['Disk free', known ? size(m.disk_free_bytes) : dash],
  ];
}

export function nodesSection() {
  const s = health.value?.status;
  const answer = s?.complete ? `${s.members.filter(m => m.reachable).length} of ${s.members.length} up` : 'Full status requires a leader';
  return section('Nodes', s && !silent() && answer, from(health, ({ node_id, status }) => h('div.cards', status.members.map(m => set(
    h('a.card.node',
      h('div.head', h('h3', m.node_id, m.node_id === node_id && h('small', ' serves this page')), standing(m, status)),
      status.complete ? facts(vitals(m, status)) : h('p.note', m.reachable ? `Last log index ${exact(m.last_index)}` : m.raft_addr)),
    { href: to('node', { id: m.node_id }) })))));
}

/** @param {Member} m @param {Health} health */
function nodeDetails(m, { status: s, findings }) {
  /** @param {number} n */
  const said = n => (m.last_contact_ms < 0 ? dash : exact(n));
  return [
    findings.filter(f => f.node_id === m.node_id).map(f => h('section.card', finding(f, true))),
    h('section.card.figures', facts([['State', standing(m, s)], ...vitals(m, s)])),
    section('Last reported status', false, h('div.card.pairs', facts([
      ['Last log index', said(m.last_index)], ['Commit index', said(m.commit_index)], ['Applied index', said(m.applied_index)],
      ['Clock offset from leader', s.complete && m.reachable ? `${m.clock_offset_ms} ms` : dash],
      ['Highest feature level', said(m.feature_level)], ['Raft address', m.raft_addr || dash],
      ['Web UI', pageOf(m.node_id, addresses.get(m.node_id) ?? dash)], ['Instance', m.instance || dash],
    ]))),
  ];
}

/** @param {URLSearchParams} query @returns {View} */
export function nodeView(query) {
  const id = query.get('id') ?? '';
  const draw = () => [heading(`Node ${id}`), from(health, value => {
    const m = value.status.members.find(member => member.node_id === id);
    return m ? nodeDetails(m, value) : empty('Node not found.');
  })];
  return { title: `Node ${id}`, feeds: [], draw };
}
