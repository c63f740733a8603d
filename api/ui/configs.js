// @ts-check
// The configs that are in effect for a topic, a group or a broker, and where each comes from.
/** @import {Config, Subject} from './types.js' */
import { ask } from './api.js';
import { h } from './dom.js';
import { Feed } from './feed.js';
import { capital, dash, withUnit } from './format.js';
import { tag } from './parts.js';
import { searchable } from './sorting.js';

/** @param {Subject} subject @returns {Feed<Config[]>} */
export const configFeed = subject => new Feed(() => ask('configs', subject), () => 10_000);

/** @type {Record<string, string>} The most specific first. */
const sources = { topic: 'this topic', group: 'this group', broker: 'broker', default: 'default' };
/** @param {Config} c */
const rank = c => Object.keys(sources).indexOf(c.source);

/** @param {Config} c */
const value = c => (withUnit(c.name, c.value) ? [withUnit(c.name, c.value), ' ', h('small', `(${c.value})`)] : c.value || dash);

/** @param {Config} c */
const noEffect = c => c.no_effect && h('small.below', tag('degraded', 'No effect'), ` ${capital(c.no_effect)}.`);

/** @param {Config[]} configs */
export const configTable = configs => searchable('configs', 'Find a config', [...configs].sort((a, b) => rank(a) - rank(b)), c => [c.name], [
  ['Name', c => c.name, '', c => c.name], ['Value', c => [value(c), noEffect(c)], 'wraps'],
  ['Source', c => (c.source === 'default' ? h('span.note', sources.default) : tag('', sources[c.source])), '', rank],
], { initial: { key: 'Source', descending: false } });
