// @ts-check
// The page and the search of each list. They are kept by address, so Back returns to the same rows.
/** @import {Child} from './dom.js' */
import { h, set } from './dom.js';
import { count, exact } from './format.js';
import { button, search } from './parts.js';

export const pageRows = 100;
/** A list of up to this many rows needs no search field. */
const fewRows = 10;

/** @typedef {{offset: number, match: string}} Position */

/** @type {Map<string, Position>} */
const positions = new Map();

/** @param {string} id of a list in the current view @returns {Position} */
export const positionOf = id => positions.get(`${id} ${location.hash}`) ?? { offset: 0, match: '' };

/** @param {string} id @param {Partial<Position>} change */
const move = (id, change) => positions.set(`${id} ${location.hash}`, { ...positionOf(id), ...change });

/** @param {string} id */
export const rewind = id => move(id, { offset: 0 });

/** Reports whether the event has turned a page, or changed the search of a list. @param {Event} event */
export function changePosition({ type, target }) {
  if (!(target instanceof HTMLButtonElement || target instanceof HTMLInputElement) || !target.dataset.list) return false;
  if (target instanceof HTMLInputElement) {
    if (type === 'input') move(target.dataset.list, { match: target.value, offset: 0 });
    return type === 'input';
  }
  move(target.dataset.list, { offset: Number(target.value) });
  target.closest('section')?.scrollIntoView();
  return true;
}

/** The rule of the node's console.Matcher: a name contains the text, or fits the text as a pattern with *. @param {string} text */
export function matcher(text) {
  const wanted = text.trim().toLowerCase(), parts = wanted.split('*');
  return (/** @type {string} */ name) => name.toLowerCase().includes(wanted) || fitsPattern(name.toLowerCase(), parts);
}

/** @param {string} name @param {string[]} parts */
function fitsPattern(name, [first, ...others]) {
  const last = others.pop();
  if (last === undefined || !name.startsWith(first)) return false;
  let rest = name.slice(first.length);
  for (const part of others) {
    if (!rest.includes(part)) return false;
    rest = rest.slice(rest.indexOf(part) + part.length);
  }
  return rest.endsWith(last);
}

/** The search field of a list, unless the list is short. @param {string} id @param {string} label @param {number} total */
export function finder(id, label, total) {
  const { match } = positionOf(id);
  return h('div.finder', (total > fewRows || match !== '') && set(search(label, match), { name: 'find', 'data-list': id }));
}

/** The offset of a list's page. A list that has shrunk moves to its last page. @param {string} id @param {number} total */
export function offsetWithin(id, total) {
  if (positionOf(id).offset >= Math.max(total, 1)) move(id, { offset: lastOffset(total) });
  return positionOf(id).offset;
}

/** @param {number} total */
const lastOffset = total => Math.max(0, Math.ceil(total / pageRows) - 1) * pageRows;

/** The buttons below a list of several pages. @param {string} id @param {number} total @returns {Child} */
export function pager(id, total) {
  const offset = offsetWithin(id, total), last = lastOffset(total);
  // A disabled button would lose the focus.
  const turn = (/** @type {string} */ label, /** @type {number} */ to) => set(button('page', label, String(to)), { 'data-list': id, 'aria-disabled': to === offset && 'true' });
  return last > 0 && h('div.pager', h('span.note', `${exact(offset + 1)}–${exact(Math.min(offset + pageRows, total))} of ${exact(total)}`),
    turn('First', 0), turn('Previous', Math.max(0, offset - pageRows)), turn('Next', Math.min(last, offset + pageRows)), turn('Last', last));
}

/** The size of a list, and how much of the list a search has found. @param {number} matching @param {number} total @param {string} noun */
export const found = (matching, total, noun) => (matching < total ? `${exact(matching)} of ${count(total, noun)}` : count(total, noun));
