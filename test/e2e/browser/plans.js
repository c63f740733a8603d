// Previews of changes, on a follower. Each shows the checks and warnings that the command line gives.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { confirm, dialog, fill, press, record } from './controls.js';
import { cue, page, picture, sees, tell } from './tools.js';

const nodes = await cue('start');
let follower;

const cpnode = (command, input) => execFileSync(nodes[0].binary, [...command.split(' '), '--endpoints', nodes[0].url],
  { input, encoding: 'utf8', stdio: 'pipe' });
const open = path => page.goto(`${follower.url}/ui#${path}`);
const describeGroup = id => JSON.parse(cpnode(`group describe ${id} -o json`));
const twoDays = 2 * 86_400_000;

/** Creates a topic whose first records are two days old. */
function agedTopic(topic, old, recent) {
  const line = age => `${JSON.stringify({ value: 'v', timestamp: Date.now() - age })}\n`;
  cpnode(`topic create ${topic} --partitions 1`);
  cpnode(`topic produce ${topic} --input-format json`, line(twoDays).repeat(old) + line(0).repeat(recent));
}

async function previewConfig(path, config) {
  await open(path);
  await press('Edit');
  await fill('Configuration', config);
  await confirm('Preview');
}

/** Has a new share group reject the first job. */
function rejectJob(group, deadLetterTopic) {
  cpnode(`group alter ${group} --config share.auto.offset.reset=earliest --config errors.deadletterqueue.copy.record.enable=true `
    + `--config errors.deadletterqueue.topic.name=${deadLetterTopic}`);
  cpnode(`topic consume jobs --share-group ${group} -n 1 --acknowledge reject`);
}

await tell({
  async 'the page is opened on a follower'() {
    await page.goto(nodes[0].url);
    const leader = await page.locator('.node:has(b:text-is("leader"))').getAttribute('href');
    follower = nodes.find(node => !leader.endsWith(node.id));
    cpnode('topic create jobs --partitions 1');
    cpnode('topic produce jobs --key photo-7 -H tenant=acme', 'resize\n');
  },

  async 'a shorter retention counts only the records that the topic still has'() {
    agedTopic('trimmed', 1015, 0);
    cpnode('topic delete-records trimmed --before 0=1000 --yes');
    await previewConfig('topic?name=trimmed', 'retention.ms=1m');
    await sees('.question', /deletes about 15 records of topic trimmed\. Change/);
    await confirm('Change topic');
    await sees('.done', 'was changed');
  },

  async 'a retention that half of a batch has passed is counted'() {
    agedTopic('half', 5, 5);
    await previewConfig('topic?name=half', 'retention.ms=1d');
    await sees('.question', /deletes about 5 records.*the deletion may come later/);
    await confirm('Change topic');
    await sees('.done', 'was changed');
  },

  async 'a reset gives a new group the type of its keys, or the chosen type'() {
    for (const [group, choice, type] of [['implied', 'config', 'share'], ['chosen', 'consumer', 'classic']]) {
      cpnode(`group alter ${group} --config share.delivery.count.limit=3`);
      await open(`group?id=${group}`);
      await sees('.empty', 'Group not found');
      await press('Reset offsets');
      await fill('Topic', 'jobs');
      await dialog.getByLabel('Type of the new group').selectOption(choice);
      await confirm('Preview');
      await sees('.preview', type === 'share' ? 'new share group implied' : 'share consumers cannot join');
      await confirm('Reset offsets');
      await sees('.done', `group ${group} in 1 partition were reset`);
      assert.equal(describeGroup(group).type, type);
    }
  },

  async 'a dead-letter topic has no effect on a classic group'() {
    await previewConfig('group?id=chosen', 'errors.deadletterqueue.topic.name=dlq.jobs');
    await sees('.preview .caveat', /has no effect on group chosen.*this is a classic group/);
    await confirm('Change group');
    await sees('tr', /errors.deadletterqueue.topic.namedlq.jobsNo effect/);
    await picture('config-without-effect');
  },

  async 'a reset or a deletion warns of waiting dead-letter records, whichever broker coordinates the group'() {
    const coordinators = new Set();
    for (let i = 0; coordinators.size < 2; i++) {
      const group = `workers-${i}`;
      rejectJob(group, 'dlq.missing');
      coordinators.add(describeGroup(group).coordinator);
      await open(`group?id=${group}`);
      await sees('.pairs', /Waiting now1/);
      await press('Reset offsets');
      await confirm('Preview');
      await sees('.preview .caveat', `drops 1 waiting dead-letter record that group ${group}`);
      await page.keyboard.press('Escape');
      await press('Delete');
      await sees('.preview .caveat', `drops 1 waiting dead-letter record that group ${group}`);
      await confirm('Delete group');
      await sees('.done', `${group} was deleted`);
    }
  },

  async 'a dead-letter record is resent as its original, which the preview shows'() {
    cpnode('topic create dlq.jobs --partitions 1 --config errors.deadletterqueue.group.enable=true');
    rejectJob('resizers', 'dlq.jobs');
    await open('topic?name=dlq.jobs');
    await record('resize').locator('.line').click();
    await press('Resend');
    await confirm('Preview');
    await sees('.changes', /keyphoto-7valueresizeheader tenantacme$/);
    await picture('resend-original');
    await confirm('Resend record');
    await sees('.done', 'partition 0 of jobs, at offset 1');
    assert.match(cpnode('topic consume jobs --offset 1 -n 1 --print headers'), /tenant/);
  },

  async 'the mutation quota applies'() {
    cpnode('quota set * --mutations 0.01');
    await page.waitForTimeout(3000); // a node reads changed quotas twice a second
    cpnode('topic create large --partitions 30');
    await open('topics');
    await press('Create topic');
    await fill('Name', 'late');
    await confirm('Create topic');
    await sees('dialog [role=alert]', /controller_mutation_rate; retry after \d+m/);
  },
});
