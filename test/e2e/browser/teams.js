// Two teams share the cluster, and an auditor may describe it except for one of them. story.js runs this.
import assert from 'node:assert/strict';
import { page, picture, sees } from './tools.js';

/** Each team has figures by which it can be recognized. */
const teams = { red: { partitions: 7, records: 137 }, blue: { partitions: 11, records: 583 } };

function setUp({ cpnode, asShop, password }) {
  for (const [team, { partitions, records }] of Object.entries(teams)) {
    cpnode(`user add ${team}`, password);
    cpnode(`acl add ${team} --allow read --topic ${team}-* --group ${team}-*`);
    cpnode(`topic create ${team}-events --partitions ${partitions}`);
    asShop(`topic produce ${team}-events`, `a ${team} record\n`.repeat(records));
    asShop(`schema register ${team}-other-value -`, `{"type": "enum", "name": "${team}", "symbols": ["A"]}`);
    cpnode(`topic create ${team}-old`);
    cpnode(`topic delete ${team}-old --yes`);
  }
  // Red's group also reads the topic of the other team, so its lag there must be left out.
  for (const [group, topic] of [['red', 'red'], ['blue', 'blue'], ['red', 'blue']]) {
    asShop(`group reset ${group}-readers --topic ${topic}-events --to start --yes`);
  }
  cpnode('user add auditor', password);
  cpnode('acl add auditor --allow describe --cluster');
  cpnode('acl add auditor --allow describe --topic *');
  cpnode('acl add auditor --deny all --topic blue-* --topic _schemas --group blue-*');
}

/** Later chapters count topics, groups and users. */
function tearDown({ cpnode, asShop }) {
  for (const team of Object.keys(teams)) {
    asShop(`group delete ${team}-readers --yes`);
    asShop(`schema delete ${team}-other-value --yes`);
    cpnode(`topic undelete ${team}-old`);
    for (const topic of ['events', 'old']) cpnode(`topic delete ${team}-${topic} --now --yes`);
  }
  for (const user of [...Object.keys(teams), 'auditor']) cpnode(`user delete ${user} --yes`);
}

/** Opens each page that has something of a team. The totals must be those of that team alone. */
async function tour({ open, go }, user, team) {
  const { partitions, records } = teams[team];
  await go('Overview');
  await sees('.head', new RegExp(`1 topic, ${partitions} partitions`));
  await sees('tr', new RegExp(`^${team}-readers.*${records}`));
  await picture(`team-${user}`);
  await go('Topics');
  await sees('.head', `All topics1 topic, ${partitions} partitions`);
  await page.getByRole('link', { name: `${team}-events` }).click();
  await sees('.figures', `Records${records}`);
  for (const [tab, selector, text] of [['groups', 'tr', `${team}-readers`], ['charts', 'h2', 'History'], ['config', 'tr', 'retention.ms']]) {
    await open(`topic?name=${team}-events&tab=${tab}`);
    await sees(selector, text);
  }
  await open('deleted');
  await sees('.head', /In the trash1 topic$/);
  await go('Groups');
  await sees('.head', 'All groups1 group');
  await page.getByRole('link', { name: `${team}-readers` }).click();
  await sees('.figures', new RegExp(`Offset lag${records}Last`));
  if (team === 'red') await sees('.empty', 'includes topics that you may not describe');
  assert.equal(await page.locator('tbody tr').count(), partitions);
  await picture(`team-${user}-group`);
  await go('Schemas');
  await sees('.head', 'All subjects1 subject');
  await go('Maintenance');
  await sees('tr', `${team}-old`);
  await go(user === team ? 'Costs' : 'Bucket');
  await sees('tr', `${team}-events`);
  await picture(`team-${user}-costs`);
}

export async function visitAsTeams(story) {
  setUp(story);
  for (const [user, team, other] of [['red', 'red', 'blue'], ['blue', 'blue', 'red'], ['auditor', 'red', 'blue']]) {
    await story.logIn(user);
    await sees('header', user);
    const responses = [];
    const note = r => r.request().resourceType() === 'fetch' && responses.push(r.text().then(text => [r.url(), r.status(), text], () => []));
    page.on('response', note);
    await tour(story, user, team);
    page.off('response', note);
    assert(responses.length > 20);
    const figure = new RegExp(`"(records|lag_records|high_watermark)":(${teams[other].records}|${teams.red.records + teams.blue.records})\\b`);
    for (const [url, status, text = ''] of await Promise.all(responses)) {
      assert(!text.includes(`${other}-`) && !figure.test(text), `${user} has got from ${url}: ${text}`);
      assert(status !== 403 || /history/.test(url), `${user} is denied ${url}`);
    }
    if (user === team) assert.deepEqual(await page.locator('header nav a').allTextContents(), ['Overview', 'Topics', 'Groups', 'Schemas', 'Costs', 'Maintenance']);
    for (const hash of [`topic?name=${other}-events`, `group?id=${other}-readers`]) {
      await story.open(hash);
      await sees('.empty', new RegExp(`Access denied.*${other}-${hash.startsWith('topic') ? 'events' : 'readers'}`));
    }
    await story.go('Overview');
    await story.logOut();
  }
  tearDown(story);
}
