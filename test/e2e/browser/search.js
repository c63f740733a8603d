// Searches and exports of records, on a follower. Each result is right, or the page reports what is missing.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { confirm, press, search } from './controls.js';
import { cue, page, picture, sees, tell } from './tools.js';

const nodes = await cue('start'), withFailingRegistry = nodes.at(-1);
let follower;

const cpnode = (command, input) => execFileSync(nodes[0].binary, [...command.split(' '), '--endpoints', nodes[0].url], { input });
const produce = (topic, records) => cpnode(`topic produce ${topic} --input-format json`, records.map(r => JSON.stringify(r)).join('\n'));
const open = (topic, node = follower) => page.goto(`${node.url}/ui#topic?name=${topic}`);

function fillTopic(topic, records) {
  cpnode(`topic create ${topic} --partitions 1`);
  produce(topic, records);
}

async function exportLines() {
  await press('Export');
  const [download] = await Promise.all([page.waitForEvent('download'), confirm('Export records')]);
  return readFileSync(await download.path(), 'utf8').trim().split('\n').map(line => JSON.parse(line));
}

await tell({
  async 'the page is opened on a follower'() {
    await page.goto(nodes[0].url);
    const leader = await page.locator('.node:has(b:text-is("leader"))').getAttribute('href');
    follower = nodes.find(node => !leader.endsWith(node.id) && node !== withFailingRegistry);
  },

  async 'a field of a large record is found'() {
    fillTopic('large', [{ value: JSON.stringify({ padding: 'x'.repeat(20_000), order: { id: 7 } }) }, { value: '{"order": {"id": 8}}' }]);
    await open('large');
    await page.getByLabel('In field').fill('order.id');
    await search('7');
    await sees('.foot', /^1 match in 2 records searched/);
  },

  async 'a search reports that the registry fails'() {
    const schema = `${nodes[0].dir}.avsc`;
    writeFileSync(schema, JSON.stringify({ type: 'record', name: 'Order', fields: [{ name: 'id', type: 'long' }] }));
    cpnode(`schema register orders-value ${schema}`);
    cpnode('topic create orders --partitions 1');
    cpnode('topic produce orders --schema orders-value', '{"id": 4711}\n{"id": 12}\n');
    await open('orders');
    await search('4711');
    await sees('.foot', /^1 match in 2 records/);
    await open('orders', withFailingRegistry);
    await search('4711');
    await sees('.caveat', /^2 records could not be searched completely.*HTTP 503/);
    await sees('.empty', 'No matching records among those that were searched');
    await picture('search-incomplete');
  },

  async 'all 600 matches are counted'() {
    fillTopic('many', Array.from({ length: 1200 }, (_, i) => ({ value: i % 2 ? 'odd' : 'even' })));
    await open('many');
    await search('even');
    for (let found = 50; found < 600; found += 50) {
      await sees('.foot', new RegExp(`^${found} matches`));
      await page.locator('button[name=more]').click(); // by role, the search among 500 buttons takes seconds
    }
    await sees('.foot', /^600 matches in 1,200 records searched \(the last 500 are listed\)/);
  },

  async 'following finds a new partition, and a topic that was created again'() {
    fillTopic('live', [{ value: 'first' }, { value: 'second' }]);
    await open('live');
    await press('Follow');
    await sees('.foot', /^2 records. New ones/);
    cpnode('topic alter live --partitions 2');
    produce('live', [{ value: 'in the new partition', partition: 1 }]);
    await sees('.record', 'in the new partition');
    cpnode('topic delete live --yes');
    fillTopic('live', [{ value: 'in the new topic' }]);
    await sees('.record', 'in the new topic');
    await sees('.foot', /^1 record. New ones/);
    await sees('.caveat', 'deleted and created again');
  },

  async 'a record with 101 headers is exported'() {
    fillTopic('tagged', [{ value: 'v', headers: Array.from({ length: 101 }, (_, i) => ({ key: `h${i}`, value: 'x' })) }]);
    await open('tagged');
    assert.equal((await exportLines())[0].headers.length, 101);
    await sees('.done', /^Exported 1 record to tagged.jsonl.\s*$/);
  },

  async 'a number is found as its format shows it'() {
    const long = n => Buffer.from(new BigInt64Array([n]).buffer).reverse().toString('base64');
    fillTopic('counts', [1769846400000n, 42n].map(n => ({ value: long(n), value_encoding: 'base64' })));
    await open('counts');
    await search('1769846400000');
    await sees('.foot', /^1 match in 2 records/);
    await sees('.line .value', 'long1769846400000');
    assert.equal(await page.locator('.caveat').count(), 0);
  },

  async 'a time range selects records whose timestamps are out of order'() {
    cpnode('topic create skewed --partitions 1 --config retention.ms=-1');
    produce('skewed', ['00', '30', '01', '02', '31', '03'].map(minute => ({ value: minute, timestamp: Date.parse(`2026-01-31T08:${minute}+05:30`) })));
    await open('skewed');
    await page.getByLabel('Start at').selectOption('Time range');
    await page.getByLabel('From (GMT+5:30)').fill('2026-01-31T08:01');
    await page.getByLabel('Until (GMT+5:30)').fill('2026-01-31T08:03');
    await sees('.foot', /^2 matches/);
    await picture('search-time-range');
    assert.deepEqual((await exportLines()).map(record => record.value), ['01', '02']);
  },
});
