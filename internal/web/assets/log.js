// The recent actions of the action log.

import { h } from './dom.js';
import { ago, count, empty, name, notice, number, sentence } from './parts.js';
import { listing } from './table.js';

const view = { start: 0 };
const columns = [['When'], ['Who', (a) => a.user], ['Action', (a) => a.action], ['Topic and queue', (a) => a.topic || a.queue], ['Result'], ['Messages']];

export function log({ actions, skipped, problem }) {
  return [
    h('div.title', h('h1', 'Recent actions'), h('span.muted', 'The latest 100 in the action log')),
    skipped > 0 && notice('warn', `${count(skipped, 'line')} of the log could not be read`,
      h('p', 'Such a line is damaged, is not UTF-8, or comes from a newer redeliver.')),
    problem ? notice('bad', sentence(problem)) : h('section.panel', actions?.length
      ? listing('log', view, columns, actions, row)
      : empty('No actions yet', h('p', 'Every action that changes messages or pauses a topic appears here.'))),
  ];
}

const small = (...content) => h('small.muted.block', content);

// firstOf draws the first items of a list, and counts the others.
const firstOf = (items, draw, total = items.length) => [
  items.slice(0, 3).map(draw), total > 3 && items.length > 0 && small(`and ${number(total - Math.min(3, items.length))} more`),
];

const errorLine = (text, title) => h('small.block', h('bdi', { title }, text));

// Keys and the ids of groups mean nothing to a reader, so the messages' ids and errors take their place.
function option(a, flag, values) {
  switch (flag) {
    case 'key':
      return a.recorded > 0
        ? firstOf(a.messages, (m) => small('message ', name(m.id || '(no id)')), a.recorded)
        : small(count(values.length, 'selected message'));
    case 'group':
      return hasGroupErrors(a) ? firstOf(values, (id) => errorLine(a.groups[id], 'Group ' + id))
        : small(h('span', { title: values.join(', ') }, count(values.length, 'selected group')));
    default:
      return small(flag, ': ', values.length > 3 ? count(values.length, 'value') : values.join(', '));
  }
}

const hasGroupErrors = ({ options, groups }) => options?.group?.every((id) => groups?.[id]);

// counts leaves out each zero, except the done messages of a run that did fewer than were confirmed.
function counts({ counts: all = {}, confirmed }) {
  const isShort = all.done < confirmed;
  return Object.entries(all)
    .map(([what, n]) => (what === 'done' && isShort ? `${number(n)} of ${number(confirmed)} done` : n > 0 && `${number(n)} ${what}`))
    .filter(Boolean).join(', ');
}

// instances counts those of a pause or a resume.
const instances = ({ instances: done = [], missed_instances: missed = [] }) => [
  done.length > 0 && count(done.length, 'instance'), missed.length > 0 && `${number(missed.length)} missed`,
].filter(Boolean).join(', ');

// place names the topics and queues. A batch has no lines for the queues that it did not reach.
function place({ topic, topics = [], queue, queues = [], scope, preview }) {
  const total = Math.max(queues.length, preview?.queues ?? 0);
  if (total <= 1 && topics.length <= 1) return [name(topic || queue), topic && topic !== queue && small(name(queue)), small(scope)];

  return [
    firstOf(topics, (text) => h('div', name(text))),
    h('details', h('summary', count(total, 'queue')), queues.map((text) => small(name(text))),
      total > queues.length && small(`${number(total - queues.length)} not reached`)),
  ];
}

// leftOut reports what the preview of an action could not select. Its missed messages are in the counts.
const leftOut = ({ left, incomplete } = {}) => [
  left > 0 && small(`${count(left)} could not be replayed`), incomplete && small('the scan was incomplete'),
];

function row(a) {
  const target = a.target ?? a.exchange ?? a.routing_key;
  const messages = a.messages ?? [];
  return h('tr', { 'data-key': a.batch ?? a.run },
    h('td', ago(a.time)),
    h('td', a.user ? name(a.user) : 'Unknown', small(a.via)),
    h('td', sentence(a.action), target && [' to ', name(target)], a.patch && small(h('span', { title: 'Digest ' + a.patch }, 'with a patch')),
      Object.entries(a.options ?? {}).map(([flag, values]) => option(a, flag, values ?? [])),
      !hasGroupErrors(a) && firstOf(a.errors ?? [], (text) => errorLine(text))),
    h('td', place(a)),
    h('td', h('span.dot', { class: { done: 'good', stopped: 'bad' }[a.result] ?? 'warn' }, sentence(a.result ?? 'running or killed')),
      small(counts(a), instances(a)), leftOut(a.preview),
      a.cancelled_by ? small('cancelled by ', name(a.cancelled_by)) : small(a.error)),
    h('td', messages.length > 0 && h('details', h('summary', count(a.recorded)),
      messages.map((m) => small(name(m.id || '(no id)'), m.result !== 'done' && ` (${m.result})`)),
      a.recorded > messages.length && small('The file has the others, under ', a.batch ? `batch ${a.batch}` : `run ${a.run}`))));
}
