// What the page of another site can send to a node through the browser of its user.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { browser } from './tools.js';

/** Runs in the other site's page. It sends each request in every way that a page can. */
export async function sendAll(requests) {
  for (const [url, body] of requests) {
    const headers = { 'Content-Type': 'application/json', 'X-Cpnode-Page': '1' };
    await fetch(url, { method: 'POST', body, credentials: 'include', mode: 'no-cors' }).catch(() => {});
    await fetch(url, { method: 'POST', body: new Blob([body]), credentials: 'include', mode: 'no-cors' }).catch(() => {});
    await fetch(url, { method: 'POST', body, credentials: 'include', headers }).catch(() => {});
    const frame = Object.assign(document.createElement('iframe'), { name: `frame-${window.length}` });
    const form = Object.assign(document.createElement('form'), { method: 'POST', action: url, enctype: 'text/plain', target: frame.name });
    form.append(Object.assign(document.createElement('input'), { name: body }));
    document.body.append(frame, form);
    await new Promise(loaded => {
      frame.onload = loaded;
      form.submit();
    });
  }
}

/**
 * Demands that a node rejects these changes from another site, from another port of its own host, and from a name that
 * was pointed at it. Each change is a path and a body.
 */
export async function sendFromOtherSites(node, changes) {
  const site = createServer((_, response) => response.setHeader('Content-Type', 'text/html').end('<!doctype html><body>Another site'));
  await once(site.listen(0, '127.0.0.1'), 'listening');
  const visitor = await browser.newPage(), statuses = [];
  visitor.on('response', r => r.request().method() === 'POST' && statuses.push(r.status()));
  const requests = base => changes.map(([path, body]) => [base + path, JSON.stringify(body)]);
  try {
    for (const host of ['other.test', '127.0.0.1']) {
      await visitor.goto(`http://${host}:${site.address().port}`);
      await visitor.evaluate(sendAll, requests(node));
      await visitor.evaluate(src => new Promise(onload => document.body.append(Object.assign(document.createElement('iframe'), { src, onload }))), `${node}/ui`);
      assert.equal(await visitor.frames().at(-1).locator('main').count(), 0, 'the page must not load in a frame');
    }
    // After a rebinding, the other site's page has the origin of the node's address under that site's name.
    const rebound = node.replace('127.0.0.1', 'other.test');
    await visitor.route(`${rebound}/`, route => route.fulfill({ contentType: 'text/html', body: '<!doctype html><body>Another site' }));
    await visitor.goto(`${rebound}/`);
    await visitor.evaluate(sendAll, requests(rebound));
  } finally {
    await visitor.close();
    site.close();
  }
  assert(statuses.length >= 3 * changes.length, `only ${statuses.length} requests reached the node`);
  assert.deepEqual([...new Set(statuses)], [400]);
}
