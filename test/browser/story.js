// An operator's day with the page. main.go runs it.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cue, page, picture, sees, tell } from './tools.js';

const nodes = await cue('start');
const oddName = '<b>export</b> & "ü"?#1';
const password = `Schlüssel: ${crypto.randomUUID()}`, shopPassword = crypto.randomUUID();
let here = nodes[0], dead;

const go = tab => page.locator('nav').getByText(tab).click();
const card = node => `.node[href$="${node.id}"]`;

async function leader() {
  const href = await page.locator('.node:has(b:text-is("leader"))').getAttribute('href');
  return nodes.find(n => href.endsWith(n.id));
}

/** Runs a command as the owner of a node's directory. */
const cpnode = (command, input) => execFileSync(here.binary, [...command.split(' '), '--data-dir', here.dir], { input });

async function logIn(user, secret = password) {
  await page.getByLabel('User').fill(user);
  await page.getByLabel('Password').fill(secret);
  await page.keyboard.press('Enter');
}

async function logOut() {
  await page.getByText('Log out').click();
  await sees('h1', 'Log in');
}

async function visit(node) {
  here = node;
  await page.goto(node.url);
  await logIn('ada');
}

/** Says how long the page takes from a reload until it shows the verdict and the topics. */
async function timeOpening(what) {
  const times = [];
  for (let i = 0; i < 7; i++) {
    await page.reload({ waitUntil: 'commit' });
    const shown = () => document.querySelector('.verdict') && document.querySelector('.share') && performance.now();
    times.push(await (await page.waitForFunction(shown)).jsonValue());
  }
  console.error(`           opens in ${times.sort((a, b) => a - b)[3].toFixed(0)} ms with ${what}`);
}

await tell({
  async 'an empty cluster is healthy'() {
    await page.goto(here.url);
    assert.equal(page.url(), `${here.url}/ui`);
    await sees('.verdict', /Healthy.*can tolerate 1 more failure/);
    await sees('.empty', 'No topics yet');
    await sees('.tile', 'No recent writes');
    await picture('empty');
  },

  async 'once access is on, the page asks for a user, who needs a right'() {
    cpnode('user add shop --admin', shopPassword);
    cpnode('user add ada', password);
    cpnode('access on --yes');
    await logIn('ada', 'not her password');
    await sees('[role=alert]', 'invalid or expired credentials');
    await picture('login');
    await logIn('ada');
    await sees('.empty', /Access denied.*ada lacks the permission describe/i);
    await picture('not-allowed');
    const token = await page.evaluate(() => sessionStorage.getItem('cpnode.token'));
    const session = async () => (await fetch(`${here.url}/session`, { headers: { Authorization: `Bearer ${token}` } })).status;
    assert.equal(await session(), 200);
    await logOut();
    assert.equal(await session(), 401);
    cpnode('acl add ada --allow describe --cluster');
    await logIn('ada');
    await sees('.verdict', 'Healthy');
  },

  async 'clients write and read'() {
    await cue('work', shopPassword);
    await cue('abandon', 'nightly-export');
    await sees('.tile', /Bytes inwhole cluster[\d.]+ KiB\/s[1-9][\d,]* records/);
    await sees('.tile', /Bytes outnode n\d only[\d.]+ KiB\/s/);
    await sees('.tile', /Produce latencynode n\d only[\d.]+ ms/);
    await sees('tbody tr:first-child', 'clicks');
    await sees('tr', /shipping.*(keeping up|up to date)2 members/);
    await sees('tr', /nightly-export.*growingno members/);
    await sees('tr', /billing.*growing1 member/);
  },

  async 'the keyboard finds the lagging group, its partitions and its topic'() {
    await go('Groups');
    await sees('tr', 'shipping');
    await page.keyboard.press('Tab');
    await page.keyboard.type('bill');
    await sees('.head', '1 of 4 groups');
    await page.keyboard.press('Tab');
    for (let i = 0; i < 2; i++) await page.waitForResponse(/get-overview/); // the focus outlasts new numbers
    await page.keyboard.press('Enter');
    await sees('h1', 'billing');
    await sees('.head', 'Highest lag: orders');
    await picture('group');
    await page.locator('td.num').first().click();
    await sees('h1', 'orders');
    await sees('tr', 'shipping');
    await picture('topic');
  },

  async 'a compacted topic says how far it is'() {
    await go('Topics');
    await page.getByText('stock-levels').click();
    await sees('.figures', /Last compacted.*\d+ s agoDirty[\d.]+ (Ki)?B/);
    await picture('compacted');
  },

  async 'numbers lead to what lies behind them'() {
    await cue('open', 'refunds-1');
    for (const [name, tile, selector, text] of [
      ['waiting', 'To be purged', 'tr', /old-carts.*due in 24 h/],
      ['transaction', 'Open transactions', 'tr', /refunds-1.*times out in/],
      ['node', 'serves this page', '.pairs', new URL(here.url).host],
      ['traffic', 'Produce latency', 'tr', /Writing to the raft log.* ms/],
    ]) {
      await go('Overview');
      await page.locator('a.card', { hasText: tile }).click();
      await sees(selector, text);
      await picture(name);
    }
    await go('Overview');
    await sees('tr', 'billing');
    await picture('busy');
  },

  async 'a name is text, whatever it looks like'() {
    await cue('abandon', oddName);
    await page.getByText(oddName).click();
    await sees('.head', 'Highest lag: payments');
    assert.equal(await page.locator('h1').textContent(), oddName);
    await go('Overview');
  },

  async 'a producer that is held back is named'() {
    await cue('hold-back', 'nightly-import');
    await sees('tr', /nightly-importimports.*B\/s/);
    await picture('held-back');
  },

  async 'the leader dies, and another takes over'() {
    dead = await leader();
    if (dead === here) await visit(nodes.find(n => n !== dead));
    await sees('.verdict', 'Healthy');
    await cue('kill', dead.id);
    await sees('.verdict', new RegExp(`Node ${dead.id} is unreachable.*no further failure.*cpnode cluster remove ${dead.id}`));
    await sees(card(dead), /unreachable/);
    assert.notEqual(await leader(), dead);
    await picture('node-dead');
  },

  async 'the page opens and logs in without a leader'() {
    await cue('kill', nodes.find(n => n !== dead && n !== here).id);
    await sees('.verdict', /No leader.*a quorum of the voters.*start the nodes that are down/);
    await sees('.tile', 'Bytes inwhole cluster0 B/s');
    await picture('no-leader');
    await logOut();
    await logIn('ada');
    await sees('.verdict', 'No leader');
    await sees('tr', 'billing');
    await go('Topics');
    await sees('.caveat', 'Its data may be stale');
    await go('Overview');
  },

  async 'the nodes come back, and the page’s own dies'() {
    await cue('start');
    await sees('.verdict', 'Healthy');
    await cue('kill', here.id);
    await sees('.verdict', new RegExp(`No contact with node ${here.id}.*Try node`));
    await picture('no-contact');
    await cue('start');
    await sees('[role=alert]', 'Your session has expired');
    await logIn('ada');
    await sees('.verdict', 'Healthy');
  },

  async 'it opens with 100,000 partitions'() {
    await timeOpening('24 partitions');
    await cue('grow');
    await sees('.head', '100,024 partitions');
    await timeOpening('100,024 partitions');
    await page.goto(`${here.url}/ui#topic?name=tenant-042`);
    await page.getByText('Next partitions').click();
    await sees('td', /^199$/);
  },
});
