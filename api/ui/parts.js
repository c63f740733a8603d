// @ts-check
// What the views are made of.
/** @import {Child} from './dom.js' */
/** @import {Feed} from './feed.js' */
import { h, set } from './dom.js';
import { capital, withLocalTimes } from './format.js';

/** The address of a view. @param {string} view @param {Record<string, string>} [query] */
export const to = (view, query) => `#${view}${query ? `?${new URLSearchParams(query)}` : ''}`;

/** @param {string} href @param {Child[]} children */
export const link = (href, ...children) => set(h('a', children), { href });

/** A name that a client chose. Marks of direction in it turn nothing around it. @param {string} text */
export const name = text => (text.trim() ? h('bdi', text) : h('i', '(no name)'));

/** Text with commands between backticks. Times outside commands are shown in the browser's time zone. @param {string} text */
export const prose = text => text.split('`').map((part, i) => (i % 2 ? h('code', part) : withLocalTimes(part)));

/** @param {string} tone @param {string} text */
export const tag = (tone, text) => h(`span.tag.${tone}`, text);

/** @param {Child[]} children */
export const empty = (...children) => h('p.card.empty', children);

/** @param {Child} title @param {Child} aside @param {Child[]} body */
export const section = (title, aside, ...body) => h('section', h('div.head', h('h2', title), h('p', aside)), body);

/** @param {Child} title @param {Child} [below] @param {Child} [actions] */
export const heading = (title, below, actions) => h('div.heading', h('h1', title), h('div.actions', actions), h('p', below));

/** @param {[string, Child][]} pairs */
export const facts = pairs => h('dl', pairs.map(([label, value]) => h('div', h('dt', label), h('dd', value))));

/** @param {string} label @param {string} value */
export const search = (label, value) => set(h('input'), {
  type: 'search', name: 'match', value, placeholder: label, 'aria-label': label, maxlength: 256,
  autocapitalize: 'off', spellcheck: 'false',
});

/**
 * What a feed has, or in its place why it has nothing.
 * @template T @param {Feed<T>} feed @param {(value: T) => Child} draw @param {string} [grant] as for denied
 */
export function from(feed, draw, grant = '--allow describe --cluster') {
  if (feed.value !== undefined) return draw(feed.value);
  if (!feed.error) return empty('Loading…');
  return feed.error.status === 403 ? denied(feed.error, grant) : empty(prose(capital(feed.error.message)));
}

/** @param {Error} error @param {string} grant the flags of the ACL that is missing */
export const denied = (error, grant) => empty(tag('degraded', 'Access denied'), ` ${error.message}. `,
  'An administrator can grant access with ', h('code', `cpnode acl add NAME ${grant}`));

/** The view's handler tells buttons apart by name and value. @param {string} action @param {string} label @param {string} [value] */
export const button = (action, label, value = '') => set(h('button', label), { type: 'button', name: action, value });

/** @param {string} label @param {Element} control */
export const labelled = (label, control) => h('label', h('span', label), control);

/** A figure that leads to a view. @param {string} view @param {string} title @param {Child} scope @param {string} figure @param {Child} below @param {Child} [rest] */
export const tile = (view, title, scope, figure, below, rest) => set(
  h('a.card.tile', h('div.head', h('h3', title), h('small', scope)), h('p.figure', figure), h('p.note', below), rest),
  { href: to(view) });

/**
 * A column is its title, its cell and its classes: num is set right, wide is left out on a phone.
 * @template T @param {T[]} rows @param {[string, (row: T) => Child, string?][]} columns
 * @param {(row: T) => string | false} [href] where the whole row leads
 */
export function table(rows, columns, href) {
  /** @param {T} row */
  const cells = row => columns.map(([, cell, classes = ''], i) => {
    const target = i === 0 && href?.(row);
    return h(`td.${classes}`, target ? link(target, cell(row)) : cell(row));
  });
  return h('div.card.table', h('table',
    h('thead', h('tr', columns.map(([title, , classes = '']) => h(`th.${classes}`, title)))),
    h('tbody', rows.map(row => h('tr', cells(row))))));
}

/** @param {number} part @param {number} all */
export const share = (part, all) => set(
  h('svg.share', set(h('rect'), { width: `${(all ? 100 * part / all : 0).toFixed(1)}%`, height: '100%' })),
  { role: 'img', 'aria-label': `${Math.round(all ? 100 * part / all : 0)}%` });
