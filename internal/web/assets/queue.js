// A dead-letter or parked queue: its groups, its messages and the selection. Only a click on a button starts a scan.

import { outcome, preview, progress, track } from './action.js';
import { runJob } from './api.js';
import { h, redraw } from './dom.js';
import { message } from './message.js';
import { ago, clock, count, empty, name, notes, notice, number, panel, sentence, table } from './parts.js';

// What was scanned stays in memory, so that navigation never needs another scan.
const states = new Map();
const blank = () => ({ scan: null, summary: null, list: null, group: null, opened: 0, groups: new Set(), keys: new Set() });

export function queue(t, role, { writable, accept_loss: acceptLoss }) {
  const q = t.queues.find((other) => other.role === role);
  if (!q) return empty('This topic has no such queue');
  const key = `${t.id}/${role}`;
  if (!states.has(key)) states.set(key, { ...blank(), own: new Set(), target: { topic: t.id, role } });
  const s = states.get(key);
  // The server reports jobs of other tabs, and those from before a reload.
  const job = t.jobs[role];
  const foreign = job?.state === 'running' && !s.own.has(job.id);
  const running = s.scan?.state === 'running' ? s.scan : foreign && job;
  const scanButton = h('button', { id: 'scan', class: !s.summary && 'primary', onclick: () => running || summarize(s), 'aria-disabled': running && 'true' },
    s.summary ? 'Scan again' : 'Scan the queue');
  return [
    h('div.actions', h('span', name(q.name), ' ', h('span.muted', q.missing ? 'is missing' : q.messages != null && `has ${count(q.messages)}`)),
      scope(t, role, s, running), s.summary && scanButton, h('span.grow'), s.summary?.groups && actions(t, q, s, writable, running)),
    running && h('div.notice', progress(running)),
    job && job.state !== 'running' && !s.summary && outcome(job),
    ['failed', 'refused'].includes(s.scan?.state) && notice('bad', 'The scan failed', h('p', sentence(s.scan.error))),
    s.scan?.state === 'unknown' && notice('bad', 'The scan may still run', h('p', sentence(s.scan.error))),
    s.scan?.state === 'cancelled' && notice('warn', 'The scan was cancelled',
      h('p', acceptLoss ? 'With --accept-loss, the broker may have dropped messages that were read.' : 'All messages are still in the queue.')),
    s.summary ? groups(s, running) : h('section.panel', empty(
      q.messages === 0 ? 'The queue is empty' : 'Messages are read only when you ask',
      h('p', 'A scan reads the messages, groups them by cause and puts them back. On some queues that counts as a delivery.'),
      scanButton)),
    s.list && messages(s),
  ];
}

// scope chooses between the topic's messages and all messages of the queue.
function scope(t, role, s, running) {
  const onchange = () => {
    Object.assign(s, blank(), { target: { ...s.target, whole: !s.target.whole } });
    redraw();
  };
  return t.discovered && h('label', { title: 'Include the messages of other topics and of unknown origin' },
    h('input', { id: 'whole', type: 'checkbox', checked: Boolean(t.whole[role] || s.target.whole), disabled: Boolean(running) || t.whole[role], onchange }),
    ' Whole queue');
}

async function scan(s, request) {
  const job = await runJob('jobs', { ...s.target, ...request }, (state) => {
    s.scan = state;
    track(s.own, state);
    redraw();
  });
  return job.state === 'done' && job;
}

async function summarize(s) {
  const summary = await scan(s, { action: 'summary' });
  if (summary) Object.assign(s, blank(), { summary });
  redraw();
}

async function list(s, group) {
  const found = await scan(s, { action: 'messages', groups: [group.id] });
  if (!found) return;
  Object.assign(s, { list: found, group, opened: 0, keys: new Set() });
  redraw();
  document.querySelector('.messages [data-row]')?.focus();
}

const errorOf = ({ error, cause }) => (error.startsWith(cause + ': ') ? error.slice(cause.length + 2) : error);
const label = (group) => errorOf(group) || group.cause || 'Unknown cause';

function actions(t, q, s, writable, running) {
  const chosen = s.keys.size > 0 ? count(s.keys.size) : s.groups.size > 0 && count(s.groups.size, 'group');
  const labels = s.keys.size > 0
    ? s.list.messages.filter((m) => s.keys.has(m.key)).map((m) => m.id || 'A message without an ID')
    : s.summary.groups.filter((g) => s.groups.has(g.id)).map(label);
  const button = (action) => h('button', {
    id: action,
    class: action === 'purge' && 'danger',
    disabled: Boolean(running) || (!writable && action !== 'export'),
    onclick: () => preview({
      request: { ...s.target, action, groups: [...s.groups], keys: [...s.keys] },
      topic: t, queue: q.name, labels, writable, own: s.own,
      changed: () => Object.assign(s, blank()),
    }),
  }, sentence(action), chosen ? '…' : ' all…');
  return [
    !writable && h('small.muted', 'Replay and purge need ', h('code', '--allow-writes')),
    chosen && h('strong', chosen, ' selected'),
    ['replay', 'export', 'purge'].map(button),
  ];
}

// A selection is either groups or single messages.
function checkbox(set, other, id, text) {
  const onchange = () => {
    other.clear();
    if (!set.delete(id)) set.add(id);
    redraw();
  };
  return h('td.check', h('input', { type: 'checkbox', checked: set.has(id), onchange, 'aria-label': 'Select ' + text }));
}

function groups(s, running) {
  const { groups: all = [], found, scanned, ended } = s.summary;
  const coverage = `Scanned ${number(scanned)} of ${count(found)} at ${clock(ended)}`;
  return panel('Groups', coverage,
    all.length === 0 ? empty('No messages found') : table('groups', ['', '>Count', 'Error', 'Cause', 'Source', '>First', '>Last', ''],
      all.map((g) => h('tr', { 'data-key': g.id, class: g.id === s.group?.id && 'current' },
        checkbox(s.groups, s.keys, g.id, label(g)),
        h('td.num', h('strong', number(g.count)), h('progress', { value: g.count, max: scanned, 'aria-hidden': 'true' })),
        h('td.wide', g.error ? h('bdi', { title: g.example }, errorOf(g)) : h('span.muted', 'No error recorded')),
        h('td', h('bdi', g.cause || '–')),
        h('td', name(g.source || '–'), !['', g.source].includes(g.routing_key) && h('small.muted.block', 'key ', name(g.routing_key))),
        h('td.num', ago(g.first)), h('td.num', ago(g.last)),
        h('td.num', h('button', { 'data-row': true, 'aria-disabled': running && 'true', onclick: () => running || list(s, g) }, 'Peek'))))),
    notes(s.summary.notes));
}

function messages(s) {
  const all = s.list.messages ?? [];
  const open = (i) => () => {
    s.opened = i;
    redraw();
  };
  return panel('Messages', [`${number(all.length)} of ${number(Math.max(all.length, s.group.count))}: `, h('bdi', label(s.group))],
    all.length === 0 ? empty(s.list.count > 0 ? 'This list has expired: peek again' : 'These messages are no longer in the queue') : h('div.split',
      table('messages', ['', 'Message ID', '>Attempts', '>Failed'], all.map((m, i) => h('tr', { class: i === s.opened && 'current' },
        checkbox(s.keys, s.groups, m.key, m.id || 'message'),
        h('td.wide', h('button.link', { 'data-row': true, onclick: open(i), 'aria-current': i === s.opened && 'true' }, name(m.id || '(no ID)'))),
        h('td.num', m.attempts ?? '–'), h('td.num', ago(m.set_aside_at))))),
      message(all[s.opened])),
    notes(s.list.notes));
}
