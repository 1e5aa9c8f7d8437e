// What a queue's view says about the link that has led to it.

import { h } from './dom.js';
import { findIn } from './find.js';
import { empty, name } from './parts.js';

export const hasMessage = (link) => link.has('id') || link.has('key');

export function linkNotice(link, running, onclick) {
  const id = link.get('id');
  const text = hasMessage(link)
    ? ['This link leads to ', id ? ['message ', name(id)] : 'one message', '. Finding it scans the queue.']
    : 'This link leads to the result of a scan. Showing it scans the queue again.';
  return h('div.notice', h('div.actions', h('span.grow', text),
    h('button.primary', { id: 'linked', disabled: Boolean(running), onclick }, hasMessage(link) ? 'Show the message' : 'Show the result')));
}

// isPartial says that a scan may have missed messages, so that it cannot prove that one has left.
export const isPartial = (job) => Boolean(job.missed > 0 || job.incomplete);

const findButton = (t, id) => id && h('button', { id: 'find-elsewhere', onclick: () => findIn(t.id, id) }, 'Find what happened to it');

// notFound takes the place of the messages that a scan has not found. gone is the title if the scan was complete.
export function notFound(t, job, { gone, id, running, tryAgain }) {
  if (!isPartial(job)) return empty(gone, findButton(t, id));

  const reason = job.role === 'waiting'
    ? 'The scan could not see every retry, so a match may still be waiting.'
    : 'Another reader may hold a match, or the scan could not read it. It may still be in the queue.';
  return empty('Not found among the scanned messages', h('p', reason),
    h('button', { id: 'try-again', disabled: Boolean(running), onclick: tryAgain }, 'Try again'),
    findButton(t, id));
}

// reveal scrolls to what a link leads to, which on a phone is far below its button.
export function reveal(link) {
  const target = document.querySelector(hasMessage(link) ? '.split > :last-child' : 'main .panel:last-child')
    ?? document.querySelector('main .panel:last-child');

  document.querySelector('.messages .current')?.scrollIntoView({ block: 'nearest' });
  target?.scrollIntoView({ block: 'nearest' });
  target?.focus({ preventScroll: true });
}
