// What the story needs: cues for the cluster, a browser, and pictures.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import axe from 'axe-core';
import { chromium } from 'playwright-core';

const [executablePath, pictures] = process.argv.slice(2);
const input = createInterface({ input: process.stdin }), answers = input[Symbol.asyncIterator]();

/** Has stage.go do something, and waits until it has. */
export async function cue(...words) {
  console.log(words.join(' '));
  const { value, done } = await answers.next();
  assert(!done, `${words[0]} failed`);
  return JSON.parse(value);
}

// The browser reaches nothing but loopback. other.test is the site of a stranger, who can also point it at a node.
export const browser = await chromium.launch({ executablePath, args: ['--host-resolver-rules=MAP other.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'] });
export const desk = { width: 1280, height: 800 }, phone = { width: 390, height: 844 };
export const page = await browser.newPage({ viewport: desk, timezoneId: 'Asia/Kolkata' }); // its offset has no daylight saving time
page.setDefaultTimeout(60_000);

const faults = [];
page.on('pageerror', error => faults.push(error.stack));
// This has what the Content-Security-Policy refused. That a node refuses or is dead belongs to the story.
page.on('console', m => m.type() === 'error' && !m.text().startsWith('Failed to load resource') && faults.push(m.text()));

/** Waits until the page shows an element with this text. */
export const sees = (selector, hasText) => page.locator(selector, { hasText }).first().waitFor();

/** Takes pictures, and demands that the page fits the screen and breaks no rule of accessibility. */
export async function picture(name) {
  await page.evaluate(axe.source);
  for (const [viewport, colorScheme] of [[phone, 'light'], [desk, 'dark'], [desk, 'light']]) {
    const file = `${name}-${viewport.width}${colorScheme === 'dark' ? '-dark' : ''}.png`;
    await page.setViewportSize(viewport);
    await page.emulateMedia({ colorScheme });
    await page.screenshot({ path: join(pictures, file), fullPage: !await page.locator('dialog').count(), caret: 'initial' });
    const found = await page.evaluate(async () => [
      ...[...document.querySelectorAll('html, .card, dialog')].filter(e => e.scrollWidth > e.clientWidth).map(e => `too wide: ${e.textContent}`),
      ...(await axe.run({ preload: false })).violations.map(v => `${v.help}: ${v.nodes[0].html}`),
    ]);
    faults.push(...found.map(fault => `${file}: ${fault}`));
  }
}

/** Takes the picture that docs/web-ui.png is a copy of. */
export const pictureForReadme = () => page.screenshot({ path: join(pictures, 'readme.png'), fullPage: true, clip: { x: 0, y: 0, width: desk.width, height: 990 } });

/** Says how long a text takes to appear among the records: in a new browser, and then by a link. The node keeps no cache for them. */
export async function timeRecords(url, text) {
  const fresh = await browser.newPage({ viewport: desk });
  const shown = wanted => document.querySelector('.records')?.textContent.includes(wanted) && performance.now();
  const shownAt = async () => (await fresh.waitForFunction(shown, text)).jsonValue();
  await fresh.goto(url, { waitUntil: 'commit' });
  const cold = await shownAt();
  await fresh.evaluate(() => { location.hash = 'topics'; });
  await fresh.locator('.share').waitFor();
  const began = await fresh.evaluate(hash => { location.hash = hash; return performance.now(); }, new URL(url).hash);
  const linked = await shownAt() - began;
  const request = await fresh.evaluate(() => performance.getEntriesByName(new URL('ui/api/records', location.href).href).at(-1).duration);
  await fresh.close();
  return `${linked.toFixed(0)} ms by a link (the request: ${request.toFixed(0)} ms), and in ${cold.toFixed(0)} ms in a new browser`;
}

/** Runs the chapters in their order, up to the first that fails. CHAPTERS selects some by their titles. */
export async function tell(chapters) {
  try {
    for (const [title, chapter] of Object.entries(chapters)) {
      if (!new RegExp(process.env.CHAPTERS ?? '').test(title)) continue;
      await chapter();
      console.error(`ok  ${(performance.now() / 1000).toFixed(0).padStart(3)} s  ${title}`);
    }
    assert.deepEqual(faults, []);
  } catch (error) {
    console.error(error, faults);
    process.exitCode = 1;
    await page.screenshot({ path: join(pictures, 'failed.png'), fullPage: true });
  } finally {
    await browser.close();
    input.close();
    process.stdin.destroy();
  }
}
