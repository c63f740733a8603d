// Chapters of story.js: a queue with a dead-letter topic, numbers, exports and ACLs. Each action is first denied to ada, and then allowed.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { confirm, dialog, fill, go, press, record, search } from './controls.js';
import { page, picture, sees } from './tools.js';

const base64 = bytes => Buffer.from(bytes).toString('base64');

/** A job with a binary key, a value that names a schema, and a header that is repeated, null and empty. */
const badJob = {
  key: base64([0xff, 0, 1]), key_encoding: 'base64', value: base64([0, 0, 0, 0, 1, 0xfe]), value_encoding: 'base64',
  headers: [{ key: 'try', value: null }, { key: 'try', value: '' }, { key: 'trace', value: base64([0xca, 0xfe]), value_encoding: 'base64' }],
};

/** The fields of a line of JSON that a copy must keep. */
const content = ({ key, key_encoding, value, value_encoding, headers }) => ({ key, key_encoding, value, value_encoding, headers });
const parseLines = text => text.toString().split('\n').filter(Boolean).map(line => JSON.parse(line));

export function everydayChapters({ cpnode, asShop, open, onceAllowed, actAsAda }) {
  const recordsOf = topic => parseLines(asShop(`topic consume ${topic} --exit --raw -o json`)).map(content);
  const preview = () => confirm('Preview');
  const offered = label => page.getByRole('button', { name: label, exact: true }).count();

  async function exportFile() {
    await press('Export');
    await sees('dialog', '10,000 records, 16 MiB');
    const [download] = await Promise.all([page.waitForEvent('download'), confirm('Export records')]);
    return readFileSync(await download.path());
  }

  return {
    async 'a queue is configured, and shows its failed records'() {
      cpnode('acl add ada --allow read --topic *');
      asShop('topic create jobs --partitions 1');
      asShop('topic produce jobs --input-format json', `${JSON.stringify(badJob)}\n`);
      assert.equal(await actAsAda('actions/alter-group', { input: { group_id: 'workers', config: { 'share.delivery.count.limit': '3' } } }), 403);
      await go('Groups');
      await onceAllowed('Configure a group', '--allow alter_configs --group workers');
      await fill('Group', 'billing');
      await fill('Configuration', 'share.auto.offset.reset=earliest\nerrors.deadletterqueue.topic.name=dlq.jobs');
      await preview();
      await sees('dialog [role=alert]', /Access denied.*alter_configs on group billing/);
      await fill('Group', 'workers');
      await preview();
      await sees('dialog .caveat', 'the dead-letter topic dlq.jobs does not exist');
      await picture('action-group-config');
      await confirm('Change group');
      await sees('tr', /share.auto.offset.resetearliestthis group/);

      await press('Edit');
      await fill('Configuration', 'share.auto.offset.reset=earliest\nshare.delivery.count.limit=99');
      await preview();
      await sees('dialog [role=alert]', 'must be 2 to 10');
      await fill('Configuration', 'share.auto.offset.reset=earliest');
      await preview();
      await sees('.question', 'group workers drops failed records');
      await confirm('Back');
      await fill('Configuration',
        'share.auto.offset.reset=earliest\nerrors.deadletterqueue.topic.name=dlq.jobs\nerrors.deadletterqueue.copy.record.enable=true');
      await preview();
      await confirm('Change group');
      await sees('tr', /copy.record.enabletruethis group/);

      asShop('topic consume jobs --share-group workers -n 1 --acknowledge reject --raw');
      await sees('.pairs', /Rejected1At the delivery limit0Dead-lettered0Waiting now1/);
      await sees('.caveat', /dlq.jobs does not exist; create it with/);
      await picture('group-dead-letters');
      asShop('topic create dlq.jobs --partitions 1 --config errors.deadletterqueue.group.enable=true');
      await sees('.pairs', /Dead-lettered1Waiting now0/);
      await go('Groups');
      await sees('tr', /^workers.*share.*1 failed/);
      await sees('tr', /^billing.*classic/);
      await sees('tr', /^shipping.*consumer/);
      await picture('groups');
    },

    async 'a dead-letter record is resent'() {
      await page.getByRole('link', { name: 'workers' }).click();
      await page.getByRole('link', { name: 'dlq.jobs' }).click();
      await sees('.foot', /^1 match/);
      const input = { topic: 'dlq.jobs', partition: 0, offset: 0, to: 'jobs' };
      assert.equal(await actAsAda('actions/resend', { input }), 403);
      cpnode('acl add ada --allow write --topic other');
      await page.reload();
      await record('ff 00 01').locator('.line').click();
      await press('Resend');
      assert.equal(await dialog.getByRole('textbox').inputValue(), 'jobs');
      await picture('action-resend');
      await dialog.getByRole('combobox').selectOption('copy');
      await preview();
      await confirm('Resend record');
      await sees('dialog [role=alert]', /Access denied.*write on topic jobs/);
      cpnode('acl add ada --allow write --topic jobs');
      await confirm('Resend record');
      await sees('.done', 'resent to partition 0 of jobs, at offset 1');

      await record('ff 00 01').locator('.line').click();
      await press('Resend');
      await dialog.getByLabel('To partition').fill('1');
      await preview();
      await sees('dialog [role=alert]', 'has no partition 1');
      await dialog.getByLabel('To partition').fill('0');
      await preview();
      await sees('.question', 'offset 0 of jobs-0 to topic jobs');
      await confirm('Resend record');
      await sees('.done', 'at offset 2');
      assert.deepEqual(recordsOf('jobs'), [badJob, ...recordsOf('dlq.jobs'), badJob]);
    },

    async 'numbers are decoded, and a search is exported'() {
      const count = (word, n) => {
        const bytes = Buffer.alloc(8);
        bytes.writeBigInt64BE(n);
        return JSON.stringify({ key: word, value: base64(bytes), value_encoding: 'base64' });
      };
      asShop('topic create counts --partitions 1');
      asShop('topic produce counts --input-format json',
        [count('tea', 9007199254740993n), count('teak', -4610560118520545280n), count('coffee', 3n), '{"key": "tea", "value": null}'].join('\n'));
      await open('topic?name=counts');
      await record('teak').locator('.line').click();
      await press('Double');
      await sees('pre', /^-2.5$/);
      await press('Integer');
      await sees('.line .key', 'integer1952801131');
      await press('Long');
      await search('tea');
      await sees('.foot', /^3 matches/);
      await page.reload();
      await sees('.line .value', 'long9007199254740993');
      await picture('records-numbers');

      const file = await exportFile();
      await sees('.done', 'Exported 3 records to counts.jsonl.');
      asShop('topic create counts-copy --partitions 1');
      asShop('topic produce counts-copy --input-format json', file);
      assert.deepEqual(recordsOf('counts-copy'), recordsOf('counts').filter(r => r.key !== 'coffee'));

      cpnode('acl add ada --deny read --topic counts');
      await press('Export');
      await confirm('Export records');
      await sees('dialog [role=alert]', 'Access denied');
      await page.reload();
      await sees('th', 'End offset');
      assert.equal(await offered('Export'), 0);
      for (const topic of ['jobs', 'dlq.jobs', 'counts', 'counts-copy']) cpnode(`topic delete ${topic} --now --yes`);
      asShop('group delete workers --yes');
    },

    async 'ACLs are created and deleted, with the warnings of the command line'() {
      const aclsOf = user => JSON.parse(cpnode(`acl list ${user} -o json`)).acls;
      const input = { principal: 'ada', permission: 'ALLOW', resource_type: 'CLUSTER', operations: ['ALL'] };
      assert.equal(await actAsAda('actions/create-acls', { input }), 403);
      assert.equal(await actAsAda('actions/delete-acl', { input: aclsOf('ada')[0] }), 403);
      await go('Access');
      await sees('tr', 'User:ada');
      assert.equal(await offered('Delete'), 0);
      await onceAllowed('Create ACLs', '--allow alter --cluster');
      await fill('Principal', 'shpo');
      await fill('Resource', '*.pii');
      await dialog.getByLabel('Permission').selectOption('Deny');
      for (const operation of ['read', 'write']) await dialog.getByLabel(operation, { exact: true }).check();
      await picture('action-acl');
      await preview();
      await sees('dialog [role=alert]', /would have no effect.*matches no topic/);
      await fill('Resource', 'pii.*');
      await preview();
      await sees('dialog .caveat', /there is no user shpo.*shop/);
      await picture('action-acl-preview');
      await confirm('Create ACLs');
      await sees('.done', 'Created 2 ACLs.');
      assert.deepEqual(aclsOf('shpo').map(a => `${a.permission} ${a.operation} ${a.pattern_type} ${a.resource_name}`).sort(),
        ['DENY READ PREFIXED pii.', 'DENY WRITE PREFIXED pii.']);
      await picture('access-editable');

      const remove = row => page.locator('tr', { hasText: row }).getByRole('button', { name: 'Delete' }).click();
      await remove(/User:shpo.*deny read/);
      await confirm('Delete ACL');
      await sees('.done', 'The ACL was deleted.');
      assert.deepEqual(aclsOf('shpo').map(a => a.operation), ['WRITE']);
      await page.locator('tr', { hasText: /User:shpo.*deny read/ }).waitFor({ state: 'detached' });
      await remove(/User:ada.*allow alterkafka-cluster/);
      await sees('dialog .caveat', 'User:ada, which may lose alter on the cluster');
      await confirm('Delete ACL');
      await page.getByRole('button', { name: 'Create ACLs' }).waitFor({ state: 'detached' });
    },
  };
}
