// Each figure of the UI is right, or shows what is missing. main.go runs this with the cluster of figures.go, and a follower serves the page.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { confirm, dialog, go, press, sortBy, tab } from './controls.js';
import { cue, page, picture, sees, tell } from './tools.js';

const nodes = await cue('start');
const password = crypto.randomUUID(), passwordFile = `${nodes[0].dir}.password`;
const workers = Array.from({ length: 9 }, (_, i) => `workers-${i}`);
const utcTime = /\d\d:\d\d:\d\d(\.\d+)?Z/;
let here = nodes[0], token;

/** Runs a command as the owner of a node's directory. */
const cpnode = (command, input) => execFileSync(here.binary, [...command.split(' '), '--data-dir', here.dir], { input, stdio: 'pipe' }).toString();

/** Runs a command as the administrator shop. */
const asShop = (command, input) => execFileSync(here.binary,
  [...command.split(' '), '--endpoints', here.url, '--user', 'shop', '--password-file', passwordFile], { input, stdio: 'pipe' }).toString();

async function post(path, body, type = 'application/json') {
  const response = await fetch(`${here.url}/${path}`, { method: 'POST', headers: { Authorization: `Bearer ${token}`, 'Content-Type': type }, body: JSON.stringify(body) });
  assert(response.ok, `${path}: ${await response.clone().text()}`);
  return response.json();
}

async function metricsOf(node) {
  return (await fetch(`${node.url}/metrics`, { headers: { Authorization: `Bearer ${token}` } })).text();
}

async function eventually(what, holds) {
  for (let tries = 0; !await holds(); tries++) {
    assert(tries < 120, what);
    await page.waitForTimeout(500);
  }
}

const open = hash => page.goto(`${here.url}/ui#${hash}`);
const sectionOf = title => page.locator('section', { has: page.getByRole('heading', { name: title, exact: true }) });
const hasRows = (title, n) => eventually(`${title} has ${n} rows`, async () => await sectionOf(title).locator('tbody tr').count() === n);

async function logIn(user) {
  await page.getByLabel('User').fill(user);
  await page.getByLabel('Password').fill(password);
  await page.keyboard.press('Enter');
  await sees('header', user);
}

async function switchTo(user) {
  await press('Log out');
  await sees('h1', 'Log in');
  await logIn(user);
}

/** Visits both pages of a list, and then searches the list. */
async function pageAndSearch(title, total, text, matches) {
  const list = sectionOf(title);
  await list.getByText(`1–100 of ${total}`).waitFor();
  const first = await list.locator('tbody tr > :first-child').allTextContents();
  await list.getByRole('button', { name: 'Next' }).click();
  await hasRows(title, total - 100);
  const second = await list.locator('tbody tr').allTextContents();
  assert(first.length === 100 && new Set(second).size === total - 100, title);
  const own = list.getByRole('searchbox');
  await (await own.count() ? own : page.getByRole('searchbox')).fill(text);
  await hasRows(title, matches);
}

await tell({
  async 'a follower serves the page'() {
    cpnode('user add shop --admin', password);
    cpnode('user add team', password);
    cpnode('acl add team --allow read --topic orders* --group workers*');
    cpnode('access on --yes');
    writeFileSync(passwordFile, password, { mode: 0o600 });
    token = cpnode('token create shop --for 1h').trim();
    await cue('password', password);
    const { leader_id: leader } = JSON.parse(cpnode('cluster status -o json'));
    here = nodes.find(n => n.id !== leader);
    await open('');
    await logIn('shop');
    await sees('.verdict', 'Healthy');
  },

  async 'a partition that is added to the topic of a stopped group counts as lag'() {
    asShop('topic create orders --partitions 1');
    asShop('group reset stopped-share --share --topic orders --to end --yes');
    asShop('group reset stopped-classic --topic orders --to end --yes');
    asShop('topic alter orders --partitions 2 --yes');
    asShop('topic produce orders --partition 1', 'order\n'.repeat(10));
    for (const group of ['stopped-share', 'stopped-classic']) {
      await open(`group?id=${group}`);
      await sees('.figures', /Offset lag10Last/);
      assert.doesNotMatch(await page.locator('.figures').textContent(), /up to date/);
      assert.match(asShop(`group describe ${group}`), /lag 10 records/);
      await eventually('the metric has the lag', async () => (await Promise.all(nodes.map(metricsOf))).join()
        .includes(`cpnode_consumer_group_lag_records{group="${group}",topic="orders"} 10`));
    }
  },

  async 'a reset is no consumption, and a topic in the trash keeps its offsets'() {
    await go('Groups');
    await sees('tr', /^stopped-classic.*100$/); // a lag of 10, and a rate of 0
    asShop('topic produce orders --partition 0', 'order\n'.repeat(5000));
    await sees('tr', /^stopped-classic.*5,0100$/);
    asShop('group reset stopped-classic --topic orders:0 --to end --yes');
    await sees('tr', /^stopped-classic.*no members[^,]*10[^,]*$/);
    assert.equal(await page.locator('tr', { hasText: 'stopped-classic' }).locator('td').last().textContent(), '0');

    await open('topic?name=orders');
    await press('Delete');
    await confirm('Preview');
    await sees('.question', /restored until \d{4}-\d\d-\d\d [\d:]+ GMT\+5:30/);
    await confirm('Delete topic');
    await sees('.done', /GMT\+5:30/);
    await sees('tr', /^orders.*GMT\+5:30/);
    assert.doesNotMatch(await page.locator('main').textContent(), utcTime);
    await go('Groups');
    await sees('tr', /^stopped-share.*topic in the trash/);
    await open('group?id=stopped-classic');
    await sectionOf('Offsets in deleted topics').locator('tr', { hasText: /^orders05,0005,000$/ }).waitFor();
    assert.match(asShop('group describe stopped-classic'), /in the trash[^]*orders +0 +5000/);
    await picture('figures-trashed');
    cpnode('topic undelete orders');
  },

  async 'nine share groups on several brokers count their rejected records'() {
    asShop('topic create jobs --partitions 6');
    asShop('topic create dlq.jobs --config errors.deadletterqueue.group.enable=true');
    for (let partition = 0; partition < 6; partition++) asShop(`topic produce jobs --partition ${partition}`, 'job\n');
    for (const group of workers) {
      asShop(`group reset ${group} --share --topic jobs --to start --yes`);
      asShop(`group alter ${group} --config errors.deadletterqueue.topic.name=dlq.jobs --yes`);
    }
    await cue('reject', ...workers);
    await go('Groups');
    for (const group of workers) await sees('tr', new RegExp(`^${group}.*6 failed`));
    await open('group?id=workers-8');
    await sees('.pairs', /Rejected6At the delivery limit0Dead-lettered6/);
    assert.match(asShop('group describe workers-8'), /: 6 rejected/);
    const serving = (await Promise.all(nodes.map(metricsOf))).filter(text => /^cpnode_kafka_request_duration_seconds_count\{request="ShareFetch"\} [1-9]/m.test(text));
    assert(serving.length > 1, 'several brokers serve the groups');
  },

  async 'an open transaction links to its topics'() {
    asShop('topic create payments');
    await cue('open', 'checkout');
    await open('waiting?kind=transaction');
    await sees('tr', 'checkout');
    await picture('figures-transaction');
    await page.locator('tr', { hasText: 'checkout' }).getByRole('link', { name: 'payments' }).click();
    await sees('h1', 'payments');
  },

  async 'numbers are exact on request, and charts have a time range'() {
    await go('Topics');
    await sees('tr', /^orders[\d.]+ (Ki)?B/);
    const { bytes } = (await post('v1/get-overview', { topic: 'orders' })).topics[0];
    await press('Exact');
    await sees('tr', `orders${bytes.toLocaleString('en')} B`);
    await go('Overview');
    await picture('figures-exact');
    await press('Exact');

    const hour = { end_ms: Date.now(), step_ms: 30_000, series: { size: Array.from({ length: 120 }, (_, i) => 1200 - 10 * i) } };
    await page.route(/api\/history/, route => route.fulfill({ json: hour })); // the node has not run for an hour
    await open('topic?name=orders&tab=charts');
    await sees('.tile', /^Size.*1 h 0 min agopeak 1.2 KiB/);
    await page.getByLabel('Time range').selectOption('Last 5 min');
    await sees('.tile', /^Size.*5 min agopeak 100 B/);
    assert.equal(await page.locator('.chart').last().locator('rect').count(), 10);
    await picture('figures-range');
    await page.unroute(/api\/history/);
  },

  async 'a button enables a table, whose page has the notes on its layout and its columns'() {
    asShop('topic create events --config table.max.lag.ms=1000 --config table.partition.by=day(absent)');
    const byCustomer = Object.fromEntries(Array.from({ length: 2100 }, (_, i) => [`key${String.fromCharCode(...[...String(i)].map(digit => 97 + Number(digit)))}`, i]));
    asShop('topic produce events', `${JSON.stringify({ totals: byCustomer })}\n`);
    await open('topic?name=events');
    await tab('Table');
    await press('Enable table');
    await dialog.getByLabel('Values').selectOption('json');
    await picture('figures-enable-table');
    await confirm('Preview');
    await confirm('Enable table');
    await sees('.pairs', /Namekafka.eventsStateactive.*Rows1Rows/);
    await sees('.caveat', /^Layout: day\(absent\) of table.partition.by is not applied/);
    await sees('.caveat', /^Fields without columns: some keys of "totals".*table rewrite kafka.events/);
    await sees('.rows td', /GMT\+5:30/);
    assert.doesNotMatch(await page.locator('main').textContent(), utcTime);
    await sectionOf('Columns').getByRole('searchbox').fill('_KAFKA.o*');
    await hasRows('Columns', 2);
    await picture('figures-table');
    await go('Topics');
    await page.getByRole('link', { name: 'Tables' }).click();
    await sees('tr', /^kafka.events/);
  },

  async 'price fields reject bad input, and amounts have the units of cpnode cost'() {
    await go('Bucket');
    const storage = page.getByLabel('Storage, $'), records = page.locator('tr', { hasText: /^Records[\d.]+ [kMG]?B on average/ });
    await storage.fill('$1000000');
    await storage.blur();
    await sees('tr', /^Records[\d.]+ [kMG]?B on average.*\$[1-9]/);
    for (const bad of ['-1', '0,02', 'abc', '1e7', '2x']) {
      await storage.clear();
      await storage.pressSequentially(bad);
      await sees('[role=alert]', /^Storage.*enter a number from 0 to 1000000.*still uses \$1000000/);
      assert.equal(await storage.getAttribute('aria-invalid'), 'true');
    }
    await page.waitForResponse(/get-cost/);
    assert.match(await records.textContent(), /\$[1-9]/);
    await picture('figures-prices');
    await press('Use list prices');
    await page.locator('.prices [role=alert] p').waitFor({ state: 'detached' });
  },

  async 'every list is paged, and its search finds what was typed'() {
    await cue('long-lists');
    const numbers = Array.from({ length: 105 }, (_, i) => String(i).padStart(3, '0'));
    await post('v1/create-acls', { acls: numbers.map(n => ({
      resource_type: 'TOPIC', resource_name: `stock-${n}`, pattern_type: 'PREFIXED', principal: 'User:team', host: '*', operation: 'READ', permission: 'ALLOW',
    })) });
    for (const n of numbers) {
      await post('v1/alter-quota', { entity: { client_id: `Client-${n}` }, producer_byte_rate: 1 << 20 });
      await post(`schema-registry/subjects/Subject-${n}/versions`, { schema: '"string"' });
    }
    const total = async (operation, size) => size(await post(`v1/${operation}`, {}));
    const topics = await total('list-topics', r => r.topics.filter(t => t.deleted_at < 0).length);
    await go('Topics');
    await sortBy('Topic');
    await sees('.pager', `of ${topics}`);
    await press('Last');
    await sees('tr', /^wide-orders/);
    await picture('figures-paged');
    await press('First');
    await hasRows('All topics', 100);
    await pageAndSearch('All topics', topics, 'orders-10*', 5);
    await sees('.head', `5 of ${topics} topics`);
    await go('Groups');
    await pageAndSearch('All groups', 116, 'reader-10', 5);
    await open('topic?name=wide-orders&tab=groups');
    await pageAndSearch('Consumer groups', 105, '*-104', 1);
    await tab('Partitions');
    await pageAndSearch('Partitions', 105, '104', 1);
    await open('group?id=Reader-000');
    await pageAndSearch('Lag by partition', 105, 'WIDE-orders-104', 1);
    await open('deleted');
    await pageAndSearch('In the trash', 105, 'Retired-00*', 10);
    await open('waiting');
    await sectionOf('To be purged').getByText('Show all').click();
    await pageAndSearch('To be purged', 105, 'Retired-00*', 10);
    await go('Schemas');
    await pageAndSearch('All subjects', 105, 'subject-10*', 5);
    await go('Bucket');
    await pageAndSearch('Cost by topic', topics, 'orders-10*', 5);
    await go('Access');
    await pageAndSearch('Quotas', 105, 'client-104', 1);
    await page.getByRole('searchbox').fill('');
    await pageAndSearch('ACLs', await total('describe-acls', r => r.acls.length), 'ORDERS*', 1);
    await picture('figures-acls');
  },

  async 'all lost objects are listed'() {
    asShop('topic create archive --config diskless.latency=bucket');
    for (let i = 0; i < 5; i++) asShop('topic produce archive', `record ${i}\n`);
    const keys = await cue('lose-objects');
    await post('v1/report-objects', { object_keys: keys });
    await go('Overview');
    await sectionOf('Lost objects').locator('tr', { hasText: /archive, partition 0, offsets 4 to 4/ }).waitFor();
    await eventually('the table has all objects', async () => await sectionOf('Lost objects').locator('tr', { hasText: 'archive, partition' }).count() === 5);
    await sees('.tile', /^Bucketobjects lost/);
    await picture('figures-lost');
    await cue('restore-bucket');
  },

  async 'the headline names the bucket that is unavailable'() {
    await cue('fail-bucket');
    await go('Overview');
    await sees('.verdict h1', /^The bucket s3:\/\/records\/prod is unavailable/);
    assert.match(cpnode('cluster status'), /^the bucket s3:\/\/records\/prod is unavailable:$/m);
    await picture('figures-outage');
    await cue('restore-bucket');
  },

  async 'without a quorum, every user sees that the data is stale'() {
    for (const node of nodes.filter(n => n !== here)) await cue('kill', node.id);
    await go('Overview');
    await sees('.caveat', /^Stale data.*since \d{4}-.* GMT\+5:30/);
    await sees('.tile', /^BrokersUnknown/);
    await picture('figures-no-quorum');
    await go('Brokers');
    await sees('.figures', 'Servingunknown');
    assert.equal(await sectionOf('Kafka brokers').locator('td.wide .tag', { hasText: 'unknown' }).count(), 3);
    await picture('figures-brokers-unknown');
    await open('group?id=workers-0');
    await sees('.pairs', /Rejected(at least \d|unknown)At the delivery limitunknown/);
    await picture('figures-counts-unknown');
    await switchTo('team');
    for (const title of ['Topics', 'Groups', 'Schemas', 'Costs', 'Overview']) {
      await go(title);
      await sees('h1', title);
      await sees('.caveat', /^Stale data/);
    }
    await picture('figures-team-stale');
  },
});
