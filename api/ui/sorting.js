// @ts-check
// Tables that are paged, and sorted by a click on a column's title. The choices of order last until the page is loaded again.
/** @import {Child} from './dom.js' */
import { h, set } from './dom.js';
import { finder, matcher, offsetWithin, pager, pageRows, positionOf, rewind } from './paging.js';
import { empty, table } from './parts.js';

/** @typedef {{key: string, descending: boolean}} Order */
/**
 * A column of table(), and what sorts it: a value of the row, or the key by which the node sorts.
 * @template T @typedef {[title: string, cell: (row: T) => Child, classes?: string, by?: string | ((row: T) => string | number)]} Column
 */

/** @type {Map<string, Order>} By table. */
const chosen = new Map();
const collator = new Intl.Collator('en', { numeric: true });

/** The fields of get-overview for a table that the node sorts. @param {string} id */
export function sortRequest(id) {
  const order = chosen.get(id);
  return order ? { sort: order.key, descending: order.descending } : {};
}

/** Reports whether the button was a column's title. @param {HTMLButtonElement} pressed */
export function chooseOrder(pressed) {
  if (pressed.name !== 'sort') return false;
  const [id, key, descending] = JSON.parse(pressed.value);
  chosen.set(id, { key, descending });
  rewind(id);
  return true;
}

/** @template T @param {Column<T>} column */
const keyOf = ([title, , , by]) => (typeof by === 'string' ? by : title);

/** @template T @param {T[]} rows @param {Column<T>[]} columns @param {Order | undefined} order */
function sorted(rows, columns, order) {
  const by = columns.find(c => keyOf(c) === order?.key)?.[3];
  if (typeof by !== 'function') return rows;
  const sign = order?.descending ? -1 : 1;
  return [...rows].sort((a, b) => {
    const x = by(a), y = by(b);
    return sign * (typeof x === 'number' && typeof y === 'number' ? x - y : collator.compare(String(x), String(y)));
  });
}

/**
 * initial is the order that rows come in, and a fixed table offers no other. With total, the rows are one page that the node has selected.
 * @template T @typedef {{href?: (row: T) => string | false, initial?: Order, fixed?: boolean, total?: number}} Options
 */

/**
 * A table() that can be paged and sorted. Numbers begin with the highest.
 * @template T @param {string} id @param {T[]} rows @param {Column<T>[]} columns @param {Options<T>} [options] @returns {Child}
 */
export function sortable(id, rows, columns, { href, initial, fixed, total } = {}) {
  const order = chosen.get(id) ?? initial, offset = offsetWithin(id, total ?? rows.length);
  const shown = total === undefined ? sorted(rows, columns, chosen.get(id)).slice(offset, offset + pageRows) : rows;
  const element = table(shown, columns.map(([title, cell, classes]) => [title, cell, classes]), href);
  element.querySelectorAll('th').forEach((th, i) => {
    const [title, , classes = '', by] = columns[i], key = keyOf(columns[i]), current = order?.key === key ? order : undefined;
    if (!by || fixed) return;
    const next = current ? !current.descending : classes.includes('num');
    th.replaceChildren(set(h('button.sort', title), { type: 'button', name: 'sort', value: JSON.stringify([id, key, next]) }));
    if (current) set(th, { 'aria-sort': current.descending ? 'descending' : 'ascending' });
  });
  return [element, pager(id, total ?? rows.length)];
}

/**
 * A sortable() table of all rows, with a search field.
 * @template T @param {string} id @param {string} label of the field @param {T[]} rows @param {(row: T) => string[]} names what is searched
 * @param {Column<T>[]} columns @param {Options<T>} [options] @returns {Child}
 */
export function searchable(id, label, rows, names, columns, options) {
  const matches = matcher(positionOf(id).match), matching = rows.filter(row => names(row).some(matches));
  return [finder(id, label, rows.length), matching.length === 0 ? empty('Nothing matches.') : sortable(id, matching, columns, options)];
}
