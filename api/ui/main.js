// @ts-check
// Shows the view that the address names, and keeps its feeds fresh while the tab is seen.
/** @import {Form, Status, View} from './types.js' */
import { accessFeeds, accessView } from './access.js';
import { closeDialog, offer, openDialog } from './action.js';
import { forgetToken, hasToken, logOut, ProxyRefusal } from './api.js';
import { brokersTile, brokersView } from './brokers.js';
import { bucketTiles, bucketView, costsView } from './bucket.js';
import { crossZoneNote, estimate } from './cost.js';
import { deletedView } from './deleted.js';
import { h, patch, set } from './dom.js';
import { showsExact, span, toggleExact, withLocalTimes } from './format.js';
import { groupsSection, groupsView, groupView } from './groups.js';
import { caveat, health, nodesSection, nodeView, silent, stale, thisNode, verdict, verdictPanel } from './health.js';
import { chooseRange, clusterHistory } from './history.js';
import { askForLogin, askForProxyLogin } from './login.js';
import { lostSection } from './lost.js';
import { metrics } from './metrics.js';
import { migrationStatus, migrationView, offersMigration } from './migration.js';
import { changePosition } from './paging.js';
import { denied, from, heading, link, name, tag, to } from './parts.js';
import { problems, problemSections } from './problems.js';
import { schemasView, subjectView } from './schemas.js';
import { chooseOrder } from './sorting.js';
import { surveyFeed } from './survey.js';
import { tablesView } from './tables.js';
import { topicsSection, topicsView, topicView } from './topics.js';
import { heldBackSection, trafficSection, trafficView } from './traffic.js';
import { cluster } from './usage.js';
import { seesCluster, viewer } from './viewer.js';
import { waitingSection, waitingView } from './waiting.js';

/** @returns {View} */
function homeView() {
  const survey = surveyFeed({ limit: 5 });
  const glance = () => h('section', h('h2.unseen', 'Brokers and bucket'), from(cluster, c => h('div.cards', brokersTile(c), bucketTiles(c, survey.value))));
  const parts = [verdictPanel, lostSection, trafficSection, groupsSection, topicsSection, glance, waitingSection, problemSections, heldBackSection, crossZoneNote, nodesSection];
  const title = () => (silent() ? verdictPanel() : heading('Overview', 'You see the topics and groups that you may describe.'));
  const ownParts = [title, groupsSection, topicsSection, waitingSection, problemSections, heldBackSection];
  const draw = () => (seesCluster() ? parts : ownParts).map(part => h('div', part(survey)));
  return { title: 'Overview', draw, get feeds() { return seesCluster() ? [survey, problems, cluster, clusterHistory, estimate] : [survey, problems]; } };
}

/** @type {Map<string, [tab: string, open: (query: URLSearchParams) => View]>} */
const views = new Map([
  ['brokers', ['brokers', brokersView]], ['node', ['brokers', nodeView]], ['traffic', ['brokers', trafficView]],
  ['bucket', ['bucket', bucketView]], ['costs', ['costs', costsView]], ['waiting', ['waiting', waitingView]], ['migration', ['migration', migrationView]],
  ['groups', ['groups', groupsView]], ['group', ['groups', groupView]], ['access', ['access', accessView]],
  ['topics', ['topics', topicsView]], ['topic', ['topics', topicView]], ['deleted', ['topics', deletedView]], ['tables', ['topics', tablesView]],
  ['schemas', ['schemas', schemasView]], ['subject', ['schemas', subjectView]],
]);
const tabs = Object.entries({
  overview: 'Overview', topics: 'Topics', groups: 'Groups', schemas: 'Schemas', brokers: 'Brokers', bucket: 'Bucket', costs: 'Costs',
  access: 'Access', waiting: 'Maintenance', migration: 'Migration',
});
/** These need describe on the cluster. */
const clusterTabs = ['brokers', 'bucket', 'access'];

const [header, main, footer] = ['header', 'main', 'footer'].map(part => /** @type {HTMLElement} */ (document.querySelector(part)));
let shown = locate(), loggingIn = false, paused = false;
/** What the last action did. It stays while the address that followed the action is shown. */
let outcome = { said: '', at: '' };

function locate() {
  const [path, query] = location.hash.slice(1).split('?');
  const [tab, open] = views.get(path) ?? ['overview', homeView];
  return Object.assign(open(new URLSearchParams(query)), { tab, home: open === homeView });
}

const brand = () => set(h('a.brand', set(h('img'), { src: 'ui/icon.svg', alt: '' }), 'cpnode'), { href: to('overview') });

/** @param {string} tab */
function isOffered(tab) {
  if (tab === 'migration') return offersMigration();
  return tab === 'costs' ? !seesCluster() : seesCluster() || !clusterTabs.includes(tab); // Bucket has the costs too
}

/** A view that the user may not see asks for nothing, since the node would log each denial. */
const isDenied = () => !seesCluster() && clusterTabs.includes(shown.tab);

function content() {
  if (!viewer.value) return h('section', h('h1.unseen', shown.title), from(viewer, () => false));
  if (!isDenied()) return shown.draw();
  return [heading(shown.title), denied(new Error('This page shows the whole cluster'), '--allow describe --cluster')];
}

function bar() {
  const v = verdict(), user = viewer.value?.user;
  const offered = tabs.filter(([tab]) => tab === shown.tab || isOffered(tab));
  return [
    brand(),
    h('nav', offered.map(([tab, label]) => set(link(to(tab), label), { 'aria-current': tab === shown.tab && 'page' }))),
    set(h(shown.home ? 'p.unseen' : 'p.state', v && tag(v.tone, v.words)), { role: 'status' }),
    h('div.tools',
      user && user !== 'User:ANONYMOUS' && h('span.note.wide', name(user.replace(/^User:/, ''))),
      set(h('button', 'Exact'), { name: 'exact', 'aria-pressed': String(showsExact), title: 'Show numbers without rounding' }),
      set(h(paused ? 'button.primary' : 'button', paused ? 'Resume' : 'Pause'), { name: 'pause' }),
      hasToken() && set(h('button', 'Log out'), { name: 'logout' })),
  ];
}

/** The state of the archive, for the footer. @param {Status} s */
function archived({ archive }) {
  if (!archive) return '';
  if (archive.state !== 'owner') return ` · archive: ${archive.state}`;
  if (archive.problem) return ' · archive failing';
  return archive.lag_ms > 0 ? ` · archive lag ${span(archive.lag_ms)}` : ' · archive up to date';
}

function draw() {
  if (loggingIn) return;
  const v = verdict(), s = health.value?.status;
  document.title = [paused ? 'Paused' : v?.tone !== 'healthy' && v?.words, shown.title, 'cpnode'].filter(Boolean).join(' · ');
  main.classList.toggle('old', silent() || stale());
  patch(header, bar());
  patch(main, [
    h('div', paused ? h('p.caveat', 'Paused: the page does not update until you resume.') : caveat(shown.home)),
    set(h('div', outcome.said && h('p.done', withLocalTimes(outcome.said))), { role: 'status' }), content(),
  ]);
  patch(footer, s?.cluster_id && `Cluster ${s.cluster_id} · term ${s.term} · feature level ${s.feature_level}${archived(s)} · seen from ${thisNode()}${offer.value?.read_only ? ' · read-only' : ''}`);
}

function wantedFeeds() {
  // Who is asking comes first, so that a stranger is refused once and not by every feed.
  if (!viewer.value) return [viewer];
  const forTabs = seesCluster() ? cluster : migrationStatus, once = forTabs.value || forTabs.error ? [] : [forTabs];
  return [viewer, offer, health, ...seesCluster() ? [metrics] : [], ...once, ...isDenied() ? [] : shown.feeds];
}

function refresh() {
  if (document.hidden || loggingIn || paused) return;
  for (const feed of wantedFeeds()) {
    if (!feed.due) continue;
    feed.refresh().then(() => {
      if (feed.error?.status === 401) showLogin(feed.error);
      else if (!paused) draw();
      refresh();
    });
  }
}

/** @param {Error} refusal */
function showLogin(refusal) {
  if (loggingIn) return;
  loggingIn = true;
  outcome.said = '';
  closeDialog();
  document.title = 'Log in · cpnode';
  patch(header, brand());
  patch(footer, false);
  main.classList.remove('old');
  if (refusal instanceof ProxyRefusal) {
    forgetToken();
    askForProxyLogin(main, refusal.message);
    return;
  }
  askForLogin(main, hasToken() ? 'Your session has expired.' : '', () => {
    for (const feed of [viewer, offer, health, metrics, cluster, clusterHistory, estimate, migrationStatus, problems, ...accessFeeds]) feed.reset();
    loggingIn = false;
    arrive();
  });
  forgetToken();
}

function show() {
  shown = locate();
  for (const feed of accessFeeds) feed.hurry();
  paused = false;
  draw();
  refresh();
}

/** Shows another view from its top, as a new page would be. */
function arrive() {
  if (loggingIn) return;
  closeDialog();
  if (location.hash !== outcome.at) outcome.said = '';
  main.replaceChildren();
  show();
  main.focus({ preventScroll: true });
  scrollTo(0, 0);
}

/** @param {Form} form */
function openAction(form) {
  openDialog(form, said => {
    outcome = { said, at: form.next?.() ?? location.hash };
    if (outcome.at !== location.hash) {
      location.hash = outcome.at;
      return;
    }
    if (!form.read) shown.changed?.();
    for (const feed of shown.feeds) feed.hurry();
    paused = false;
    draw();
    refresh();
  });
}

main.addEventListener('click', ({ target }) => {
  const form = target instanceof HTMLButtonElement && shown.forms?.[target.dataset.form ?? '']?.(target.value);
  if (form) openAction(form);
});
header.addEventListener('click', ({ target }) => {
  if (!(target instanceof HTMLButtonElement)) return;
  if (target.name === 'logout') logOut().then(() => location.reload());
  if (target.name === 'exact') toggleExact();
  if (target.name === 'pause') paused = !paused;
  draw();
});
main.addEventListener('input', ({ target }) => {
  if (!(target instanceof HTMLInputElement) || target.name !== 'match') return;
  history.replaceState(null, '', to(shown.tab, { match: target.value }));
  shown = locate(); // the rows stay until the next answer
  paused = false;
});
for (const type of ['click', 'input']) {
  main.addEventListener(type, event => {
    const { target } = event;
    if (!(changePosition(event) || target instanceof HTMLButtonElement && chooseOrder(target))) return;
    for (const feed of shown.feeds) if (feed.followsLists) feed.hurry();
    paused = false;
    draw();
    refresh();
  });
}
main.addEventListener('change', ({ target }) => target instanceof HTMLSelectElement && chooseRange(target) && draw());
for (const type of ['click', 'input', 'change', 'submit']) {
  main.addEventListener(type, async event => {
    if (loggingIn || !shown.handle) return;
    if (type === 'submit') event.preventDefault();
    // What the user asks for is loaded, also on a page that was paused.
    if (type !== 'click' || event.target instanceof Element && event.target.closest('button:not(.line)')) paused = false;
    await shown.handle(event);
    draw();
    refresh();
  });
}
// The first cell of a row has its link; the others can still be selected, and copied.
main.addEventListener('click', ({ target }) => {
  if (target instanceof Element && !target.closest('a') && getSelection()?.isCollapsed) target.closest('tr')?.querySelector('a')?.click();
});
addEventListener('hashchange', arrive);
setInterval(refresh, 200);
show();
