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

// copy copies the body without the page's formatting. A page that is not on loopback has no clipboard.
async function copy(m) {
  try {
    await navigator.clipboard.writeText(m.body_unformatted ?? m.body_text ?? m.body_base64);
    copied = { m, text: 'Copied' };
  } catch {
    getSelection().selectAllChildren(document.querySelector('.body'));
    copied = { m, text: 'The browser blocked the clipboard: copy the selected text by hand' };
  }
  redraw();
}

export function message(m) {
  const headers = Object.entries(m.headers);
  const about = [
    m.tombstone ? 'a tombstone' : count(m.size, 'byte'),
    m.encoding && `decoded from ${m.encoding}`, m.body_base64 && 'shown as Base64',
    m.body_truncated && 'truncated: export the message to see all of it',
  ];
  const facts = Object.entries(properties).filter(([key]) => m[key]).map(([key, title]) => [title, m[key]]);
  return h('article.message', { tabindex: 0, 'aria-label': 'Message' },
    h('div.actions',
      h('h3.grow', 'Body ', h('span.muted', about.filter(Boolean).join(', '))),
      h('small.muted', { role: 'status' }, copied.m === m && copied.text),
      h('button', { id: 'copy', onclick: () => copy(m) },
        m.body_truncated ? 'Copy this part' : m.body_base64 ? 'Copy Base64' : 'Copy body')),
    h('pre.body', m.body_text ?? m.body_base64),
    h('h3', 'Properties'),
    pairs([...facts, ...(m.replays > 0 ? [['Replayed before', count(m.replays, 'time')]] : [])]),
    h('h3', 'Headers'),
    headers.length > 0 ? pairs(headers) : h('p.muted', 'None'));
}
