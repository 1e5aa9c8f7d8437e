// One message: its body, properties and headers.

import { h, redraw } from './dom.js';
import { count } from './parts.js';

const properties = {
  id: 'Message ID', error: 'Error', reason: 'Reason', cause: 'Cause', set_aside_at: 'Failed at', first_seen: 'First seen', timestamp: 'Timestamp',
  original_queue: 'Source queue', original_exchange: 'Exchange', original_routing_key: 'Routing key', group: 'Message group', type: 'Type',
  content_type: 'Content type', content_encoding: 'Content encoding', correlation_id: 'Correlation ID', app_id: 'Application',
};

const pairs = (entries) => h('dl', entries.map(([key, value]) => [h('dt', h('bdi', key)), h('dd', h('pre', value))]));

// The result of the last copy, and its message.
let copied = {};

// copy copies a text, or else selects the element that shows it. A page that is not on loopback has no clipboard.
async function copy(m, text, selector) {
  try {
    await navigator.clipboard.writeText(text);
    copied = { m, text: 'Copied' };
  } catch {
    getSelection().selectAllChildren(document.querySelector(selector));
    copied = { m, text: 'The browser blocked the clipboard: copy the selected text by hand' };
  }
  redraw();
}

// linkTo has no token. Its ID finds the message also after another failure, which changes its key.
const linkTo = (m) => `${location.href.split('#')[0]}${location.hash.split('?')[0]}?${new URLSearchParams({ ...(m.id && { id: m.id }), key: m.key })}`;

export function message(m, groupTitle) {
  const headers = Object.entries(m.headers);
  const about = [
    m.tombstone ? 'a tombstone' : count(m.size, 'byte'),
    m.encoding && `decoded from ${m.encoding}`, m.body_base64 && 'shown as Base64',
    m.body_truncated && 'truncated: export the message to see all of it',
  ];
  const facts = [
    ...Object.entries({ ...properties, ...(groupTitle && { group: groupTitle }), ...(m.waiting && { reason: 'Error' }) }).map(([key, title]) => [title, m[key]]),
    ['Waits in', m.waiting?.in], ['Due at', m.waiting?.due_at], ['Replayed before', m.replays > 0 && count(m.replays, 'time')],
  ].filter(([, value]) => value);
  const reported = m.waiting?.reported;
  return h('article.message', { tabindex: 0, 'aria-label': 'Message' },
    h('div.actions',
      h('h3.grow', 'Body ', !reported && h('span.muted', about.filter(Boolean).join(', '))),
      h('small.muted', { role: 'status' }, copied.m === m && copied.text),
      h('button', { id: 'copy-link', onclick: () => copy(m, linkTo(m), '#link') }, 'Copy link'),
      !reported && h('button', { id: 'copy', onclick: () => copy(m, m.body_unformatted ?? m.body_text ?? m.body_base64, '.body') },
        m.body_truncated ? 'Copy this part' : m.body_base64 ? 'Copy Base64' : 'Copy body')),
    reported ? h('p.muted', 'An instance reports no bodies and no headers.') : h('pre.body', { tabindex: 0 }, m.body_text ?? m.body_base64),
    h('h3', 'Properties'),
    pairs(facts),
    !reported && [h('h3', 'Headers'), headers.length > 0 ? pairs(headers) : h('p.muted', 'None')],
    h('h3', 'Link'),
    h('pre.muted', { id: 'link' }, linkTo(m)));
}
