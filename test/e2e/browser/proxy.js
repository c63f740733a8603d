// @ts-check
// People without a password use the page through oauth2-proxy. test/e2e/clients/logins runs it, with two proxies: one renews the
// access token that it sends, and the other sends an ID token until it has expired.
import assert from 'node:assert/strict';
import { sendAll } from './foreign.js';
import { browser, page, picture, sees, tell } from './tools.js';

const [renewing, lapsing] = process.argv.slice(4);

/** Logs in at the provider, to which the proxy has sent a tab. @param {import('playwright-core').Page} tab @param {string} name */
async function logIn(tab, name) {
  await tab.locator('[name=login]').fill(name);
  await tab.locator('[name=password]').fill('any');
  await tab.getByRole('button', { name: 'Sign-in' }).click();
  await tab.getByRole('button', { name: 'Continue' }).click();
  await tab.locator('header .tools', { hasText: name }).waitFor();
}

/** Opens the page in a browser of its own. @param {string} proxy @param {string} name */
async function visit(proxy, name) {
  const tab = await browser.newPage();
  tab.setDefaultTimeout(120_000);
  await tab.goto(`${proxy}/ui`);
  await logIn(tab, name);
  return tab;
}

/** @param {string} label */
const go = label => page.locator('header nav').getByText(label).click();
const dialog = page.locator('dialog');
/** @type {Promise<number>} How many bytes a watch has delivered when it ends. */
let watched;
/** @type {import('playwright-core').Page} */
let expiring;
/** The body of the last request that was to create a topic. */
let created = '';
page.on('request', r => {
  if (r.url().endsWith('/create-topic')) created = r.postData() ?? '';
});

await tell({
  async 'a member of a group sees the cluster and its records'() {
    await page.goto(renewing);
    await logIn(page, 'ada');
    await sees('footer', 'feature level');
    assert.equal(await page.getByRole('button', { name: 'Log out' }).count(), 0);
    await go('Access');
    await sees('tr', /^Group:internsdeny all/);
    await go('Topics');
    await page.getByRole('link', { name: 'orders' }).click();
    await sees('.record', 'coffee');
    expiring = await visit(lapsing, 'ada');
    watched = expiring.evaluate(async () => (await (await fetch('v1/watch')).text()).length);
  },

  async 'she makes changes with the permissions of the group'() {
    await page.getByRole('button', { name: 'Produce' }).click();
    await dialog.getByLabel('Value').first().fill('tea');
    await dialog.getByRole('button', { name: 'Produce record' }).click();
    await sees('.record', 'tea');
    await go('Topics');
    await page.getByRole('button', { name: 'Create topic' }).click();
    for (const [name, selector, text] of [['other', 'dialog [role=alert]', 'Access denied'], ['shop-refunds', '.done', 'was created']]) {
      await dialog.getByRole('textbox').first().fill(name);
      await dialog.getByRole('button', { name: 'Create topic' }).click();
      await sees(selector, text);
    }
  },

  async 'another origin cannot use her cookie'() {
    const tab = await browser.newPage({ storageState: await page.context().storageState() });
    await tab.goto(`${lapsing}/ping`); // it has the same host, so the browser sends the cookie
    /** @type {number[]} */
    const statuses = [];
    tab.on('response', r => r.request().method() === 'POST' && statuses.push(r.status()));
    await tab.evaluate(sendAll, [[`${renewing}/ui/api/actions/create-topic`, created.replace('shop-refunds', 'shop-forged')]]);
    assert.deepEqual([...new Set(statuses)], [400]);
    await tab.close();
  },

  async 'somebody outside the group sees nothing'() {
    const tab = await visit(renewing, 'bob');
    await tab.getByText('No topics that you may describe').first().waitFor();
    await tab.close();
  },

  async 'a token that is not renewed ends the page and its watch'() {
    await expiring.getByText('The node rejects the token that your proxy sends').waitFor();
    assert.equal(await expiring.locator('input').count(), 0, 'a password would not help');
    assert(await watched > 0);
  },

  async 'a renewed token outlasts that'() {
    await go('Topics');
    await page.getByRole('link', { name: 'orders' }).click();
    await sees('.record', 'tea');
  },

  async 'when the session of the proxy ends, the page leads to a new one'() {
    await page.context().clearCookies();
    await sees('.login', 'Your session has expired.');
    await picture('proxy-expired');
    await page.getByRole('button', { name: 'Log in again' }).click();
    await logIn(page, 'ada');
  },
});
