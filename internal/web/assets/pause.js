// The buttons and the dialog that pause and resume the running instances of a topic.

import { post } from './api.js';
import { h, redraw } from './dom.js';
import { count, loading, name, notes, notice, sentence } from './parts.js';

let current = null; // the open dialog

function open(topic, action) {
  current = { topic, action, length: '', opener: document.activeElement };
  redraw();
}

function close() {
  const opener = current?.opener;
  current = null;
  redraw();
  (opener?.isConnected ? opener : document.querySelector('main')).focus();
}

addEventListener('hashchange', () => {
  if (!current?.isRunning) current = null;
});

async function confirm(d) {
  Object.assign(d, { isRunning: true, error: null });
  redraw();
  try {
    d.result = await post(`topics/${d.topic.id}/${d.action}`, { for: d.length.trim() });
  } catch (error) {
    d.error = error;
  }
  d.isRunning = false;
  redraw();
}

export const pauseButtons = (topic, { writable }) => writable && topic.retries?.replicas > 0 && [
  h('span.grow'),
  h('button', { id: 'pause', onclick: () => open(topic, 'pause') }, 'Pause…'),
  h('button', { id: 'resume', onclick: () => open(topic, 'resume') }, 'Resume…'),
];

function question(d) {
  if (d.action === 'resume') {
    return h('p.lead', 'The instances will subscribe again. A pause by the manifest or by the application stays.');
  }

  const oninput = (event) => {
    d.length = event.target.value;
  };
  return [
    h('p.lead', 'The instances will start no new call, and unsubscribe. Running calls finish.'),
    h('p', 'The pause ends with each process and skips new instances. For a lasting one, set ', h('code', 'paused = true'), '.'),
    h('div.fields', h('label.all', 'Resume after', h('input', {
      id: 'length', type: 'text', value: d.length, autocomplete: 'off', spellcheck: 'false', placeholder: 'Never. Example: 30m', oninput,
    }))),
  ];
}

// Without a status, the request may have reached the server.
const failure = ({ status, message }) => notice(status ? 'warn' : 'bad',
  status ? 'The action did not start' : 'The result is unknown', h('p', sentence(message)));

function outcome({ topics: [topic], missed, complete, error, notes: remarks }) {
  return [
    notice(complete && !error ? 'good' : 'warn', sentence(topic.summary), error && h('p', sentence(error))),
    missed.length > 0 && notice('bad', `Missed ${count(missed.length, 'instance')}`,
      missed.map((m) => h('p', name(m.address), ': ', m.error))),
    notes(remarks),
  ];
}

export function pauseDialog() {
  const d = current;
  if (!d) return null;

  const oncancel = (event) => {
    if (d.isRunning) event.preventDefault();
  };
  return h('dialog', { 'data-key': 'pause', 'aria-labelledby': 'dialog-title', oncancel, onclose: d.isRunning ? redraw : close },
    h('h2', { id: 'dialog-title' }, sentence(d.action), ' ', name(d.topic.topic)),
    h('small.muted.block', d.topic.location),
    d.isRunning ? loading('Waiting for the instances…') : [
      d.result ? outcome(d.result) : question(d),
      d.error && failure(d.error),
      h('div.actions', { 'data-key': 'end' },
        h('span.grow'),
        h('button', { id: 'close', onclick: close }, d.result ? 'Close' : 'Cancel'),
        !d.result && h('button.primary', { id: 'confirm', onclick: () => confirm(d) }, sentence(d.action))),
    ]);
}
