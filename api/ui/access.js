// @ts-check
// Users, ACLs and quotas. ACLs can also be created and deleted.
/** @import {Child} from './dom.js' */
/** @import {Column} from './sorting.js' */
/** @import {ACL, Quota, User, View} from './types.js' */
import { createACLs, deleteACL } from './acls.js';
import { actionButton } from './action.js';
import { read } from './api.js';
import { h } from './dom.js';
import { Feed } from './feed.js';
import { dash, dateAndTime, flow } from './format.js';
import { found, matcher } from './paging.js';
import { empty, from, heading, name, prose, search, section, tag } from './parts.js';
import { sortable } from './sorting.js';
import { may } from './viewer.js';

/** Each response has the whole list. */
const pauseMs = () => 10_000;
/** @type {Feed<{on: boolean}>} */
const status = new Feed(() => read('access-status'), pauseMs);
/** @type {Feed<User[]>} */
const users = new Feed(async () => (await read('list-users')).users, pauseMs);
/** @type {Feed<ACL[]>} */
const acls = new Feed(async () => (await read('describe-acls')).acls, pauseMs);
/** @type {Feed<Quota[]>} */
const quotas = new Feed(async () => (await read('list-quotas')).quotas, pauseMs);

/** They outlast the view, which is made anew for each letter of a search. */
export const accessFeeds = [status, users, acls, quotas];

/** @param {User['tokens'][number]} t */
function token(t) {
  const expiry = `${t.expires_at > Date.now() ? 'expires' : 'expired'} ${dateAndTime(t.expires_at)}`;
  return h('div', name(t.token_id), h('small.below', expiry));
}

/** @type {Column<User>[]} */
const userColumns = [
  ['User', u => name(u.name), '', u => u.name], ['Role', u => (u.role === 'admin' ? h('b', u.role) : u.role), '', u => u.role],
  ['Mechanisms', u => u.credentials.map(c => c.mechanism).join(', ') || dash, 'wide.wraps'],
  ['Tokens', u => (u.tokens.length > 0 ? u.tokens.map(token) : dash), 'wraps', u => u.tokens.length],
];

/** @param {string} word such as TRANSACTIONAL_ID */
const plain = word => word.toLowerCase().replaceAll('_', ' ');

/** A prefix is written as in `cpnode acl add`. @param {ACL} a */
const resourceName = a => (a.pattern_type === 'PREFIXED' ? `${a.resource_name}*` : a.resource_name);

/** @param {ACL} a */
const resource = a => [name(resourceName(a)), h('small.below', plain(a.resource_type), a.pattern_type === 'PREFIXED' && ', by prefix')];

/** @type {Column<ACL>[]} */
const aclColumns = [
  ['Principal', a => [name(a.principal), a.host !== '*' && h('small.narrow', `from ${a.host}`)], '', a => a.principal],
  ['Permission', a => [tag(a.permission === 'DENY' ? 'down' : 'healthy', plain(a.permission)), ' ', plain(a.operation)], 'wraps', a => `${a.permission} ${a.operation}`],
  ['Resource', resource, 'wraps', a => `${a.resource_type} ${a.resource_name}`], ['Host', a => (a.host === '*' ? 'any' : a.host), 'wide', a => a.host],
];

/** @type {Column<ACL>} */
const deletionColumn = ['Action', a => actionButton('delete', 'Delete', JSON.stringify(a))];

/** @param {string} text @param {boolean} isDefault */
const entity = (text, isDefault) => (text ? name(text) : h('i', isDefault ? 'default' : 'any'));
/** @param {number} rate */
const limit = rate => (rate > 0 ? flow(rate) : dash);

/** @type {Column<Quota>[]} */
const quotaColumns = [
  ['User', q => entity(q.entity.user, q.entity.default_user), '', q => q.entity.user],
  ['Client ID', q => entity(q.entity.client_id, q.entity.default_client_id), 'wraps', q => q.entity.client_id],
  ['Produce', q => limit(q.producer_byte_rate), 'num', q => q.producer_byte_rate],
  ['Fetch', q => limit(q.consumer_byte_rate), 'num', q => q.consumer_byte_rate],
  ['Mutations', q => (q.controller_mutation_rate ? `${q.controller_mutation_rate}/s` : dash), 'num.wide',
    q => Number(q.controller_mutation_rate ?? 0)],
];

/** @param {URLSearchParams} query @returns {View} */
export function accessView(query) {
  const match = query.get('match') ?? '', matches = matcher(match);
  /** @template T @param {string} title @param {string} noun @param {Feed<T[]>} feed @param {Column<T>[]} columns @param {(row: T) => string[]} names */
  function list(title, noun, feed, columns, names) {
    const rows = feed.value?.filter(row => names(row).some(matches)) ?? [];
    return section(title, feed.value && found(rows.length, feed.value.length, noun),
      from(feed, () => (rows.length > 0 ? sortable(title, rows, columns) : empty(`No ${match && 'matching '}${noun}s.`))));
  }
  /** @returns {Child} */
  const lists = () => [
    search('Find a user, resource or client ID', match),
    h('div', status.value?.on === false && h('p.caveat', prose('Access control is off: clients without a user may do everything. `cpnode access on` enables it.'))),
    list('Users', 'user', users, userColumns, u => [u.name]),
    list('ACLs', 'ACL', acls, may('change-acls') ? [...aclColumns, deletionColumn] : aclColumns, a => [a.principal, a.principal.replace(/^\w+:/, ''), a.resource_name, resourceName(a)]),
    list('Quotas', 'quota', quotas, quotaColumns, q => [q.entity.user, q.entity.client_id]),
  ];
  const draw = () => [
    heading('Access', 'Deny takes precedence over allow. Quotas apply per broker.', may('change-acls') && actionButton('create', 'Create ACLs')),
    users.error?.status === 403 ? from(users, () => false) : lists(), // all need the same permission
  ];
  const forms = { create: createACLs, delete: (/** @type {string} */ acl) => deleteACL(JSON.parse(acl)) };
  return { title: 'Access', feeds: accessFeeds, draw, forms, handle: () => {} }; // having a handler, it is drawn after each letter
}
