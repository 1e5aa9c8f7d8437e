// The recent actions of the action log.

import { h } from './dom.js';
import { ago, count, empty, name, notice, number, sentence } from './parts.js';
import { listing } from './table.js';

const view = { start: 0 };
const columns = [['When'], ['Who', (a) => a.user], ['Action', (a) => a.action], ['Queue', (a) => a.queue], ['Result'], ['Messages']];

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

// A group is shown by its error, if the log has that.
function option({ groups }, flag, values) {
  if (flag !== 'group' || !groups) return small(flag, ': ', values.length > 3 ? count(values.length, 'value') : values.join(', '));
  return [
    values.slice(0, 3).map((id) => h('small.block', groups[id] && [h('bdi', groups[id]), ' '], h('span.muted', 'group ', id))),
    values.length > 3 && small(`and ${count(values.length - 3, 'more group')}`),
  ];
}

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

const queues = (names) => h('details', h('summary', count(names.length, 'queue')), names.map((text) => small(name(text))));

function row(a) {
  const target = a.target ?? a.exchange ?? a.routing_key;
  const messages = a.messages ?? [];
  return h('tr', { 'data-key': a.batch ?? a.run },
    h('td', ago(a.time)),
    h('td', a.user ? name(a.user) : 'Unknown', small(a.via)),
    h('td', sentence(a.action), target && [' to ', name(target)], a.patch && small('patch ', a.patch),
      Object.entries(a.options ?? {}).map(([flag, values]) => option(a, flag, values ?? []))),
    h('td', a.queues?.length > 1 ? queues(a.queues) : [name(a.queue), small(a.scope)]),
    h('td', h('span.dot', { class: { done: 'good', stopped: 'bad' }[a.result] ?? 'warn' }, sentence(a.result ?? 'running or killed')),
      small(counts(a), instances(a)), a.cancelled_by ? small('cancelled by ', name(a.cancelled_by)) : small(a.error)),
    h('td', messages.length > 0 && h('details', h('summary', count(a.recorded)),
      messages.map((m) => small(name(m.id || '(no id)'), m.result !== 'done' && ` (${m.result})`)),
      a.recorded > messages.length && small('The file has the others, under ', a.batch ? `batch ${a.batch}` : `run ${a.run}`))));
}
