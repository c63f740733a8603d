// @ts-check
// The rankings, which the node keeps from its last survey of its state.
/** @import {Child} from './dom.js' */
/** @import {Overview} from './types.js' */
import { read } from './api.js';
import { Feed } from './feed.js';
import { span } from './format.js';
import { empty, from } from './parts.js';
import { sortRequest } from './sorting.js';

/** Rows of a list that has a view of its own. */
export const listRows = 100;

/** @param {{limit: number, match?: string, topic?: string}} request @param {string} [table] whose order applies @returns {Feed<Overview>} */
export const surveyFeed = (request, table = '') => new Feed(() => read('get-overview', { ...request, ...sortRequest(table) }),
  o => (o.surveyed_at < 0 ? 200 : 2000));

/** @param {Feed<Overview>} feed @param {(o: Overview) => Child} draw */
export const surveyed = (feed, draw) => from(feed, o => (o.surveyed_at < 0 ? empty('Counting…') : draw(o)));

/** Words about a survey, with its age once that matters. @param {Feed<Overview>} feed @param {(o: Overview) => Child} say */
export function aside({ value: o }, say) {
  if (!o || o.surveyed_at < 0) return false;
  const age = o.now_ms - o.surveyed_at;
  return [say(o), age >= 5000 && ` · updated ${span(age)} ago`];
}
