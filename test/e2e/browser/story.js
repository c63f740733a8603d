// An operator's day with the page. main.go runs it.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { confirm, dialog, fill, go, press, record, search, sortBy, tab } from './controls.js';
import { everydayChapters } from './everyday.js';
import { sendFromOtherSites } from './foreign.js';
import { visitAsTeams } from './teams.js';
import { cue, desk, page, phone, picture, pictureForReadme, sees, tell, timeRecords } from './tools.js';

const nodes = await cue('start');
const oddName = '<b>export</b> & "ü"?#1';
const password = `Schlüssel: ${crypto.randomUUID()}`, shopPassword = crypto.randomUUID();
let here = nodes[0], dead, longLog;

const shipment = (...more) => ({
  type: 'record', name: 'Shipment', namespace: 'shop', fields: [
    { name: 'order', type: 'long' },
    { name: 'carrier', type: { type: 'enum', name: 'Carrier', symbols: ['UPS', 'DHL'] } },
    { name: 'price', type: { type: 'bytes', logicalType: 'decimal', precision: 8, scale: 2 } },
    { name: 'sent_at', type: { type: 'long', logicalType: 'timestamp-millis' } },
    ...more,
  ],
});
const shipments = Array.from({ length: 8 }, (_, i) => `s-${1040 + i}=${JSON.stringify({
  order: 7310 + 3 * i, carrier: i % 2 ? 'DHL' : 'UPS', price: `${4 + i}.90`, sent_at: `2026-01-31T08:0${i}:00Z`, note: i ? null : '<b>fragile</b>',
})}`);

const card = node => `.node[href$="${node.id}"]`;

async function leader() {
  const href = await page.locator('.node:has(b:text-is("leader"))').getAttribute('href');
  return nodes.find(n => href.endsWith(n.id));
}

/** Runs a command as the owner of a node's directory. */
const cpnode = (command, input, node = here) => execFileSync(node.binary, [...command.split(' '), '--data-dir', node.dir], { input });

/** Runs a command that speaks the Kafka protocol, as the user shop. */
function asShop(command, input) {
  const file = `${here.dir}.password`;
  writeFileSync(file, shopPassword, { mode: 0o600 });
  return execFileSync(here.binary, [...command.split(' '), '--endpoints', here.url, '--user', 'shop', '--password-file', file], { input });
}

/** Calls an operation of the HTTP API, as the user shop. */
async function callAsShop(operation, request) {
  const headers = { Authorization: `Basic ${btoa(`shop:${shopPassword}`)}`, 'Content-Type': 'application/json' };
  const response = await fetch(`${here.url}/v1/${operation}`, { method: 'POST', headers, body: JSON.stringify(request) });
  assert(response.ok, `${operation}: ${await response.clone().text()}`);
  return response.json();
}

/** Waits until a chart has a recorded value that is not zero. */
const charted = title => sees('.tile:has(.chart)', new RegExp(`^${title}.* agopeak.*GMT\\+5:30`));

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

async function timeLongLog(when) {
  for (const [what, query, text] of [['its end', '', '"event":9999999,'], ['its middle', '&start=offset&offset=5000000', '"event":5000049,']]) {
    const time = await timeRecords(`${longLog}/ui#topic?name=events${query}`, text);
    console.error(`           10 million records on the slow bucket, ${when}: ${what} opens in ${time}`);
  }
}

const offsets = async () => (await page.locator('.record .offset').allTextContents()).map(text => Number(text.replaceAll(',', '')));

const open = hash => page.goto(`${here.url}/ui#${hash}`);
const refund = (...more) => JSON.stringify({ type: 'record', name: 'Refund', fields: [{ name: 'order', type: 'long' }, ...more] });

/** Checks that the page does not offer ada an action, and presses its button once she has the permission. */
async function onceAllowed(label, grant) {
  await page.reload();
  await sees('main h1:not(.unseen)', /./);
  assert.equal(await page.getByRole('button', { name: label, exact: true }).count(), 0, `${label} is offered without ${grant}`);
  cpnode(`acl add ada ${grant}`);
  await page.reload();
  await press(label);
}

/** Sends a request of the page with ada's session, whether or not the page offers it, and returns the HTTP status. */
async function actAsAda(route, body) {
  const token = await page.evaluate(() => sessionStorage.getItem('cpnode.token'));
  const headers = { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json', 'X-Cpnode-Page': '1' };
  const post = more => fetch(`${here.url}/ui/api/${route}`, { method: 'POST', headers, body: JSON.stringify({ ...body, ...more }) });
  const response = await post(), { preview } = await response.json();
  return preview ? (await post({ confirmation: preview.confirmation })).status : response.status;
}

await tell({
  async 'a long partition opens'() {
    longLog = await cue('long-log');
    await timeLongLog('as produced');
  },

  async 'a migration shows its topics and groups'() {
    const target = await cue('migration');
    await page.goto(`${target.url}/ui`);
    await go('Migration');
    await sees('.empty', 'No topics are being migrated');
    cpnode('migrate start invoices customers', '', target);
    await sees('tr', /<i>ledger<\/i>at the sourceinvoices/);
    cpnode('migrate switch customers --quiet 0s', '', target);
    await sees('.figures', /Topics switched1 of 2.*Records to copy0/);
    await picture('migration');
    await page.goto(`${target.url}/ui#topic?name=invoices`);
    await press('Produce');
    await fill('Value', 'by way of the source');
    await confirm('Produce record');
    await sees('.done', 'The record was written');
    await press('Delete');
    await confirm('Preview');
    await sees('dialog [role=alert]', /migrat/);
    await confirm('Cancel');
    await go('Access');
    await sees('.caveat', 'Access control is off');
  },

  async 'a read-only node offers no action'() {
    await page.goto(`${await cue('read-only')}/ui#topics`);
    await sees('footer', 'read-only');
    assert.equal(await page.locator('[name=act]').count(), 0);
    await page.goto('about:blank');
    await cue('end-migration');
  },

  async 'an empty cluster is healthy'() {
    await page.goto(here.url);
    assert.equal(page.url(), `${here.url}/ui`);
    await sees('.verdict', /Healthy.*can tolerate 1 more failure/);
    await sees('.empty', 'No topics yet');
    await sees('.tile', 'No recent writes');
    await picture('empty');
  },

  async 'other sites change nothing, although the node asks for no login'() {
    cpnode('topic create kept');
    const { topic_id } = JSON.parse(cpnode('topic describe kept -o json'));
    const inputs = {
      'create-topic': { name: 'foreign', partitions: 1 }, 'alter-topic': { name: 'kept', partitions: 2 }, 'delete-topic': { name: 'kept' },
      'undelete-topic': { id: topic_id }, produce: { topic: 'kept', value: 'foreign' }, 'delete-group': { group_id: 'foreign' },
      'reset-group': { group_id: 'foreign', topic: 'kept', to: 'end' }, 'register-schema': { subject: 'foreign', text: '"string"' },
      'alter-group': { group_id: 'foreign', config: { 'share.delivery.count.limit': '3' } }, resend: { topic: 'kept', partition: 0, offset: 0 },
      'create-acls': { principal: 'foreign', permission: 'ALLOW', resource_type: 'CLUSTER', operations: ['ALL'] },
    };
    await sendFromOtherSites(here.url, [
      ...Object.entries(inputs).map(([action, input]) => [`/ui/api/actions/${action}`, { input }]),
      ['/v1/delete-topics', { topic_ids: [topic_id] }],
    ]);
    assert.deepEqual(JSON.parse(cpnode('topic list -o json')).topics.map(t => t.topic_name), ['kept']);
    assert.deepEqual(JSON.parse(cpnode('topic describe kept -o json')).logs.map(l => l.high_watermark), [0]);
    cpnode('topic delete kept --now --yes');
  },

  async 'once access is on, the page asks for a user, who needs a right'() {
    cpnode('user add shop --admin', shopPassword);
    cpnode('user add ada', password);
    cpnode('access on --yes');
    await logIn('ada', 'not her password');
    await sees('[role=alert]', 'invalid or expired credentials');
    await picture('login');
    await logIn('ada');
    await sees('.empty', 'No topics that you may describe');
    await open('brokers');
    await sees('.empty', /Access denied.*--allow describe --cluster/);
    await picture('not-allowed');
    await go('Overview');
    const token = await page.evaluate(() => sessionStorage.getItem('cpnode.token'));
    const session = async () => (await fetch(`${here.url}/session`, { headers: { Authorization: `Bearer ${token}` } })).status;
    assert.equal(await session(), 200);
    await logOut();
    assert.equal(await session(), 401);
    cpnode('acl add ada --allow describe --cluster');
    await logIn('ada');
    await sees('.verdict', 'Healthy');
  },

  async 'of two teams, neither sees a name or a figure of the other'() {
    await logOut();
    await visitAsTeams({ cpnode, asShop, logIn, logOut, open, go, password });
    await logIn('ada');
    await go('Overview');
  },

  async 'clients write and read'() {
    await cue('work', shopPassword);
    await cue('abandon', 'nightly-export');
    await sees('.tile', /Bytes inwhole cluster[\d.]+ KiB\/s[1-9][\d,]* records/);
    await sees('.tile', /Bytes outwhole cluster[\d.]+ KiB\/s/);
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
    for (let i = 0; i < 6; i++) await page.keyboard.press('Tab'); // past the titles that sort
    for (let i = 0; i < 2; i++) await page.waitForResponse(/get-overview/); // the focus outlasts new numbers
    await page.keyboard.press('Enter');
    await sees('h1', 'billing');
    await sees('.head', 'Highest lag: orders');
    await sees('tr', /billing-3.*127\.0\.0\.1orders 0–5/);
    await charted('Offset lag');
    await picture('group');
    await page.locator('td.num').first().click();
    await sees('h1', 'orders');
    await sees('th', 'End offset');
    await tab('Records');
    await sees('.empty', /Access denied.*lacks the permission read.*--allow read --topic orders/i);
    await picture('records-denied');
    await tab('Consumers');
    await sees('tr', 'shipping');
    await tab('Partitions');
    await sees('th', 'End offset');
    await picture('topic');
    await tab('Charts');
    await charted('Records in');
    assert.equal(await page.locator('.chart').last().locator('rect:first-child:not(.none)').count(), 1, 'a chart begins with its first value');
    await picture('topic-charts');
    await tab('Consumers');
    await page.getByRole('link', { name: 'shipping' }).first().click();
    await sees('.head', /consumer protocol.*uniform assignor.*epoch/);
    await sees('tr', /shipping-1.*127\.0\.0\.1orders \d/);
    await sees('tr', /consumer.session.timeout.ms45 s \(45000\)default/);
    await picture('group-consumer');
    await page.goBack();
    await tab('Partitions');
  },

  async 'records are paged, filtered and followed'() {
    cpnode('acl add ada --allow read --topic *');
    await tab('Records');
    await sees('.foot', /^50 records, [\d,]+ older ones left/);
    await page.setViewportSize(phone);
    const second = await page.locator('.record').nth(1).boundingBox();
    assert(second.y + second.height < 660, `two records must fit below a phone's own bars, but end at ${second.y + second.height}`);
    await page.setViewportSize(desk);
    await record('till').locator('.line').click();
    await sees('.record .time', /\d\.\d{3} GMT\+5:30$/);
    await picture('records');
    await page.getByLabel('Partition').selectOption('2');
    await page.getByLabel('Start at').selectOption('Offset');
    await page.getByRole('spinbutton').fill('7');
    await page.keyboard.press('Enter');
    await sees('.record:nth-child(2) .offset', /^7$/);
    await page.getByText('Load newer').click();
    await sees('.foot', /^100 records/);
    assert.deepEqual(await offsets(), Array.from({ length: 100 }, (_, i) => 7 + i));
    await page.getByLabel('Start at').selectOption('Time range');
    await sees('.record:nth-child(2) .offset', /^0$/);
    await search('KETTLE');
    await sees('.foot', /matches in [\d,]+ records searched/);
    assert.equal(await page.locator('.record').count(), await page.locator('.record mark:text-is("kettle")').count());
    await page.reload();
    await sees('mark', 'kettle');
    await picture('records-filtered');
    await search('');
    await page.getByRole('button', { name: 'Follow' }).click();
    await sees('.foot', 'New ones appear at the top');
    const [newest] = await offsets();
    await page.waitForFunction(n => Number(document.querySelector('.record .offset').textContent.replaceAll(',', '')) > n + 60, newest);
    await picture('records-followed');
    await page.getByRole('button', { name: 'Following' }).click();
    const before = (await offsets()).length;
    await page.getByText('Load older').click();
    await sees('.foot', new RegExp(`^${before + 50} records`));
    const all = await offsets();
    assert(all.every((offset, i) => i === 0 || offset < all[i - 1]) && all[before] === all[before - 1] - 1, String(all));
  },

  async 'the overview shows a busy cluster'() {
    await go('Overview');
    await page.locator('.chart rect:nth-child(8)').first().waitFor({ timeout: 300_000 });
    await sees('tr', 'clicks');
    await pictureForReadme();
  },

  async 'records are text, whatever they hold'() {
    await cue('samples');
    await go('Topics');
    await page.getByText('samples').click();
    await sees('.record', /deletedtombstone/);
    await sees('.record', /undoneabortednever committed/);
    await sees('.record', 'commit marker');
    for (const text of ['order-1', '<b>key</b>', '00 00 00 2a', 'huge']) await record(text).locator('.line').click();
    await sees('pre', '"id": 12345678901234567890, "total": 19.90, "note": "a \\"b\\", {c}",');
    await sees('pre', '<script>alert(1)</script>');
    await sees('.headers', '<i>header</i><img src=x');
    await sees('pre.hex', '000000 00 00 00 00 07 0e 41 76 72 6f ff fe');
    await sees('.cut', 'first 16.0 KiB of 10.0 MiB');
    assert.equal(await page.locator('.records :is(img, script, b)').count(), 0);
    await picture('records-odd');
    await page.getByText('Show the first 1.0 MiB').click();
    await sees('.cut', 'first 1.0 MiB of 10.0 MiB');
    await search('needle');
    await sees('.foot', /^1 match/);
    await tab('Configuration');
    await sees('tbody', /^max.message.bytes20.0 MiB.*this topicretention.ms7 days.*cleanup.policydeletedefault/);
    await picture('configuration');
  },

  async 'a group lags without a commit'() {
    await cue('stall', 'auditor');
    await page.goto(`${here.url}/ui#group?id=auditor`);
    await sees('tr', /^samples0kgo\d+ s8–8never$/);
    await picture('group-uncommitted');
    asShop('group reset reporter --topic samples --to 7 --yes'); // before the last marker
    cpnode('worker run gatherer');
  },

  async 'lists are sorted by their titles'() {
    await go('Topics');
    await sortBy('Topic');
    await sees('tbody', /^(_schemas.*)?clicks.*orders.*payments.*samples.*stock-levels/);
    await sortBy('Topic');
    await sees('tbody', /^stock-levels.*clicks/);
    await picture('topics-sorted');
    await page.getByText('orders').click();
    await tab('Partitions');
    await sortBy('Partition');
    await sees('tbody tr:first-child td:first-child', '5');
    await page.reload();
  },

  async 'records with a schema are decoded, and versions are compared'() {
    const register = (...more) => asShop('schema register shipments-value -', JSON.stringify(shipment(...more)));
    asShop('topic create shipments --partitions 1');
    cpnode('acl add ada --allow read --topic shipments');
    asShop('schema register shipments-key -', '"string"');
    register();
    register({ name: 'note', type: ['null', 'string'], default: null, doc: '<script>alert(1)</script>' });
    asShop('topic produce shipments', '\0\0\0\x01\0lost');
    asShop('topic produce shipments --schema shipments-value --key-schema shipments-key -K =', shipments.join('\n'));
    await page.goto(`${here.url}/ui#topic?name=shipments`);
    await record('s-1047').locator('.line').click();
    await sees('pre', '"carrier": "DHL", "price": "11.90", "sent_at": "2026-01-31T08:07:00Z"');
    await sees('h3', /Avro · shipments-value version 2 · schema \d+/);
    await picture('records-decoded');
    for (const text of ['s-1040', '00 00 00 01 00']) await record(text).locator('.line').click();
    await sees('pre', '"note": "<b>fragile</b>"');
    await sees('.cut', /Not decoded: schema 256: .*not found/);
    assert.equal(await page.locator('.records b').count(), 0);
    await page.getByText('shipments-value version 2').first().click();
    await sees('.head', /Version 2Against version 1: 9 lines added, 0 removed/);
    await sees('ins', '"doc": "<script>alert(1)</script>"');
    await picture('subject');
    await go('Schemas');
    await sees('tbody', /^shipments-keyAvro1\d+shipments-valueAvro2\d+$/);
    await picture('schemas');
    await page.getByRole('searchbox').fill('KEY');
    await sees('.head', /1 (matching )?subject$/);
  },

  async 'a topic shows its table, and the bill has its size'() {
    asShop('topic create page-views --partitions 1');
    asShop('topic produce page-views', 'first\nsecond\n\0\0\0\x01\0unknown schema\n');
    cpnode('acl add ada --allow read --topic page-views');
    await open('topic?name=page-views&tab=table');
    await sees('.empty', 'This topic has no table');
    await tab('Partitions');
    await sees('.tabs', /ChartsConfiguration$/);
    asShop('topic alter page-views --config table.enable=true --config table.max.lag.ms=1000');
    await tab('Table');
    await sees('.pairs', /Namekafka.page_viewsStateactiveModeappendFormatIceberg v2Rows3Rows with errors1;.*Data files1Size[\d.]+ KiBLagnone/);
    await sees('tr', /^_kafka.offsetlong/);
    await sees('.rows tr', /GMT\+5:30secondnull$/);
    await sees('.more', /table.format=json gives each field a column/);
    await sees('.engine', /CLIENT_ID 'ada', CLIENT_SECRET '<password>'/);

    asShop('topic alter page-views --config table.enable=false');
    asShop('topic produce page-views', 'missed\nmissed too\nwaiting\n');
    const { topic_id, table_id } = await callAsShop('describe-table', { topic_name: 'page-views' });
    await callAsShop('delete-records', { requests: [{ topic_id, partition: 0, offset: 5 }] });
    await callAsShop('report-table', { table_id, is_damage: true, text: `data/${'0'.repeat(80)}.parquet is missing` });
    await sees('.pairs', /Statepaused.*Lag1 offset, of which the oldest has waited \d+ s/);
    await sees('tbody', /^023 to 4$/);
    await sees('.caveat', /^Missing or corrupt: .*parquet is missing/);
    asShop('topic alter page-views --config table.format=json');
    await sees('.caveat', /^Split column: earlier rows have their whole record in the column value. cpnode table rewrite kafka.page_views/);
    await picture('table');
    await go('Bucket');
    await sees('tr', /Tables at their current size[\d.]+ kB/);

    for (const status of [403, 409]) { // the rest of the page does not depend on the table
      await page.route(/describe-table/, route => route.fulfill({ status, json: { error: { message: 'rejected' } } }), { times: 1 });
      await Promise.all([page.waitForResponse(/describe-table/), open('topic?name=page-views&tab=partitions')]);
      await sees('th', 'End offset');
      await go('Topics');
    }
    cpnode('topic delete page-views --now --yes');
  },

  async 'the members of a share group have a partition in common'() {
    asShop('group reset couriers --share --topic shipments --to 2 --yes');
    await cue('share', 'couriers');
    await go('Groups');
    await page.getByRole('link', { name: 'couriers' }).click();
    await sees('.head', /share protocol.*simple assignor/);
    await sees('tr', /worker-1.*shipments 0/);
    await sees('th', 'Start offset');
    await sees('tr', /^shipments02 members.* s729/); // a lag of 7, from offset 2 to 9
    await sees('tr', /share.delivery.count.limit5default/);
    await picture('group-share');
  },

  async 'users, ACLs and quotas can be read'() {
    cpnode('acl add ada --deny write --topic payments');
    const token = cpnode('token create shop --for 1h').toString().trim();
    const quota = { entity: { default_user: true, client_id: oddName }, producer_byte_rate: 1 << 20, controller_mutation_rate: '5' };
    const headers = { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json' };
    assert((await fetch(`${here.url}/v1/alter-quota`, { method: 'POST', headers, body: JSON.stringify(quota) })).ok);
    await go('Access');
    await sees('tr', /^shopadmin.*SCRAM-SHA-256.*expires .* GMT\+5:30/);
    await sees('tr', /^User:adadeny writepaymentstopic/);
    await sees('tr', `default${oddName}1.0 MiB/s`);
    await sees('td.num.wide', '5/s');
    await picture('access');
    await page.getByRole('searchbox').fill('ada');
    await sees('.head', '1 of 2 users');
    await sees('.empty', 'No matching quotas');
  },

  async 'brokers, with and without disks, show their traffic'() {
    await cue('add-broker', cpnode('token create shop --for 1h').toString().trim());
    await go('Brokers');
    await sees('tr', /node n2.*127\.0\.0\.1:\d+.*eu-west-1b\d+[\d.]+ (Ki)?B\/s/);
    await sees('tr', /stateless.*serving.*eu-west-1a\d+[\d.]+ (Ki)?B\/s/);
    await sees('tr', /group.initial.rebalance.delay.ms0 ms \(0\)broker/);
    await picture('brokers');
  },

  async 'the bucket has a price'() {
    await go('Bucket');
    await sees('.figures', /Directory healthy.*PUT latency[\d.]+ ms.*Monthly costNone/);
    await page.getByText('Use list prices').click();
    await sees('.figures', /Monthly cost\$\d/);
    await sees('tr', /clicks.*\$\d/);
    await sees('.remedy', /unknown.*Add the client\'s subnet to client.subnet.zone.map/);
    assert.equal(await page.getByText('Add the client\'s subnet').count(), 1);
    await picture('bucket');
    for (const price of await page.locator('.prices input').all()) await price.fill('0');
    await sees('.figures', 'Monthly cost$0.00');
    await page.getByLabel('Storage, $').fill('1000');
    await sees('tr', /^samples.*\$[1-9]/);
    await page.getByText('Use list prices').click();
    assert.equal(await page.getByLabel('Storage, $').inputValue(), '0.023');
    await cue('remove-broker');
  },

  async 'a compacted topic says how far it is'() {
    await go('Topics');
    await page.getByText('stock-levels').click();
    await tab('Partitions');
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
      await go(name === 'waiting' ? 'Maintenance' : 'Overview');
      await page.locator('a.card', { hasText: tile }).click();
      await sees(selector, text);
      if (name === 'waiting') {
        await go('Maintenance');
        await sees('.figures', /^Objects[\d,]+Oldest pending for/);
      }
      await picture(name);
    }
    await go('Overview');
    await sees('tr', 'billing');
    await page.reload(); // the charts are the node's
    for (const title of ['Bytes in', 'Bytes out', 'Produce latency']) await charted(title);
    await picture('busy');
    const titles = await page.locator('main h2').allTextContents();
    assert(titles.indexOf('Consumer group lag') < titles.indexOf('Cross-zone traffic'), String(titles));
  },

  async 'a topic is created with the keyboard, and altered'() {
    cpnode('acl add ada --allow read --topic *');
    cpnode('acl add ada --allow create --topic other');
    await go('Topics');
    await sees('button', 'Create topic');
    for (const key of ['Tab', 'Tab', 'Tab', 'Enter']) await page.keyboard.press(key);
    for (const text of ['refunds', '2', 'retention.ms=7d']) {
      await page.keyboard.type(text);
      await page.keyboard.press('Tab');
    }
    await picture('action-create');
    await confirm('Create topic');
    await sees('dialog [role=alert]', /Access denied.*permission/);
    await picture('action-denied');
    cpnode('acl add ada --allow create --topic refunds');
    await confirm('Create topic');
    await sees('.done', 'Topic refunds was created with 2 partitions.');
    await sees('.figures', /Partitions2Retention7 days/);
    asShop('topic produce refunds --input-format json', JSON.stringify({ value: 'old', partition: 0, timestamp: Date.now() - 2 * 86_400_000 }));

    await onceAllowed('Edit', '--allow alter,alter_configs --topic refunds');
    await fill('Configuration', 'retention.ms');
    await confirm('Preview');
    await sees('dialog [role=alert]', 'is not key=value');
    await fill('Configuration', 'retention.ms=1d\nmin.insync.replicas=2');
    await dialog.getByRole('button', { name: 'Preview' }).dblclick();
    await sees('.question', 'retention permanently deletes about 1 record');
    await sees('dialog .caveat', 'min.insync.replicas=2 has no effect');
    await picture('action-alter');
    await page.keyboard.press('Enter'); // the focus is on Back
    await fill('Configuration', 'retention.ms=30d');
    await confirm('Preview');
    await sees('.changes', 'retention.ms6048000007 days259200000030 days');
    cpnode('topic alter refunds --config retention.ms=8d');
    await confirm('Change topic');
    await sees('dialog .caveat', 'Nothing was changed');
    await confirm('Change topic');
    await sees('.figures', 'Retention30 days');
    assert.equal(await page.locator(':focus').textContent(), 'Edit');
  },

  async 'a record is produced, and another with a schema that was just registered'() {
    await onceAllowed('Produce', '--allow write --topic refunds');
    await fill('Key', oddName);
    await fill('Value', '<img src=x>');
    await dialog.getByRole('spinbutton').fill('1');
    await confirm('Produce record');
    await sees('.done', 'partition 1 of refunds, at offset 0');
    await sees('.record', '<img src=x>');

    await go('Schemas');
    await press('Register schema');
    await fill('Subject', 'orders-value');
    await fill('Schema', refund());
    await confirm('Preview');
    await confirm('Register schema');
    await sees('dialog [role=alert]', 'Access denied');
    await confirm('Back');
    await fill('Subject', 'refunds-value');
    await confirm('Preview');
    await confirm('Register schema');
    await sees('h2', 'Version 1');
    await press('New version');
    await fill('Schema', refund({ name: 'reason', type: 'string' }));
    await confirm('Preview');
    await sees('dialog [role=alert]', /not compatible with refunds-value.*reason/s);
    await picture('action-schema');
    await page.keyboard.press('Escape');

    await open('topic?name=refunds');
    await press('Produce');
    await fill('Value', '{"order": 9007199254740993}');
    await page.waitForFunction(() => [...document.querySelectorAll('dialog input')].some(input => input.value === 'refunds-value'));
    await dialog.getByText('Headers and more options').click();
    await fill('Headers', 'source=web');
    await picture('action-produce');
    await confirm('Produce record');
    await sees('.record', '{"order":9007199254740993}');
    await picture('action-done');

    await page.getByLabel('In field').fill('order');
    await search('900719925474099');
    await sees('.foot', /^0 matches/);
    await search('9007199254740993');
    await sees('.foot', /^1 match /);
    await picture('records-by-field');
    await page.getByLabel('In field').fill('');
    await search('');
  },

  async 'a group is reset and deleted, unless it has members'() {
    cpnode('acl add ada --allow describe --group *');
    await open('group?id=billing');
    await onceAllowed('Delete', '--allow delete --group billing');
    await sees('dialog [role=alert]', 'stop its consumers first');
    await confirm('Cancel');

    await cue('abandon', '<i>audit</i>');
    await open(`group?id=${encodeURIComponent('<i>audit</i>')}`);
    await onceAllowed('Reset offsets', '--allow read --group <i>audit</i>');
    await dialog.getByLabel('Move to').selectOption('An offset');
    await fill('Offset', '7');
    await picture('action-reset');
    await confirm('Preview');
    await sees('.question', 'group <i>audit</i> in 6 partitions?');
    await picture('action-reset-preview');
    await confirm('Reset offsets');
    await sees('.done', 'were reset');
    await sees('tbody tr:nth-child(6) td:nth-child(6)', /^7$/);
    await onceAllowed('Delete', '--allow delete --group <i>audit</i>');
    await sees('.question', 'This cannot be undone.');
    await confirm('Delete group');
    await sees('.done', 'Group <i>audit</i> was deleted.');
  },

  ...everydayChapters({ cpnode, asShop, open, onceAllowed, actAsAda }),

  async 'a topic is deleted and restored'() {
    await open('topic?name=refunds');
    await onceAllowed('Delete', '--allow delete --topic refunds');
    await confirm('Preview');
    await sees('.question', /Delete topic refunds .*2 partitions.*can be restored until/);
    await picture('action-delete');
    await confirm('Delete topic');
    await sees('tr', 'refunds');
    await picture('deleted');
    await onceAllowed('Restore', '--allow alter --cluster');
    await confirm('Restore topic');
    await sees('.record', '{"order":9007199254740993}');
    cpnode('topic delete refunds --now --yes');
    await go('Overview');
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
    await page.getByText('Pause').click(); // the row goes when the burst is 10 s old
    await picture('held-back');
    await page.getByRole('button', { name: 'Resume' }).click();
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
    await sees('.tile', 'Bytes inwhole cluster–Unknown');
    await picture('no-leader');
    await logOut();
    await logIn('ada');
    await sees('.verdict', 'No leader');
    await sees('tr', 'billing');
    await go('Topics');
    await sees('.caveat', 'Stale data');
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

  async 'a restarted node finds that a group is behind nothing but a marker'() {
    await page.goto(`${here.url}/ui#group?id=reporter`);
    await sees('.figures', /Time lag0 s up to dateOffset lag1/);
    // The command may ask another node, which reads the marker only after it was first asked.
    const caughtUp = /lag 1 record, time lag 0s/;
    const describe = () => asShop('group describe reporter').toString();
    for (let tries = 0; tries < 30 && !caughtUp.test(describe()); tries++) await page.waitForTimeout(500);
    assert.match(describe(), caughtUp);
    await go('Overview');
  },

  async 'the long partition opens after merging and a restart'() {
    await cue('merge-long-log');
    await timeLongLog('merged');
  },

  async 'it opens with 100,000 partitions'() {
    await timeOpening('28 partitions');
    await cue('grow');
    await sees('.head', '100,028 partitions');
    await timeOpening('100,028 partitions');
    await page.goto(`${here.url}/ui#topic?name=tenant-042&tab=partitions`);
    await press('Next');
    await sees('td', /^199$/);
  },
});
