// The failed messages of all topics: their causes, and a replay of some causes or a range of times.

import { actors, limitOf, nothingFound, outcome, progress, rateOf, track } from './action.js';
import { linkToMatches } from './address.js';
import { runJob } from './api.js';
import { h, redraw } from './dom.js';
import { asRequest, describe, field, resolved, timeFields, typedFilter } from './filter.js';
import { label, timeOf } from './groups.js';
import { ago, count, empty, gaps, name, notes, notice, number, panel, roles, sentence } from './parts.js';
import { listing } from './table.js';

const states = {}; // by role
const own = new Set();

const blank = (role) => ({
  role,
  typed: { search: '', newer_than: '', older_than: '' },
  pace: { typed: { limit: '', rate: '' } },
  checked: new Map(), // groups by id; only the user unticks one, because no tick means all causes
  isSplit: false, // by whole errors, and not only by their innermost parts
  groupsView: { start: 0 },
  topicsView: { start: 0 },
});

// A result remembers the fields that it was made from, and offers no action while they differ.
const scanFields = (s) => JSON.stringify(typedFilter(s));
const previewFields = (s) => JSON.stringify([typedFilter(s), [...s.checked.keys()].sort(), s.pace.typed.limit]);

const run = (s, path, body) => runJob(path, body, (job) => {
  s.job = job;
  track(own, job);
  redraw();
});

const start = (s, action, request) => run(s, 'jobs', { all_topics: true, role: s.role, action, ...asRequest(request) });

async function scan(s) {
  const filter = typedFilter(s);
  const fields = scanFields(s);
  Object.assign(s, { summary: null, preview: null });

  const job = await start(s, 'summary', { ...filter, by: s.isSplit ? ['cause', 'error'] : [] });
  if (job.state === 'done') s.summary = { ...job, fields, filter: resolved(filter, job) };
  redraw();
}

async function preview(s) {
  const fields = previewFields(s);
  s.preview = null;

  const job = await start(s, 'replay', { ...s.summary.filter, groups: [...s.checked.keys()], limit: limitOf(s.pace.typed) });
  if (job.state === 'done') s.preview = { ...job, fields };
  showQuestion();
}

function showQuestion() {
  redraw();
  document.querySelector('#question')?.scrollIntoView({ block: 'nearest' });
}

async function replay(s) {
  const previewed = s.preview;
  s.preview = null;

  const job = await run(s, `jobs/${previewed.id}/confirm`, { rate: rateOf(s.pace.typed) });
  if (job.state === 'refused') {
    s.preview = { ...previewed, refusal: job };
    s.job = previewed;
    showQuestion();
    return;
  }

  s.summary = null;
  redraw();
  document.querySelector('main h1')?.scrollIntoView({ block: 'nearest' });
}

export function allTopics(role, { topics, writable, all_topics_job: latest }) {
  const s = states[role] ??= blank(role);
  const foreign = latest?.role === role && !own.has(latest.id) && latest; // from another tab, or from before a reload
  const job = foreign?.state === 'running' ? foreign : s.job ?? foreign;
  const running = job?.state === 'running';
  const onEnter = (event) => {
    if (event.key === 'Enter' && !running) scan(s);
  };
  const hint = 'Search bodies, headers and errors';

  return [
    h('div.title', h('h1', 'Recover all topics'), h('span.muted', count(topics.length, 'topic'))),
    h('nav.tabs', { 'aria-label': 'Queues' }, ['dead_letter', 'parked']
      .filter((other) => other === role || topics.some((t) => t.last[other] != null))
      .map((other) => h('a', { href: '#/all/' + other, 'aria-current': other === role && 'page' }, roles[other]))),
    h('div.tools', { 'data-key': 'tools' },
      h('div', field(s, 'search', onEnter, { type: 'search', placeholder: hint, 'aria-label': hint })),
      timeFields(s, onEnter, s.summary?.fields === scanFields(s) && s.summary.filter),
      h('button', { id: 'scan', class: !s.summary && 'primary', disabled: running, onclick: () => scan(s) },
        s.summary ? 'Scan again' : 'Scan')),
    !job && empty('Find a common cause', h('p', 'A scan groups the messages of every topic, and leaves them in their queues.')),
    job && (running ? progress(job) : ending(s, job)),
    s.summary && summary(s, writable, running),
  ];
}

// ending reports a replay, or a scan that did not finish.
function ending(s, job) {
  if (job.state === 'unknown') return outcome(job);
  if (job.action === 'replay' && !job.preview) return [outcome(job), topicTable(s, job, ['selected', 'moved'])];

  const title = { refused: 'The job did not start', cancelled: 'The scan was cancelled', failed: 'The scan failed' }[job.state];
  return title && [notice('warn', title, job.state === 'cancelled' ? actors(job) : h('p', sentence(job.error))), gaps(job), notes(job.notes)];
}

function summary(s, writable, running) {
  const previewed = s.preview?.fields === previewFields(s) && s.preview;
  const shown = previewed || s.summary;
  const isEdited = s.summary.fields !== scanFields(s);
  const hasMatches = s.summary.count > 0;

  return [
    describe(s.summary.filter).map((text) => h('p.muted', text)),
    gaps(shown),
    hasMatches ? groupTable(s, running) : empty('The scan found no matching messages'),
    isEdited && notice('warn', 'The filter has changed: scan again'),
    hasMatches && !writable && h('p.muted', 'To replay, restart redeliver ui with --allow-writes.'),
    hasMatches && writable && !isEdited && replayFields(s, running, previewed),
    topicTable(s, shown, previewed ? ['selected'] : []),
    notes(shown.notes),
    previewed && !running && question(s),
  ];
}

function groupTable(s, running) {
  const columns = [
    [''], ['>Count', (g) => g.count], ['Error', (g) => label('', g)], ['Cause', (g) => g.cause],
    ['>First', (g) => timeOf(g.first)], ['>Last', (g) => timeOf(g.last)],
  ];
  const toggle = (g) => () => {
    if (!s.checked.delete(g.id)) s.checked.set(g.id, g);
    redraw();
  };
  const row = (g) => h('tr', { 'data-key': g.id },
    h('td.check', h('input', {
      type: 'checkbox', 'data-row': true, checked: s.checked.has(g.id), onchange: toggle(g), 'aria-label': 'Select ' + label('', g),
    })),
    h('td.num', h('strong', number(g.count))),
    h('td.wide', h('bdi', { title: g.example }, label('', g)), errorsOf(g), topicsOf(g)),
    h('td', h('bdi', g.cause || '–')),
    h('td.num', ago(g.first)),
    h('td.num', ago(g.last)));

  const gone = [...s.checked.values()]
    .filter((g) => !s.summary.groups.some(({ id }) => id === g.id))
    .map((g) => ({ ...g, count: 0, topics: null, errors: null, first: null, last: null }));

  return panel('Causes', `${number(s.summary.count)} of ${count(s.summary.found)}`,
    splitter(s, running),
    listing('groups', s.groupsView, columns, [...s.summary.groups, ...gone], row));
}

const errorsOf = ({ errors, more_errors: hasMore }) => errors && h('small.block',
  h('strong', hasMore ? `More than ${errors.length} different errors:` : `${errors.length} different errors:`),
  errors.map((text) => h('bdi.block', text)));

// splitter changes the grouping. A tick belongs to one grouping, and dropping it would select all causes.
function splitter(s, running) {
  if (!s.isSplit && !s.summary.groups.some((g) => g.errors)) return null;

  const hasTicks = s.checked.size > 0;
  const onclick = () => {
    s.isSplit = !s.isSplit;
    scan(s);
  };
  return h('p.actions.pager',
    h('button', { id: 'split', disabled: running || hasTicks, onclick }, s.isSplit ? 'Join by innermost error' : 'Split by whole error'),
    h('span.muted', hasTicks ? 'To change the rows, first clear their ticks.' : 'This scans the queues again.'));
}

function topicsOf({ topics }) {
  const listed = 5;
  const names = Object.keys(topics ?? {}).sort();
  const more = names.length > listed ? ` and ${number(names.length - listed)} more` : '';
  return names.length > 0 && h('small.muted.block', { title: names.join(', ') }, 'in ', h('bdi', names.slice(0, listed).join(', ')), more);
}

const countHeadings = { matched: '>Matched', selected: '>Selected', moved: '>Replayed' };

function topicTable(s, { topics }, moreCounts) {
  if (!topics) return null;

  const counts = ['matched', ...moreCounts];
  const hasScopes = new Set(topics.map((t) => t.scope)).size > 1;
  const columns = [['Topic', (t) => t.topic], ['Queue', (t) => t.queue], ...counts.map((key) => [countHeadings[key], (t) => t[key]])];
  const title = (t) => (t.topic ? name(t.topic) : h('span.muted', 'Unknown'));
  const link = (t) => linkToMatches({ topic: t.id, role: s.role }, s.summary?.filter ?? {});
  const row = (t) => h('tr',
    h('td.wide', t.id ? {} : { 'data-row': true, tabindex: -1 },
      t.id ? h('a', { href: link(t), 'data-row': true }, title(t)) : title(t),
      t.group && h('small.muted.block', 'group ', name(t.group)),
      t.error && notice('bad', 'Failed', h('p', sentence(t.error)))),
    h('td', name(t.queue), hasScopes && h('small.muted.block', t.scope)),
    counts.map((key) => h('td.num', number(t.matched > 0 ? t[key] : null))));

  return panel('Topics', '', listing('counts', s.topicsView, columns, topics, row));
}

function replayFields(s, running, previewed) {
  const badLimit = Number.isNaN(limitOf(s.pace.typed));
  const badRate = Number.isNaN(rateOf(s.pace.typed));
  const input = (key, text, isBad) => h('label.muted', text, ' ',
    field(s.pace, key, null, { size: 8, placeholder: 'No limit', inputmode: 'decimal', 'aria-invalid': isBad && 'true' }));

  return h('div.actions', { 'data-key': 'replay' },
    input('limit', 'Most messages', badLimit),
    input('rate', 'Messages per second', badRate),
    h('button', { id: 'preview', class: !previewed && 'primary', disabled: running || badLimit, onclick: () => preview(s) },
      s.checked.size > 0 ? `Replay ${count(s.checked.size, 'cause')}…` : 'Replay all causes…'),
    (badLimit || badRate) && h('small.invalid', { role: 'alert' }, 'Enter a number above 0, such as 10, or leave the field empty.'));
}

function question(s) {
  const n = s.preview.count;
  if (n === 0) return notice('warn', s.preview.blocked > 0 ? nothingFound(s.preview) : 'The preview found no messages to replay');

  const { refusal } = s.preview;
  const topics = s.preview.topics.filter((t) => t.selected > 0).length;
  return h('div.actions', { id: 'question', 'data-key': 'question' },
    refusal && notice('warn', 'The replay did not start', h('p', sentence(refusal.error))),
    refusal?.isGone ? h('button.primary', { id: 'preview-again', onclick: () => preview(s) }, 'Preview again') : [
      h('p.grow', { role: 'status' }, h('strong', count(n)),
        ` will go back to ${count(topics, 'topic')} with a new retry count. Messages that arrive later are not included.`),
      h('button.primary', { id: 'confirm', disabled: Number.isNaN(rateOf(s.pace.typed)), onclick: () => replay(s) }, `Replay ${count(n)}`),
    ]);
}
