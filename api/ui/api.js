// @ts-check
// The API of the node that served the page, and the session with it.

const tokenKey = 'cpnode.token';
/** Longer than a node waits for its state before it says why it cannot answer. */
const patienceMs = 7000;
/** Longer than a node works on an action. */
const actionPatienceMs = 40_000;
const json = { 'Content-Type': 'application/json' };

/** Why there is no answer. */
export class Refusal extends Error {
  /** @param {number} status 0 if the node did not answer @param {string} message */
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

/** The login that a proxy holds for this browser has ended, or the node rejects its token. No password helps then. */
export class ProxyRefusal extends Refusal {
  /** @param {string} message */
  constructor(message) {
    super(401, message);
  }
}

/** @param {Response} answer */
function proxyRefusalOf(answer) {
  const fromNode = answer.headers.has('X-Cpnode-Node');
  // The node redirects none of the page's requests, so a redirect leads to a login.
  if (answer.type === 'opaqueredirect' || answer.status === 401 && !fromNode) {
    return new ProxyRefusal('Your session has expired.');
  }
  if (answer.status === 401 && answer.headers.get('WWW-Authenticate')?.includes('invalid_token')) {
    return new ProxyRefusal('The node rejects the token that your proxy sends. It may have expired; the node’s log has the reason.');
  }
  return undefined;
}

/**
 * @param {string} method @param {string} path @param {Record<string, string>} [headers] @param {string} [body]
 * @param {number} [patience] in ms
 * @returns {Promise<{text: string, headers: Headers}>}
 */
export async function request(method, path, headers, body, patience = patienceMs) {
  const token = sessionStorage.getItem(tokenKey);
  let answer, text;
  try {
    answer = await fetch(path, {
      method, body, cache: 'no-store', redirect: 'manual', signal: AbortSignal.timeout(patience),
      // Without X-Cpnode-Page, the node's 401 would open the browser's own dialog. Without JSON in Accept, a proxy would send its
      // login page instead of a 401.
      headers: { 'X-Cpnode-Page': '1', Accept: 'application/json, */*', ...(token && { Authorization: `Bearer ${token}` }), ...headers },
    });
    text = await answer.text();
  } catch {
    throw new Refusal(0, 'The node is unreachable.');
  }
  // A refusal of the session before must not end the one that has begun meanwhile.
  const renewed = hasToken() && sessionStorage.getItem(tokenKey) !== token;
  if (answer.status === 401 && renewed) return request(method, path, headers, body, patience);
  if (!answer.ok) throw proxyRefusalOf(answer) ?? refusalOf(answer.status, text);
  return { text, headers: answer.headers };
}

/** @param {number} status @param {string} text */
function refusalOf(status, text) {
  try {
    return new Refusal(status, JSON.parse(text).error.message);
  } catch { // a proxy's answer
    return new Refusal(status >= 500 ? 0 : status, `The request failed with HTTP ${status}.`);
  }
}

/** How far the node's state was behind the leader's at the last health check; -1: it has not heard from one. */
export let stalenessMs = 0;

/** The node responds to these with only what the user may see. The others need describe on the cluster. */
const filtered = ['cluster-health', 'get-overview', 'get-group-lag', 'get-cost', 'migration-status', 'list-topics', 'describe-topic', 'describe-table', 'list-tables'];

/**
 * Reads from the node itself, which needs no leader for that.
 * @param {string} verb @param {object} [body] @returns {Promise<any>}
 */
export async function read(verb, body = {}) {
  const path = filtered.includes(verb) ? `ui/api/${verb}` : `v1/${verb}?consistency=stale`;
  const { text, headers } = await request('POST', path, json, JSON.stringify(body));
  if (verb === 'cluster-health') stalenessMs = Number(headers.get('X-Cpnode-Staleness-Ms') ?? -1);
  return JSON.parse(text);
}

/**
 * Calls a route that only this page uses.
 * @param {'viewer' | 'records' | 'group' | 'cluster' | 'client-problems' | 'history' | 'configs' | 'subjects' | 'subject' | 'table-rows'} route @param {object} [body] @returns {Promise<any>}
 */
export const ask = async (route, body = {}) => JSON.parse((await request('POST', `ui/api/${route}`, json, JSON.stringify(body))).text);

/** Previews or makes a change. @param {string} name @param {object} [body] @returns {Promise<any>} */
export const act = async (name, body = {}) => JSON.parse(
  (await request('POST', `ui/api/actions/${name}`, json, JSON.stringify(body), actionPatienceMs)).text);

/**
 * @param {object} search @returns {Promise<import('./types.js').Export>}
 */
export const exportRecords = async search => JSON.parse(
  (await request('POST', 'ui/api/export', json, JSON.stringify(search), actionPatienceMs)).text);

export const hasToken = () => sessionStorage.getItem(tokenKey) !== null;
export const forgetToken = () => sessionStorage.removeItem(tokenKey);

/** @param {string} name @param {string} password */
export async function logIn(name, password) {
  const bytes = new TextEncoder().encode(`${name}:${password}`);
  const basic = btoa(Array.from(bytes, b => String.fromCharCode(b)).join(''));
  const { text } = await request('POST', 'session', { Authorization: `Basic ${basic}` });
  sessionStorage.setItem(tokenKey, JSON.parse(text).token);
}

/** The token is forgotten also if the node cannot be told. */
export const logOut = () => request('DELETE', 'session').then(forgetToken, forgetToken);
