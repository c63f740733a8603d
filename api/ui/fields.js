// @ts-check
// The fields of the dialogs.
/** @import {Child} from './dom.js' */
import { h, set } from './dom.js';
import { prose } from './parts.js';

/** @typedef {Record<string, string | number | false>} Attributes */

const verbatim = { autocapitalize: 'off', autocomplete: 'off', spellcheck: 'false' };

/** @param {Attributes} [attributes] */
export const input = attributes => /** @type {HTMLInputElement} */ (set(h('input'), { ...verbatim, ...attributes }));

/** @param {number} rows @param {string} [text] @param {Attributes} [attributes] */
export const textArea = (rows, text = '', attributes) => /** @type {HTMLTextAreaElement} */ (set(h('textarea', text), { ...verbatim, rows, ...attributes }));

/** @param {Record<string, string>} labels by value @param {string} [chosen] */
export const choice = (labels, chosen) => /** @type {HTMLSelectElement} */ (
  h('select', Object.entries(labels).map(([value, label]) => set(h('option', label), { value, selected: value === chosen && '' }))));

let hints = 0;

/** @param {string} label @param {Element} control @param {string} [hint] */
export function field(label, control, hint) {
  const id = `hint-${++hints}`;
  return h('div', h('label', h('span', label), set(control, { 'aria-describedby': !!hint && id })), hint && set(h('small', prose(hint)), { id }));
}

/** @param {string} label @param {HTMLInputElement} box */
export const checkbox = (label, box) => h('label.check', set(box, { type: 'checkbox' }), label);

/** @param {Child[]} fields */
export const sideBySide = (...fields) => h('div.pair', fields);

/** Fields that most changes do not need. @param {string} title @param {Child[]} fields */
export const more = (title, ...fields) => h('details', h('summary', title), h('div.fields', fields));

/** @param {HTMLTextAreaElement} area */
export const lines = area => area.value.split('\n').map(line => line.trim()).filter(Boolean);

/** Reads lines of key=value. @param {string} label @param {HTMLTextAreaElement} area @returns {[string, string][]} */
export const pairs = (label, area) => lines(area).map(line => {
  const at = line.indexOf('=');
  if (at < 1) throw new Error(`${label}: "${line}" is not key=value.`);
  return [line.slice(0, at).trim(), line.slice(at + 1).trim()];
});
