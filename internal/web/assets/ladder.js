// A topic's queues with live depths: the ladder of hold queues, the work queue, and the queues for failed messages.

import { h } from './dom.js';
import { count, duration, name, number, roles, sharedBadge } from './parts.js';

export function ladder(t) {
  const of = (...wanted) => t.queues.filter((q) => wanted.includes(q.role));
  const holds = of('hold');
  const failed = of('dead_letter', 'parked');
  const deepest = Math.max(1, ...holds.map((q) => q.messages ?? 0));
  return h('div.ladder',
    holds.length > 0
      ? h('ol.rungs', { 'aria-label': roles.hold }, holds.map((q) => h('li',
        h('strong', q.delay === '0s' ? '–' : q.delay), name(q.name),
        h('progress', { value: q.messages ?? 0, max: deepest, 'aria-hidden': 'true' }),
        q.missing || q.state ? trouble(q) : h('strong.num', { class: !q.messages && 'muted' }, number(q.messages)))))
      : h('div.card.absent', 'No hold queues. ', t.schedule ? `Retries wait in ${t.schedule[0].waits_in}.` : t.discovered ? '' : 'The first failure is final.'),
    h('div.arrows', h('span.left', 'retry'), h('span.right', 'return')),
    h('div.stack.work', of('work').length === 0 && h('div.card.absent', 'No work queue was found'), of('work').map((q) => card('div', {}, q, t.consumer_unit))),
    h('div.arrows', h('span.right', 'give up')),
    h('div.stack',
      of('dead_letter').length === 0 && h('div.card.absent', 'No dead-letter queue'),
      failed.map((q) => card('a', { href: `#/topics/${t.id}/${q.role}`, class: q.messages > 0 && 'alarm' }, q))));
}

const trouble = (q) => h('span.badge.bad', q.missing ? 'missing' : q.state);

function card(tag, attributes, q, unit) {
  const facts = [
    ...(q.role === 'work' ? [
      q.ready != null && `${number(q.ready)} ready`,
      q.unacknowledged != null && `${number(q.unacknowledged)} unacked`,
      q.delayed != null && `${number(q.delayed)} delayed`,
      q.consumers != null && count(q.consumers, unit),
      q.in_per_second != null && `${number(q.in_per_second)}/s in`,
      q.acked_per_second != null && `${number(q.acked_per_second)}/s acked`,
    ] : []),
    q.oldest_seconds != null && `oldest ${duration(q.oldest_seconds)}`,
  ].filter(Boolean);
  return h(tag + '.card', attributes,
    h('div', h('small.muted.block', roles[q.role]), name(q.name), (q.missing || q.state) && [' ', trouble(q)], q.shared && [' ', sharedBadge()]),
    h('span.depth', number(q.messages)),
    facts.length > 0 && h('small.facts.muted', facts.map((fact) => h('span', fact))));
}
