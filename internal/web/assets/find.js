// The form that finds a message by its ID, in one topic or in all, and its answer.

import { progress } from './action.js';
import { runJob } from './api.js';
import { h, redraw } from './dom.js';
import { field } from './filter.js';
import { ago, due, name, notes, notice, sentence } from './parts.js';
import { table } from './table.js';

const states = new Map(); // by topic; '' is all topics

function stateOf(topic) {
  if (!states.has(topic)) states.set(topic, { topic, typed: { message_id: '' }, readsHolds: false, job: null });
  return states.get(topic);
}

function find(s) {
  const id = s.typed.message_id.trim();
  if (!id || s.job?.state === 'running') return;

  runJob('find', { id, topic: s.topic, hold_queues: s.readsHolds }, (job) => {
    s.job = job;
    redraw();
  });
}

// findIn opens a topic's page, and searches for an ID there.
export function findIn(topic, id) {
  const s = stateOf(topic);
  s.typed.message_id = id;
  location.hash = '#/topics/' + topic;
  find(s);
}

export function finder(topic, hasHoldQueues) {
  const s = stateOf(topic);
  const running = s.job?.state === 'running';
  const onEnter = (event) => {
    if (event.key === 'Enter' && !event.isComposing) find(s);
  };
  const toggle = () => {
    s.readsHolds = !s.readsHolds;
    redraw();
  };

  return [
    h('div.tools.find', { 'data-key': 'find ' + topic }, h('div',
      field(s, 'message_id', onEnter, { placeholder: 'Message ID', 'aria-label': 'Message ID' }),
      h('button', { id: 'find', onclick: () => find(s), 'aria-disabled': running && 'true' }, 'Find message'),
      hasHoldQueues && h('label.muted', { title: 'A scan can use up the deliveries of waiting retries' },
        h('input', { id: 'hold-queues', type: 'checkbox', checked: s.readsHolds, onchange: toggle }), ' Read hold queues'))),
    s.job && (running ? h('div.notice', progress(s.job)) : answer(s.job)),
  ];
}

function answer({ state, error, trace }) {
  if (state === 'cancelled') return notice('warn', 'The search was cancelled');
  if (!trace) return notice('warn', state === 'refused' ? 'The search did not start' : 'The search failed', h('p', sentence(error)));

  return h('section.panel.trace', { role: 'status' },
    h('header', h('h2', 'Message ', name(trace.id), trace.topics.length === 0 && ' was not found'),
      trace.incomplete && h('span.badge.warn', 'The result is incomplete')),
    trace.topics.map(topicTrace),
    notes(trace.notes));
}

const tones = { acked: 'good', dead_lettered: 'bad', parked: 'bad', discarded: 'bad' };
const word = (value) => sentence(value.replaceAll('_', '-'));

const topicTrace = (t) => [
  h('p', h('strong.dot', { class: tones[t.state] ?? 'warn' }, word(t.state)),
    t.topic && [' in topic ', name(t.topic)], t.consumer_group && [', group ', name(t.consumer_group)], '. ',
    t.summary, t.due_at && [' It is due ', due(t.due_at), '.']),
  t.attempts.length > 0 && table('attempts', ['>Attempt', 'Time', 'Instance', 'Outcome', 'Error'], t.attempts.map((a) => h('tr',
    h('td.num', a.attempt ?? '–'),
    h('td', ago(a.time)),
    h('td', a.instance ? name(a.instance) : '–'),
    h('td', word(a.outcome)),
    h('td.wide', h('bdi', a.error ?? ''))))),
];
