// @ts-check
// The objects that are missing from the bucket, or corrupt.
/** @import {Child} from './dom.js' */
/** @import {Damage} from './types.js' */
import { h } from './dom.js';
import { capital, count, dash, exact } from './format.js';
import { health } from './health.js';
import { link, name, prose, section, to } from './parts.js';
import { searchable } from './sorting.js';

/** @param {Damage} d @returns {Child} */
function affected({ table, records = [], more_ranges: more }) {
  if (table) return ['table ', name(table)];
  return records.length === 0 ? dash : [
    records.map(r => h('div.assigned', link(to('topic', { name: r.topic_name }), r.topic_name),
      `, partition ${r.partition}, offsets ${exact(r.first_offset)} to ${exact(r.last_offset)}`)),
    !!more && h('small.below', `and ${count(more, 'more range')}`),
  ];
}

/** @param {Damage} d */
const problem = d => [prose(capital(d.problem)), d.obstacle && h('small.below', prose(`Not repaired: ${d.obstacle}`))];

/** Shown only while there are any. */
export function lostSection() {
  const { lost = [], has_more: hasMore } = health.value?.status.objects ?? {};
  const total = hasMore ? `More than ${count(lost.length, 'object')}; the others are listed as these are resolved` : count(lost.length, 'object');
  return lost.length > 0 && section('Lost objects', total,
    searchable('lost', 'Find an object, topic or table', lost, d => [d.object_key, d.table ?? '', ...(d.records ?? []).map(r => r.topic_name)], [
      ['Object', d => [name(d.object_key), h('small.narrow', problem(d))], 'breaks', d => d.object_key],
      ['Problem', problem, 'wide.wraps', d => d.problem], ['Unreadable', affected, 'wraps'],
    ]));
}
