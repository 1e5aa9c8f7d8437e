// A dead-letter or parked queue, or a topic's waiting retries: the groups, the messages and the selection. Only a button
// or Enter starts a scan.

import { actors, outcome, preview, progress, track, verbs } from './action.js';
import { runJob } from './api.js';
import { h, redraw } from './dom.js';
import { asRequest, describe, field, idField, isEdited, isSet, resolved, timeFields, typedFilter, untyped } from './filter.js';
import { fieldOf, groupingFields, groupTable, label, timeOf } from './groups.js';
import { message } from './message.js';
import { ago, clock, count, due, empty, gaps, name, notes, notice, number, panel, sentence } from './parts.js';
import { listing, pageOf } from './table.js';

// What was scanned stays in memory, so that navigation never needs another scan. The groups, the list and every action
// cover only the messages that match filter. submitted has the fields as they were when that filter was read from them.
const states = new Map();
const blank = () => ({ scan: null, filter: {}, submitted: untyped(), summary: null, list: null, groups: new Set(), keys: new Set() });

export function queue(t, { role, link }, { writable, accept_loss: acceptLoss }) {
  const waiting = role === 'waiting';
  const q = waiting ? t.retries : t.queues.find((other) => other.role === role);
  if (!q) return empty('This topic has no such queue');
  const key = `${t.id}/${role}`;
  if (!states.has(key)) {
    states.set(key, { ...blank(), own: new Set(), target: { topic: t.id, role }, waiting, typed: untyped(), by: '', header: '' });
  }
  const s = states.get(key);
  // The server reports jobs of other tabs, and those from before a reload.
  const job = t.jobs[role];
  const foreign = job?.state === 'running' && !s.own.has(job.id);
  const running = s.scan?.state === 'running' ? s.scan : foreign && job;
  const scanned = s.summary || s.list;
  const found = s.summary?.groups || s.list?.messages.length > 0;
  return [
    h('div.actions', h('span', name(q.name), ' ', h('span.muted', extentOf(q))),
      !waiting && scope(t, role, s, running),
      (waiting || s.scan?.undecided > 0 || s.target.include_undecided) && undecided(s, running),
      h('span.grow'), found && actions(t, q, s, writable, running)),
    tools(s, running),
    isSet(s.filter) && h('p.muted', describeShown(s).map((text) => [text, ' · ']),
      h('button.link', { id: 'clear', disabled: Boolean(running), onclick: () => clearFilter(s) }, 'Clear the filter')),
    (link?.id || link?.key) && h('div.notice', h('div.actions',
      h('span.grow', 'This link leads to ', link.id ? ['message ', name(link.id)] : 'one message', '. Finding it scans the queue.'),
      h('button.primary', { id: 'linked', disabled: Boolean(running), onclick: () => openLink(s, link) }, 'Show the message'))),
    running && h('div.notice', progress(running)),
    job && job.state !== 'running' && !scanned && outcome(job),
    s.scan && scanProblems(s.scan, acceptLoss),
    s.summary && groups(s, running),
    s.list && messages(t, s, running),
    !scanned && h('section.panel', waiting ? unscannedRetries(q) : unscanned(q)),
  ];
}

const describeShown = (s) => describe(s.filter, s.listedIDs);

function extentOf({ replicas, missing, messages: depth }) {
  if (replicas != null) return replicas > 0 && `· a scan asks ${replicas === 1 ? 'the instances at 1 address' : `the instances at ${number(replicas)} addresses`}`;
  return missing ? 'is missing' : depth != null && `has ${count(depth)}`;
}

const unscanned = (q) => empty(q.messages === 0 ? 'The queue is empty' : 'This queue has not been scanned',
  h('p', 'Click Scan to group its messages, or search them. Both read the messages and leave them in the queue. ',
    'On some queues that counts as a delivery.'));

const unscannedRetries = (q) => empty('See what is failing now',
  h('p', 'Click Scan to group the messages that have failed and wait for a retry.'),
  q.replicas === 0 && h('p', 'To include the retries that only consumers know, restart ', h('code', 'redeliver ui'), ' with ', h('code', '--replica'), '.'));

function scanProblems(job, acceptLoss) {
  const error = job.error && h('p', sentence(job.error));
  return [
    ['failed', 'refused'].includes(job.state) && notice('bad', 'The scan failed', error, notes(job.notes)),
    job.state === 'unknown' && notice('bad', 'The scan may still be running', error),
    job.state === 'cancelled' && notice('warn', 'The scan was cancelled', actors(job),
      h('p', acceptLoss ? 'With --accept-loss, the broker may have dropped messages that were read.' : 'All messages are still in the queue.'),
      notes(job.notes)),
    gaps(job),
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

function undecided(s, running) {
  const onchange = () => {
    Object.assign(s, blank(), { target: { ...s.target, include_undecided: !s.target.include_undecided } });
    redraw();
  };
  return h('label', { title: 'Also select the messages whose error, time or content is not known' },
    h('input', { id: 'undecided', type: 'checkbox', checked: Boolean(s.target.include_undecided), disabled: Boolean(running), onchange }),
    ' Include undecided');
}

function tools(s, running) {
  const search = () => running || list(s, typedFilter(s), typedFilter(s));
  const unnamed = fieldOf(s) === 'header:';
  const group = () => running || unnamed || summarize(s);
  const onEnter = (run) => (event) => {
    if (event.key === 'Enter' && !event.isComposing) run();
  };
  const hint = s.waiting ? 'Search IDs and errors' : 'Search bodies and headers';
  return h('div.tools', { 'data-key': 'tools' },
    h('div',
      field(s, 'search', onEnter(search), { id: 'text', type: 'search', placeholder: hint, 'aria-label': hint }),
      idField(s),
      h('button', { id: 'search', onclick: search, 'aria-disabled': running && 'true' }, isSet(typedFilter(s)) ? 'Search' : 'List all')),
    timeFields(s, onEnter(group)),
    h('div', groupingFields(s, onEnter(group)),
      h('button', { id: 'scan', class: !s.summary && 'primary', onclick: group, 'aria-disabled': (running || unnamed) && 'true' },
        s.summary ? 'Scan again' : 'Scan')));
}

function clearFields(s) {
  for (const input of document.querySelectorAll('#text, #id_list, .times input')) input.value = '';
  s.typed = untyped();
}

function clearFilter(s) {
  clearFields(s);
  Object.assign(s, blank());
  redraw();
}

async function scan(s, filter, request) {
  const job = await runJob('jobs', { ...s.target, ...asRequest(filter), ...request }, (state) => {
    s.scan = state;
    track(s.own, state);
    redraw();
  });
  return job.state === 'done' && job;
}

async function summarize(s) {
  const [filter, by] = [typedFilter(s), fieldOf(s)];
  const job = await scan(s, filter, { action: 'summary', by: by ? [by] : [] });
  if (job) {
    Object.assign(s, blank(), {
      scan: job, filter: resolved(filter, job), submitted: filter, listedIDs: job.listed_ids,
      summary: { ...job, field: by, view: { start: 0 } },
    });
  }
  redraw();
}

const listRequest = (group) => ({ action: 'messages', ...(group && { groups: [group.id] }) });

async function list(s, given, submitted, group) {
  const job = await scan(s, given, listRequest(group));
  if (!job) return;
  const filter = resolved(given, job);
  if (JSON.stringify(filter) !== JSON.stringify(s.filter)) Object.assign(s, blank(), { scan: job, filter });
  Object.assign(s, { submitted, listedIDs: job.listed_ids });
  Object.assign(s, { list: { ...job, messages: job.messages ?? [], group, view: { start: 0 } }, keys: new Set() });
  redraw();
  if (group) document.querySelector('.messages [data-row]')?.focus();
}

// openLink lists the messages with a link's ID, and opens the one with its key.
async function openLink(s, { id, key }) {
  clearFields(s);
  await list(s, id ? { ids: [id] } : { keys: [key] }, untyped());
  if (s.scan.state !== 'done') return;
  s.list.opened = s.list.messages.find((m) => m.key === key);
  location.replace(location.hash.split('?')[0]);
}

async function loadMore(s) {
  const old = s.list;
  const job = await scan(s, s.filter, { ...listRequest(old.group), after: old.id });
  // A refusal is drawn beside the button, because the top of the page is out of sight.
  old.refusal = s.scan.state === 'refused' && s.scan;
  if (old.refusal) s.scan = null;
  if (job) Object.assign(old, { id: job.id, more: job.more, notes: job.notes, messages: old.messages.concat(job.messages ?? []) });
  redraw();
}

// forget takes the messages of an action out of the scan, and keeps the rest. Groups that it cannot correct are marked.
function forget(s, job, previewed) {
  const { summary, list: listed, groups: ids, keys } = s;
  const complete = job.state === 'done' && job.count === job.total && !job.lost && !previewed.missed && !previewed.incomplete
    && !previewed.more;
  if (complete && ids.size + keys.size === 0) {
    Object.assign(s, blank());
    return;
  }
  const kept = complete && listed && (keys.size > 0 || (listed.group && !ids.has(listed.group.id)));
  Object.assign(s, { list: kept ? listed : null, groups: new Set(), keys: new Set() });
  if (kept) listed.messages = listed.messages.filter((m) => !keys.has(m.key));
  if (kept && listed.group && keys.size > 0) listed.group.count -= job.count;
  if (!summary?.groups) return;
  summary.groups = summary.groups.filter((g) => g.count > 0 && !(complete && ids.has(g.id)));
  summary.handled = (summary.handled ?? 0) + (job.count ?? 0);
  summary.outdated ||= !complete || (keys.size > 0 && !listed.group);
}

function actions(t, q, s, writable, running) {
  const chosen = s.keys.size > 0 ? count(s.keys.size) : s.groups.size > 0 && count(s.groups.size, 'group');
  const labels = () => (s.keys.size > 0
    ? s.list.messages.filter((m) => s.keys.has(m.key)).map((m) => m.id || 'A message without an ID')
    : (s.summary?.groups ?? []).filter((g) => s.groups.has(g.id)).map((g) => label(s.summary.field, g)));
  const button = (action) => h('button', {
    id: action,
    class: verbs[action].danger && 'danger',
    disabled: Boolean(running) || isEdited(s) || (!writable && action !== 'export'),
    onclick: () => preview({
      request: { ...s.target, ...s.filter, action, groups: [...s.groups], ...(s.keys.size > 0 && { keys: [...s.keys] }) },
      topic: t, queue: q.name, labels: labels(), writable, own: s.own,
      only: [...describeShown(s), ...(s.target.include_undecided && (isSet(s.filter) || s.groups.size > 0) ? ['Also the undecided messages'] : [])],
      changed: (job, previewed) => forget(s, job, previewed),
    }),
  }, sentence(action), chosen ? '' : isSet(s.filter) ? ' matches' : ' all', s.waiting && ' now', '…');
  return [
    !writable && h('small.muted', s.waiting ? 'These actions need ' : 'Replay and purge need ', h('code', '--allow-writes')),
    isEdited(s) && h('small.muted', { role: 'status' }, 'The filter has changed: search or scan again'),
    chosen && h('strong', chosen, ' selected'),
    (s.waiting ? ['retry', 'dead-letter'] : ['replay', 'export', 'purge']).map(button),
  ];
}

// A selection is either groups or single messages.
function checkbox(set, other, id, text, running, tabindex) {
  const onchange = () => {
    other.clear();
    if (!set.delete(id)) set.add(id);
    redraw();
  };
  return h('td.check', h('input', { type: 'checkbox', tabindex, checked: set.has(id), disabled: Boolean(running), onchange, 'aria-label': 'Select ' + text }));
}

function groups(s, running) {
  const { groups: all, field: by, found, scanned, ended, handled, outdated } = s.summary;
  const select = (g) => checkbox(s.groups, s.keys, g.id, label(by, g), running);
  const peek = (g) => running || list(s, s.filter, s.submitted, g);
  return panel('Groups', `Scanned ${number(scanned)} of ${count(found)} at ${clock(ended)}${handled ? `; ${number(handled)} handled since` : ''}`,
    outdated && notice('warn', 'These counts are from before the last action: scan again to update them'),
    all?.length > 0 ? groupTable(s, running, select, peek) : empty(all ? 'No groups are left from this scan' : 'No messages found'), notes(s.summary.notes));
}

function messages(t, s, running) {
  const messageColumns = [
    [''], ['Message ID', (m) => m.id], ['>Attempts', (m) => m.attempts],
    s.waiting ? ['>Due', (m) => timeOf(m.waiting.due_at)] : ['>Replays', (m) => m.replays], ['>Failed', (m) => timeOf(m.set_aside_at)],
  ];
  const { messages: all, group, more, view, refusal } = s.list;
  const shown = pageOf(view, messageColumns, all);
  const opened = shown.includes(s.list.opened) ? s.list.opened : shown[0];
  const open = (m) => () => {
    s.list.opened = m;
    redraw();
  };
  // Tab stops only at the open row, and goes on to its message. The arrow keys reach the other rows.
  const tabindex = (m) => m !== opened && -1;
  const row = (m) => h('tr', { class: m === opened && 'current' },
    checkbox(s.keys, s.groups, m.key, m.id || 'message', running, tabindex(m)),
    h('td.wide', h('button.link', { 'data-row': true, tabindex: tabindex(m), onclick: open(m), 'aria-current': m === opened && 'true' }, name(m.id || '(no ID)')),
      !group && h('small.muted.block', h('bdi', (m.error || m.reason).slice(0, 100)))),
    h('td.num', m.attempts ?? '–'),
    s.waiting ? h('td.num', due(m.waiting.due_at)) : h('td.num', { class: !m.replays && 'muted' }, number(m.replays)),
    h('td.num', ago(m.set_aside_at)));
  const extent = group
    ? [`${number(all.length)} of ${number(Math.max(all.length, group.count))}: `, h('bdi', label(s.summary.field, group))]
    : (more ? 'The first ' : '') + count(all.length);
  return panel('Messages', extent,
    all.length === 0
      ? empty(group || s.filter.ids || s.filter.keys ? 'These messages are no longer here' : 'No messages found')
      : h('div.split', listing('messages', view, messageColumns, all, row), message(opened, t.group_title)),
    refusal && notice('warn', 'No more messages were loaded', h('p', sentence(refusal.error)),
      refusal.isGone && h('button', { id: 'list-again', disabled: Boolean(running), onclick: () => list(s, s.filter, s.submitted, group) }, 'List again')),
    more && !refusal?.isGone && h('p.actions.pager',
      h('button', { id: 'more', 'aria-disabled': running && 'true', onclick: () => running || loadMore(s) }, 'Load more'),
      h('span.muted', 'More messages match. Loading them scans the queue again.')),
    notes(s.list.notes));
}
