// The handler calls that run in a topic's instances.

import { h } from './dom.js';
import { count, duration, name, number, panel } from './parts.js';
import { table } from './table.js';

export function runningCalls(calls) {
  if (!calls) return null;

  const extent = calls.count === 0 ? 'None' : `${count(calls.count, 'call')}, the oldest for ${duration(calls.oldest_seconds)}`;
  const more = calls.count - calls.oldest.length;
  return panel('Running calls', extent, calls.oldest.length > 0 && [
    table('calls', ['Message ID', '>Attempt', '>Age', 'Instance'], calls.oldest.map((call) => h('tr',
      h('td.wide', name(call.id || '(no ID)'), call.published_id && h('small.muted.block', 'published as ', name(call.published_id))),
      h('td.num', call.attempt),
      h('td.num', duration(call.age_seconds)),
      h('td', name(call.instance))))),
    more > 0 && h('p.muted', `And ${number(more)} more.`),
  ]);
}
