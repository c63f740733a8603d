// @ts-check
// The deleted topics that can be restored.
/** @import {ListedTopic, View} from './types.js' */
import { actionButton } from './action.js';
import { read } from './api.js';
import { h } from './dom.js';
import { Feed } from './feed.js';
import { count, dateAndTime, exact } from './format.js';
import { undeleteTopic } from './forms.js';
import { empty, from, heading, name, section } from './parts.js';
import { searchable } from './sorting.js';
import { may, partialNote } from './viewer.js';

/** The topics that the user may describe, latest deletion first. */
async function listDeleted() {
  /** @type {ListedTopic[]} */
  const deleted = [];
  let after = '';
  do {
    /** @type {{topics: ListedTopic[], next?: string}} */
    const page = await read('list-topics', { after });
    deleted.push(...page.topics.filter(t => t.purge_at));
    after = page.next ?? '';
  } while (after);
  return deleted.sort((a, b) => b.deleted_at - a.deleted_at);
}

/** @param {ListedTopic[]} topics */
const rows = topics => (topics.length === 0 ? empty('No deleted topic can be restored.')
  : searchable('trash', 'Find a deleted topic', topics, t => [t.topic_name, t.topic_id], [
    ['Topic', t => [name(t.topic_name), h('small.below', t.topic_id)]], ['Partitions', t => exact(t.partitions), 'num.wide'],
    ['Deleted', t => dateAndTime(t.deleted_at), 'wide'], ['Restorable until', t => dateAndTime(t.purge_at ?? -1), 'wraps'],
    ['Action', t => may('undelete-topic') && actionButton('restore', 'Restore', t.topic_id), 'num'],
  ]));

/** @returns {View} */
export function deletedView() {
  const feed = new Feed(listDeleted, () => 10_000);
  /** @param {string} id */
  const restore = id => undeleteTopic(/** @type {ListedTopic} */ (feed.value?.find(t => t.topic_id === id)));
  const draw = () => [
    heading('Deleted topics', ['A deleted topic keeps its records until it is purged.',
      !may('undelete-topic') && ' Only a user with the permission alter on the cluster can restore it.']),
    section('In the trash', feed.value && count(feed.value.length, 'topic'), from(feed, rows), partialNote('topics')),
  ];
  return { title: 'Deleted topics', feeds: [feed], draw, forms: { restore } };
}
