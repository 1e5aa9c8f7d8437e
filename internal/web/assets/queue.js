// A dead-letter or parked queue, or a topic's waiting retries: the groups, the messages and the selection. Only a button
// or Enter starts a scan.

import { actors, outcome, preview, progress, track, verbs } from './action.js';
import { linkTo, settingsOf, showsLink, updateAddress } from './address.js';
import { runJob } from './api.js';
import { h, redraw } from './dom.js';
import { asRequest, describe, field, idField, isEdited, isSet, resolved, timeFields, typedFilter, untyped } from './filter.js';
import { fieldOf, groupingFields, groupTable, label, timeOf } from './groups.js';
import { hasMessage, isPartial, linkNotice, notFound, reveal } from './linked.js';
import { knownID, message } from './message.js';
import { ago, clock, count, due, empty, gaps, name, notes, notice, number, panel, sentence } from './parts.js';
import { listing, pageOf, turnTo } from './table.js';

// What was scanned stays in memory, so that navigation never needs another scan. The groups, the list and every action
// cover only the messages that match filter. submitted has the fields as they were when that filter was read from them.
const states = new Map();
const blank = () => ({ scan: null, filter: {}, submitted: untyped(), summary: null, list: null, groups: new Set(), keys: new Set(), linked: null });

export function queue(t, { role, link }, { writable, accept_loss: acceptLoss }) {
  const waiting = role === 'waiting';
  const q = waiting ? t.retries : t.queues.find((other) => other.role === role);
  if (!q) return empty('This topic has no such queue');
  const key = `${t.id}/${role}`;
  if (!states.has(key)) {
    states.set(key, { ...blank(), own: new Set(), target: { topic: t.id, role }, waiting, typed: untyped(), by: '', header: '', links: 0 });
  }
  const s = states.get(key);
  if (s.list) s.list.shown = shownMessage(s);
  follow(s, link);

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
    s.linked && linkNotice(s.linked, running, () => openLink(s, s.linked)),
    running && h('div.notice', progress(running)),
    job && job.state !== 'running' && !scanned && outcome(job),
    s.scan && scanProblems(s.scan, acceptLoss),
    s.summary && groups(s, running),
    s.list && messages(t, s, running),
    !scanned && h('section.panel', waiting ? unscannedRetries(q) : unscanned(q)),
  ];
}

// queueBadge is the count in a queue's tab. The broker counts all messages of a shared queue, and only a scan tells
// how many are the topic's.
export function queueBadge(t, q) {
  const s = states.get(`${t.id}/${q.role}`);
  const summary = s?.summary;
  const isCurrent = summary?.scanned === q.messages && !summary?.handled && !summary?.outdated;

  let text = number(q.messages);
  if (isCurrent && hasOthers(s)) text = `${number(summary.count)} of ${text}`;
  else if (q.shared && q.messages > 0) text += ' shared';
  return h('span.badge', { class: q.messages > 0 && 'bad' }, text);
}

// hasOthers says that the groups leave out scanned messages, although there is no filter.
const hasOthers = (s) => Boolean(s.summary) && !s.waiting && !isSet(s.filter) && s.summary.count < s.summary.scanned;

// follow takes the view from the address when the user arrives, and afterwards keeps the address up to date.
function follow(s, link) {
  const hasArrived = link !== s.link;
  s.link = link;

  if (hasArrived && !showsLink(s, link)) {
    Object.assign(s, blank(), settingsOf(link, s.target), { opening: null });
    s.links++; // new fields replace those that the user has typed in
  }
  updateAddress(s, hasArrived);
}

const describeShown = (s) => describe(s.filter, s.listedIDs);

function extentOf({ replicas, missing, shared, messages: depth }) {
  if (replicas != null) return replicas > 0 && `· a scan asks ${replicas === 1 ? 'the instances at 1 address' : `the instances at ${number(replicas)} addresses`}`;
  return missing ? 'is missing' : depth != null && `has ${count(depth)}${shared ? ' and is shared with other topics' : ''}`;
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
    job.state === 'refused' && notice('warn', 'The scan did not start', error),
    job.state === 'failed' && notice('bad', 'The scan failed', error, notes(job.notes)),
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
  return h('div.tools', { 'data-key': `tools ${s.links}` },
    h('div',
      field(s, 'search', onEnter(search), { id: 'text', type: 'search', placeholder: hint, 'aria-label': hint }),
      idField(s),
      h('button', { id: 'search', onclick: search, 'aria-disabled': running && 'true' }, isSet(typedFilter(s)) ? 'Search' : 'List all')),
    timeFields(s, onEnter(group), !isEdited(s) && s.filter),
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
    // The selected groups stay, also those that the scan has not found, or the same button would act on all messages.
    const selected = s.summary?.field === by ? (s.summary.groups ?? []).filter((g) => s.groups.has(g.id)) : [];
    const gone = selected.filter((g) => !job.groups?.some(({ id }) => id === g.id)).map(asGone);

    Object.assign(s, blank(), {
      scan: job, filter: resolved(filter, job), submitted: filter, listedIDs: job.listed_ids,
      summary: { ...job, groups: gone.length > 0 ? [...(job.groups ?? []), ...gone] : job.groups, field: by, view: { start: 0 } },
      groups: new Set(selected.map((g) => g.id)),
    });
  }
  redraw();
}

const asGone = (g) => ({ ...g, isGone: true, count: 0, first: null, last: null, waiting: g.waiting && {} });

const listRequest = (group) => ({ action: 'messages', ...(group && { groups: [group.id] }) });

async function list(s, given, submitted, group) {
  const job = await scan(s, given, listRequest(group));
  if (!job) return;
  const filter = resolved(given, job);
  if (JSON.stringify(filter) !== JSON.stringify(s.filter)) Object.assign(s, blank(), { scan: job, filter });
  Object.assign(s, { submitted, listedIDs: job.listed_ids, linked: null });
  Object.assign(s, { list: { ...job, messages: job.messages ?? [], group, view: { start: 0 } }, keys: new Set() });
  redraw();
  if (group) document.querySelector('.messages [data-row]')?.focus();
}

// openLink repeats the scans that led to a link's view, and opens its message. If a scan fails, the link waits again.
async function openLink(s, link) {
  s.linked = null;
  s.opening = link;
  const isOnTrack = () => s.opening === link && (!s.scan || s.scan.state === 'done');

  s.scan = null;
  if (link.has('by')) await summarize(s);
  if (isOnTrack()) await listLinked(s, link);
  if (isOnTrack() && hasMessage(link)) await openMessage(s, { id: link.get('id'), key: link.get('key') });
  if (s.opening !== link) return; // the user has followed another link

  const isOpen = isOnTrack();
  s.opening = null;
  s.linked = isOpen ? null : link;
  redraw();
  if (isOpen) reveal(link);
}

async function listLinked(s, link) {
  const group = s.summary?.groups?.find((g) => g.id === link.get('list'));
  const isSearch = !link.has('by') && isSet(typedFilter(s));

  if (group) await list(s, s.filter, s.submitted, group);
  else if (link.get('list') === 'all' || isSearch) await list(s, s.summary ? s.filter : typedFilter(s), typedFilter(s));
}

// openMessage opens the message of a link. It may be further back than the list goes, or may have failed again with
// another error, so it is fetched beside the view.
async function openMessage(s, wanted) {
  const hasKey = (m) => m.key === wanted.key;
  const lookup = wanted.id ? { ids: [wanted.id] } : { keys: [wanted.key] };

  // Without a view, the message is the filter, so that no button beside it acts on the whole queue.
  if (!s.summary && !s.list) {
    await list(s, lookup, untyped());
    if (s.list?.messages.some(hasKey)) open(s, s.list.messages.find(hasKey));
    return;
  }

  if (s.list?.messages.some(hasKey)) {
    open(s, s.list.messages.find(hasKey));
    return;
  }

  const job = await scan(s, lookup, listRequest());
  if (!job || (!s.summary && !s.list)) return;
  s.list ??= { isLookup: true, messages: [], view: { start: 0 } };

  const found = job.messages?.find(hasKey) ?? job.messages?.[0];
  if (!found) {
    s.list.absent = { ...wanted, job };
    return;
  }

  const listed = s.list.messages.find((m) => m.key === found.key);
  if (!listed) {
    s.list.fetched = found;
    s.list.messages.unshift(found);
  }
  open(s, listed ?? found);
}

function open(s, m) {
  s.list.opened = m;
  s.list.absent = null;
  turnTo(s.list.view, messageColumns(s), s.list.messages, m);
}

// withoutFetched leaves out the message that a link has added to a list. From then on it is an ordinary row.
function withoutFetched(listed, loaded) {
  const index = loaded.findIndex((m) => m.key === listed.fetched?.key);
  if (index < 0) return loaded;

  listed.fetched = null;
  return loaded.toSpliced(index, 1);
}

async function loadMore(s) {
  const old = s.list;
  const job = await scan(s, s.filter, { ...listRequest(old.group), after: old.id });
  // A refusal is drawn beside the button, because the top of the page is out of sight.
  old.refusal = s.scan.state === 'refused' && s.scan;
  if (old.refusal) s.scan = null;
  if (job) {
    const loaded = job.messages ?? [];
    Object.assign(old, { id: job.id, more: job.more, notes: job.notes, messages: old.messages.concat(withoutFetched(old, loaded)) });
  }
  redraw();
}

// forget takes the messages of an action out of the scan, and keeps the rest. Groups that it cannot correct are marked.
function forget(s, job, previewed) {
  const { summary, list: listed, groups: ids, keys } = s;
  const hasHandledPreview = job.state === 'done' && job.count === job.total && !job.lost;
  const isPreviewWhole = !previewed.missed && !previewed.incomplete && !previewed.more;
  if (summary) summary.handled = (summary.handled ?? 0) + (job.count ?? 0);

  // The selection stays while some of its messages may remain, or the same button would act on all messages.
  if (!hasHandledPreview || !isPreviewWhole) {
    if (summary) summary.outdated = true;
    if (keys.size > 0) listed.outdated = true;
    else s.list = null;
    return;
  }

  if (ids.size + keys.size === 0) {
    Object.assign(s, blank());
    return;
  }

  if (keys.size > 0) {
    listed.messages = listed.messages.filter((m) => !keys.has(m.key));
    // The message that a link has added may be in another group.
    if (listed.group && !keys.has(listed.fetched?.key)) listed.group.count -= job.count;
    else if (summary) summary.outdated = true;
  } else if (!listed?.group || ids.has(listed.group.id)) {
    s.list = null;
  }

  // A handled group keeps its row, because later arrivals may be in it.
  for (const group of summary?.groups ?? []) {
    if (ids.has(group.id)) group.count = 0;
  }
  Object.assign(s, { groups: new Set(), keys: new Set() });
}

function actions(t, q, s, writable, running) {
  const chosen = s.keys.size > 0 ? count(s.keys.size) : s.groups.size > 0 && count(s.groups.size, 'group');
  const labels = () => (s.keys.size > 0
    ? s.list.messages.filter((m) => s.keys.has(m.key)).map((m) => knownID(m) || 'A message without an ID')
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
  const { groups: all, field: by, found, scanned, count: matched, ended, handled, outdated } = s.summary;
  const select = (g) => checkbox(s.groups, s.keys, g.id, label(by, g), running);
  const peek = (g) => running || list(s, s.filter, s.submitted, g);
  const extent = [
    `Scanned ${number(scanned)} of ${count(found)} at ${clock(ended)}`,
    isSet(s.filter) && `${number(matched)} ${matched === 1 ? 'matches' : 'match'}`,
    hasOthers(s) && `${number(matched)} ${matched === 1 ? 'belongs' : 'belong'} to this topic`,
    handled > 0 && `${number(handled)} handled since`,
  ];
  const hasHandledGroup = all?.some((g) => g.count <= 0 && !g.isGone);
  return panel('Groups', extent.filter(Boolean).join('; '),
    outdated && notice('warn', 'These counts are from before the last action: scan again to update them'),
    all?.length > 0 ? groupTable(s, running, select, peek) : empty(isPartial(s.summary) ? 'Not found among the scanned messages' : 'No messages found'),
    hasHandledGroup && h('p.muted', 'A handled group can have later arrivals: scan again to count them.'),
    notes(s.summary.notes));
}

const messageColumns = (s) => [
  [''], ['Message ID', knownID], ['>Attempts', (m) => m.attempts],
  s.waiting ? ['>Due', (m) => timeOf(m.waiting.due_at)] : ['>Replays', (m) => m.replays], ['>Failed', (m) => timeOf(m.set_aside_at)],
];

// shownMessage is the message that the user has opened, or else the first one of the page.
function shownMessage(s) {
  const page = pageOf(s.list.view, messageColumns(s), s.list.messages);
  return page.includes(s.list.opened) ? s.list.opened : page[0];
}

// absentMessage takes the place of a link's message that was not found beside the view.
function absentMessage(t, s, running) {
  const { absent } = s.list;
  const tryAgain = async () => {
    await openMessage(s, absent);
    redraw();
  };
  return notFound(t, absent.job, { gone: 'The linked message is no longer here', id: absent.id, running, tryAgain });
}

function emptyList(t, s, running) {
  const { ids, keys, id_list: pasted } = s.filter;
  const { group } = s.list;

  let gone = 'No messages found';
  if (ids || keys) gone = 'The linked message is no longer here';
  else if (group) gone = 'These messages are no longer here';

  const id = ids?.[0] ?? pasted?.match(/^\s*([^\s,;]+)\s*$/)?.[1];
  return notFound(t, s.list, { gone, id, running, tryAgain: () => list(s, s.filter, s.submitted, group) });
}

function listExtent(s) {
  const { messages: all, group, more, fetched, isLookup } = s.list;
  if (isLookup) return 'Only the linked message';

  const n = all.filter((m) => m !== fetched).length;
  const listed = group
    ? [`${number(n)} of ${number(Math.max(n, group.count))}: `, h('bdi', label(s.summary.field, group))]
    : (more ? 'The first ' : '') + count(n);
  return [listed, n < all.length && ', and the linked message'];
}

function messages(t, s, running) {
  const { messages: all, group, more, view, refusal, shown, fetched, absent } = s.list;
  const opened = absent ? null : shown;
  const onOpen = (m) => () => {
    open(s, m);
    redraw();
  };
  // Tab stops only at the open row, and goes on to its message. The arrow keys reach the other rows.
  const tabindex = (m) => m !== shown && -1;
  const row = (m) => h('tr', { class: m === opened && 'current' },
    checkbox(s.keys, s.groups, m.key, knownID(m) || 'message', running, tabindex(m)),
    h('td.wide', h('button.link', { 'data-row': true, tabindex: tabindex(m), onclick: onOpen(m), 'aria-current': m === opened && 'true' }, name(knownID(m) || '(no ID)')),
      m === fetched && h('span.badge', 'linked'),
      (!group || m === fetched) && h('small.muted.block', h('bdi', (m.error || m.reason).slice(0, 100)))),
    h('td.num', m.attempts ?? '–'),
    s.waiting ? h('td.num', due(m.waiting.due_at)) : h('td.num', { class: !m.replays && 'muted' }, number(m.replays)),
    h('td.num', ago(m.set_aside_at)));
  const detail = absent ? absentMessage(t, s, running) : opened && message(opened, t.group_title, linkTo(s, opened));
  return panel('Messages', listExtent(s),
    s.list.outdated && notice('warn', 'This list is from before the last action: some of these messages have left'),
    all.length === 0
      ? detail ?? emptyList(t, s, running)
      : h('div.split', listing('messages', view, messageColumns(s), all, row), detail),
    refusal && notice('warn', 'No more messages were loaded', h('p', sentence(refusal.error)),
      refusal.isGone && h('button', { id: 'list-again', disabled: Boolean(running), onclick: () => list(s, s.filter, s.submitted, group) }, 'List again')),
    more && !refusal?.isGone && h('p.actions.pager',
      h('button', { id: 'more', 'aria-disabled': running && 'true', onclick: () => running || loadMore(s) }, 'Load more'),
      h('span.muted', 'More messages match. Loading them scans the queue again, and Scan counts them.')),
    notes(s.list.notes));
}
