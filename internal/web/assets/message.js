// One message: its body, properties and headers.

import { h, redraw } from './dom.js';
import { count, stamp } from './parts.js';

const properties = {
  error: 'Error', reason: 'Reason', cause: 'Cause', set_aside_at: 'Failed at', first_seen: 'First seen', timestamp: 'Timestamp',
  original_queue: 'Source queue', original_exchange: 'Exchange', original_routing_key: 'Routing key', group: 'Message group', type: 'Type',
  content_type: 'Content type', content_encoding: 'Content encoding', correlation_id: 'Correlation ID', app_id: 'Application',
  reply_to: 'Reply to', priority: 'Priority', expiration: 'Expiration (ms)', user_id: 'User ID',
};
const times = ['set_aside_at', 'first_seen', 'timestamp'];

// knownID is the ID that the user has asked for, or else the first one: some brokers give each copy a new ID.
export const knownID = (m) => m.listed_id ?? m.first_id ?? m.id;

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

export function message(m, groupTitle, link) {
  const headers = Object.entries(m.headers);
  const about = [
    m.tombstone ? 'a tombstone' : count(m.size, 'byte'),
    m.encoding && `decoded from ${m.encoding}`, m.body_base64 && 'shown as Base64',
    m.body_truncated && 'truncated: export the message to see all of it',
  ];
  const valueOf = (key) => (m[key] && times.includes(key) ? stamp(m[key]) : m[key]);
  const facts = [
    ['Message ID', knownID(m)], ['ID of this copy', knownID(m) !== m.id && m.id],
    ...Object.entries({ ...properties, ...(groupTitle && { group: groupTitle }), ...(m.waiting && { reason: 'Error' }) }).map(([key, title]) => [title, valueOf(key)]),
    ['Waits in', m.waiting?.in], ['Due at', m.waiting?.due_at && stamp(m.waiting.due_at)], ['Replayed before', m.replays > 0 && count(m.replays, 'time')],
  ].filter(([, value]) => value);
  const reported = m.waiting?.reported;
  return h('article.message', { tabindex: 0, 'aria-label': 'Message' },
    h('div.actions',
      h('h3.grow', 'Body ', !reported && h('span.muted', about.filter(Boolean).join(', '))),
      h('small.muted', { role: 'status' }, copied.m === m && copied.text),
      h('button', { id: 'copy-link', onclick: () => copy(m, link, '#link') }, 'Copy link'),
      !reported && h('button', { id: 'copy', onclick: () => copy(m, m.body_unformatted ?? m.body_text ?? m.body_base64, '.body') },
        m.body_truncated ? 'Copy this part' : m.body_base64 ? 'Copy Base64' : 'Copy body')),
    reported ? h('p.muted', 'An instance reports no bodies and no headers.') : h('pre.body', { tabindex: 0 }, m.body_text ?? m.body_base64),
    h('h3', 'Properties'),
    pairs(facts),
    !reported && [h('h3', 'Headers'), headers.length > 0 ? pairs(headers) : h('p.muted', 'None')],
    h('h3', 'Link'),
    h('pre.muted', { id: 'link' }, link));
}
