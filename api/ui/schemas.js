// @ts-check
// The subjects of the schema registry, and what each version has changed.
/** @import {Child} from './dom.js' */
/** @import {Line} from './diff.js' */
/** @import {SchemaSubject, SchemaSubjects, SchemaVersion, View} from './types.js' */
import { actionButton } from './action.js';
import { ask } from './api.js';
import { diff } from './diff.js';
import { h, set } from './dom.js';
import { Feed } from './feed.js';
import { count, dash, exact } from './format.js';
import { registerSchema } from './forms.js';
import { pager, positionOf } from './paging.js';
import { denied, empty, facts, from, heading, link, name, prose, search, section, table, to } from './parts.js';
import { indent } from './payload.js';
import { may, partialNote, viewerFeed } from './viewer.js';

const mostLines = 5000, mostVersions = 20, pauseMs = 10_000;

/** @type {Record<string, string>} */
export const schemaTypes = { AVRO: 'Avro', PROTOBUF: 'Protobuf', JSON: 'JSON Schema' };

/** @param {{subject: string, version: number}} v @param {number} [against] */
export const toVersion = (v, against) => to('subject', { name: v.subject, version: String(v.version), ...(against && { against: String(against) }) });

const noRegistry = 'This node has no schema registry. Set `schema.registry.addr` to enable the built-in registry, or `ui.schema.registry.url` to use another.';
const noSubjects = 'No subjects that you may describe. A serializer or `cpnode schema register` adds one.';

/** @type {SchemaSubjects | undefined} The rows stay while a search is typed. */
let listed;

/** @param {URLSearchParams} query @returns {View} */
export function schemasView(query) {
  const match = query.get('match') ?? '';
  /** @type {Feed<SchemaSubjects>} */
  const feed = new Feed(async () => (listed = await ask('subjects', { match, offset: positionOf('subjects').offset })), () => pauseMs).paged();
  if (match) feed.value = listed;
  /** @param {SchemaSubjects} list */
  const rows = list => {
    if (list.total === 0) return empty(prose(!list.enabled ? noRegistry : match ? 'No matching subjects.' : noSubjects));
    return [table(list.subjects, [
      ['Subject', s => name(s.subject)], ['Type', s => schemaTypes[s.type]],
      ['Version', s => exact(s.version), 'num'], ['ID', s => String(s.id), 'num.wide'],
    ], s => to('subject', { name: s.subject })), pager('subjects', list.total)];
  };
  const draw = () => [
    heading('Schemas', 'Each subject with its latest version.', may('register-schema') && actionButton('register', 'Register schema')),
    search('Find a subject', match),
    section('All subjects', feed.value && count(feed.value.total, match ? 'matching subject' : 'subject'), from(feed, rows),
      feed.value?.enabled && partialNote('subjects')),
  ];
  return { title: 'Schemas', feeds: [feed], draw, forms: { register: () => registerSchema(schemaTypes) } };
}

/** References come first, since a version may differ in nothing else. @param {SchemaVersion} v */
const linesOf = v => [
  ...(v.references ?? []).map(r => `// ${r.name} is version ${r.version} of ${r.subject}`),
  ...(v.type === 'PROTOBUF' ? v.text ?? '' : indent(v.text ?? '').map(part => part[1]).join('')).trimEnd().split('\n'),
];

/** @param {Line} line */
const drawLine = ([change, text]) => h({ '': 'span', added: 'ins', removed: 'del' }[change], `${{ '': ' ', added: '+', removed: '-' }[change]} ${text}\n`);

/** @param {Line[]} lines */
function summary(lines) {
  const [added, removed] = ['added', 'removed'].map(change => lines.filter(line => line[0] === change).length);
  return `${count(added, 'line')} added, ${exact(removed)} removed`;
}

/** Links to the versions around one. @param {string} label @param {number[]} versions @param {number} chosen @param {(version: number) => string} href */
function versionLinks(label, versions, chosen, href) {
  const first = Math.max(0, Math.min(versions.indexOf(chosen) - mostVersions / 2, versions.length - mostVersions));
  return h('p.versions', h('span.note', label),
    versions.slice(first, first + mostVersions).map(v => set(link(href(v), String(v)), { 'aria-current': v === chosen && 'true' })));
}

/** @param {SchemaSubject & {lines: Line[]}} subject @returns {Child} */
function drawSubject({ versions, compatibility, shown, against, lines }) {
  const others = versions.filter(v => v !== shown.version), references = shown.references ?? [];
  return [
    h('section.card.figures', facts([
      ['Type', schemaTypes[shown.type]], ['Schema ID', String(shown.id)], ['Versions', exact(versions.length)], ['Compatibility', compatibility || dash],
    ])),
    section(`Version ${shown.version}`, against ? `Against version ${against.version}: ${summary(lines)}` : false,
      versionLinks('Version', versions, shown.version, version => toVersion({ ...shown, version })),
      others.length > 0 && versionLinks('Compare with', others, against?.version ?? 0, version => toVersion(shown, version)),
      set(h('pre.diff', lines.slice(0, mostLines).map(drawLine)), { tabindex: 0 }),
      lines.length > mostLines && h('p.cut', prose(`Truncated after ${exact(mostLines)} lines. \`cpnode schema get\` prints all of it.`))),
    references.length > 0 && section('References', '', table(references, [
      ['Name', r => name(r.name)], ['Subject', r => name(r.subject)], ['Version', r => exact(r.version), 'num'],
    ], toVersion)),
  ];
}

/** @param {URLSearchParams} query @returns {View} */
export function subjectView(query) {
  const subject = query.get('name') ?? '', [version, against] = ['version', 'against'].map(key => Math.trunc(Number(query.get(key))) || 0);
  const feed = new Feed(async () => {
    /** @type {SchemaSubject} */
    const found = await ask('subject', { subject, version, against });
    return { ...found, lines: diff(linesOf(found.against ?? found.shown), linesOf(found.shown)) };
  }, () => pauseMs);
  const topic = subject.match(/^([\w.-]+)-(key|value)$/)?.[1];
  const body = () => (feed.error?.status === 403 && topic ? denied(feed.error, `--allow describe --topic ${topic}`) : from(feed, drawSubject));
  const permitted = viewerFeed({ subject });
  const action = () => feed.value && may('register-schema', permitted) && actionButton('register', 'New version');
  const draw = () => [heading(name(subject), 'A subject of the schema registry.', action()), body()];
  return { title: subject, feeds: [feed, permitted], draw, forms: { register: () => registerSchema(schemaTypes, feed.value?.shown) } };
}
