// @ts-check
// The bytes of a key, a value or a header, as text, JSON, hex or a number.
/** @import {Child} from './dom.js' */
/** @import {Field} from './types.js' */
import { h } from './dom.js';

/** @typedef {'Integer' | 'Long' | 'Double'} NumberFormat */
/** @typedef {'JSON' | 'Text' | 'Hex' | NumberFormat} Format */

/** Kafka's numeric serializers, which are big-endian. @type {Record<NumberFormat, {size: number, read: (view: DataView) => number | bigint}>} */
const numbers = {
  Integer: { size: 4, read: view => view.getInt32(0) },
  Long: { size: 8, read: view => view.getBigInt64(0) },
  Double: { size: 8, read: view => view.getFloat64(0) },
};

/** @param {string} format @returns {format is NumberFormat} */
export const isNumberFormat = format => Object.hasOwn(numbers, format);

/** Strings may lack their end, since a long value is cut. */
const jsonToken = /"(?:[^"\\]+|\\[^]?)*"?|[{}[\],:]|[^\s"{}[\],:]+/g;
const jsonLiteral = /^(?:true|false|null|-?\d[\d.eE+-]*)$/;
/** More tokens than this get no colours, and deeper ones no more indentation: both would make the page slow. */
const mostColoured = 5000, deepest = 32;
const lineChars = 160, hexPerLine = 16;

/** @param {Uint8Array} bytes @param {boolean} cut perhaps within a character */
function textOf(bytes, cut) {
  try {
    const text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes, { stream: cut });
    return /[\0-\b\v\f\x0e-\x1a\x1c-\x1f]/.test(text) ? undefined : text;
  } catch {
    return undefined;
  }
}

/** @param {string} text @param {boolean} cut */
function isJSON(text, cut) {
  if (!/^\s*[{[]/.test(text)) return false;
  if (cut) return (text.match(jsonToken) ?? []).slice(0, -1).every(t => /^["{}[\],:]/.test(t) || jsonLiteral.test(t));
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/**
 * Changes only the white space between tokens. Parsing would round large numbers, and drop repeated keys.
 * @param {string} text @returns {[style: string, text: string][]}
 */
export function indent(text) {
  const tokens = text.match(jsonToken) ?? [], opens = (t = '') => t === '{' || t === '[', closes = (t = '') => t === '}' || t === ']';
  let depth = 0;
  const newLine = () => `\n${'  '.repeat(Math.min(Math.max(depth, 0), deepest))}`;
  return tokens.map((t, i) => {
    if (opens(t)) depth++;
    if (closes(t)) depth--;
    if (t === ',' || opens(t)) return ['', closes(tokens[i + 1]) ? t : t + newLine()];
    if (closes(t)) return ['', opens(tokens[i - 1]) ? t : newLine() + t];
    if (t === ':') return ['', ': '];
    if (t[0] !== '"') return ['literal', t];
    return [tokens[i + 1] === ':' ? 'property' : 'string', t];
  });
}

/** @param {Uint8Array} bytes */
const hex = bytes => Array.from(bytes, b => b.toString(16).padStart(2, '0')).join(' ');

/** @param {Uint8Array} bytes */
function dump(bytes) {
  const lines = [];
  for (let at = 0; at < bytes.length; at += hexPerLine) {
    const line = bytes.subarray(at, at + hexPerLine), ascii = String.fromCharCode(...line.map(b => (b >= 32 && b < 127 ? b : 46)));
    lines.push(`${at.toString(16).padStart(6, '0')}  ${hex(line).padEnd(3 * hexPerLine)} ${ascii}`);
  }
  return lines.join('\n');
}

/** As the node's filter does, and so that no character moves. @param {string} text */
const lower = text => text.replace(/[A-Z]+/g, letters => letters.toLowerCase());

/** A field of a record. The page is drawn often, so it keeps what it has worked out. */
export class Payload {
  /** @type {Map<Format, [style: string, text: string][]>} */
  #formatted = new Map();
  #match;
  /** @type {NumberFormat | undefined} The format in which the bytes are the number that the filter has. */
  #matchingNumber;

  /** @param {Field} field @param {string} [filter] to mark */
  constructor({ bytes = '', size, decoded }, filter = '') {
    this.schema = decoded;
    /** @type {Payload | undefined} What a schema makes of it. */
    this.json = decoded && !decoded.problem ? new Payload(decoded.json, filter) : undefined;
    this.size = size;
    this.bytes = Uint8Array.from(atob(bytes), c => c.charCodeAt(0));
    this.cut = this.bytes.length < size;
    this.text = textOf(this.bytes, this.cut);
    /** @type {Format[]} The best one first. */
    this.formats = ['Hex', 'Text'];
    if (this.text !== undefined) this.formats = isJSON(this.text, this.cut) ? ['JSON', 'Text', 'Hex'] : ['Text', 'Hex'];
    if (this.json) this.formats = ['JSON', 'Hex'];
    if (!this.cut) this.formats.push(...Object.keys(numbers).filter(isNumberFormat).filter(format => numbers[format].size === size));
    this.#match = { at: filter ? lower(this.text ?? '').indexOf(lower(filter)) : -1, length: filter.length };
    const isSought = (/** @type {NumberFormat} */ format) => filter.trim() !== '' && Number(this.#number(format)) === Number(filter);
    this.#matchingNumber = this.json ? undefined : this.formats.filter(isNumberFormat).find(isSought);
  }

  /** @param {NumberFormat} format */
  #number(format) {
    return String(numbers[format].read(new DataView(this.bytes.buffer)));
  }

  /** Its beginning, or the place where the filter matches. @param {NumberFormat} [number] applies if the size fits @returns {Child} */
  line(number = this.#matchingNumber) {
    if (number && this.formats.includes(number)) return [h('span.kind', number.toLowerCase()), this.#number(number)];
    if (this.json) return this.json.line();
    if (this.size <= 0) return h('i', this.size < 0 ? 'null' : 'empty');
    if (this.text === undefined) return [h('span.kind', 'hex'), hex(this.bytes.subarray(0, lineChars / 3))];
    const { at, length } = this.#match, from = at > 40 ? at - 16 : 0, end = at + length;
    if (at < 0) return h('bdi', this.text.slice(0, lineChars));
    return h('bdi', from > 0 && '…', this.text.slice(from, at), h('mark', this.text.slice(at, end)), this.text.slice(end, end + lineChars));
  }

  /** All of it that there is. @param {Format} format @returns {Child} */
  block(format) {
    if (this.json && format === 'JSON') return this.json.block(format);
    const parts = this.#formatted.get(format) ?? this.#format(format);
    this.#formatted.set(format, parts);
    return parts.map(([style, text]) => (style ? h(`span.${style}`, text) : text));
  }

  /** @param {Format} format @returns {[style: string, text: string][]} */
  #format(format) {
    if (isNumberFormat(format)) return [['literal', this.#number(format)]];
    if (format === 'Hex') return [['', dump(this.bytes)]];
    const text = this.text ?? new TextDecoder().decode(this.bytes);
    if (format === 'Text') return [['', text]];
    const parts = indent(text);
    return parts.length > mostColoured ? [['', parts.map(part => part[1]).join('')]] : parts;
  }
}
