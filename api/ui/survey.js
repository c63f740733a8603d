// @ts-check
// The rankings, which the node keeps from its last survey of its state.
/** @import {Child} from './dom.js' */
/** @import {Overview} from './types.js' */
import { read } from './api.js';
import { Feed } from './feed.js';
import { span } from './format.js';
import { pageRows, positionOf } from './paging.js';
import { empty, from } from './parts.js';
import { sortRequest } from './sorting.js';

/** @param {() => object} request @returns {Feed<Overview>} */
const overviewFeed = request => new Feed(() => read('get-overview', request()), o => (o.surveyed_at < 0 ? 200 : 2000));

/** The first rows of each list. @param {{limit: number, topic?: string}} request */
export const surveyFeed = request => overviewFeed(() => request);

/** The page of a list that the user has chosen. @param {string} id of the list @param {{match?: string, topic?: string}} [filter] */
export const pageFeed = (id, filter) => overviewFeed(() => ({ limit: pageRows, ...positionOf(id), ...filter, ...sortRequest(id) })).paged();

/** @param {Feed<Overview>} feed @param {(o: Overview) => Child} draw */
export const surveyed = (feed, draw) => from(feed, o => (o.surveyed_at < 0 ? empty('Counting…') : draw(o)));

/** Words about a survey, with its age once that matters. @param {Feed<Overview>} feed @param {(o: Overview) => Child} say */
export function aside({ value: o }, say) {
  if (!o || o.surveyed_at < 0) return false;
  const age = o.now_ms - o.surveyed_at;
  return [say(o), age >= 5000 && ` · updated ${span(age)} ago`];
}
