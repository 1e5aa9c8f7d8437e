// The dialog for replay, export and purge: preview, confirmation, progress and result.

import { cancelJob, request, runJob } from './api.js';
import { h, redraw } from './dom.js';
import { clock, count, name, notes, notice, number, sentence } from './parts.js';

const verbs = {
  replay: { doing: 'Replaying', done: 'Replayed' },
  export: { doing: 'Exporting', done: 'Exported' },
  purge: { doing: 'Purging', done: 'Purged' },
};

let current = null; // the open dialog

const report = (d) => (job) => {
  d.job = job;
  d.own.add(job.id);
  redraw();
};

export async function preview(options) {
  const d = current = { ...options, opener: document.activeElement };
  d.preview = await runJob('jobs', d.request, report(d));
  redraw();
}

async function confirm(d) {
  d.confirmed = true;
  const job = await runJob(`jobs/${d.preview.id}/confirm`, null, report(d));
  if (d.request.action !== 'export') {
    d.changed();
  } else if (job.state === 'done') {
    await save(d, job).catch((error) => { d.job = { ...job, state: 'failed', error: error.message }; });
  }
  redraw();
}

// save hands the file to the browser only after all of it has arrived.
async function save(d, job) {
  const href = URL.createObjectURL(await (await request('GET', `jobs/${job.id}/file`)).blob());
  const partial = d.preview.scanned < d.preview.found ? '-partial' : '';
  d.file = `${d.queue.replace(/[^\w.-]/g, '_')}-${job.ended.slice(0, 19).replace(/[-:]/g, '')}${partial}.jsonl`;
  h('a', { href, download: d.file }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

function close() {
  const opener = current?.opener;
  current = null;
  redraw();
  (opener?.isConnected ? opener : document.querySelector('main')).focus();
}

export function progress(job) {
  const doing = (!job.preview && verbs[job.action]?.doing) || (job.id ? 'Scanning' : 'Starting');
  return h('div.actions.running',
    h('span', { role: 'status' }, doing, job.total ? ` ${number(job.done)} of ${number(job.total)}` : '…'),
    h('progress.grow', job.total ? { value: job.done, max: job.total } : {}),
    h('button', { 'data-key': 'cancel', onclick: () => job.id && cancelJob(job) }, 'Cancel'));
}

// outcome reports a replay, export or purge that has ended, however far it got.
export function outcome(job) {
  const error = job.error && !job.error.endsWith('cancelled') && h('p', sentence(job.error));
  if (job.action === 'export' && job.state !== 'done') return notice('bad', `The export ${job.state === 'failed' ? 'failed' : 'was cancelled'}: no file was saved`, error);
  if (job.unknown) return notice('bad', job.id ? 'The result is unknown: check the terminal' : 'The job did not start', error);
  const rest = job.total - job.count - job.failed - job.unconfirmed;
  const complete = job.state === 'done' && job.count === job.total;
  return notice(complete ? 'good' : job.state === 'failed' ? 'bad' : 'warn',
    [{ cancelled: 'Cancelled. ', failed: 'Failed. ' }[job.state], `${verbs[job.action].done} ${complete ? '' : number(job.count) + ' of '}${count(job.total)} at ${clock(job.ended)}`],
    job.failed > 0 && h('p', `${count(job.failed)} failed and stayed in the queue.`),
    job.unconfirmed > 0 && h('p', `${count(job.unconfirmed)} had no confirmation, and may be in both queues.`),
    rest > 0 && h('p', job.state === 'done' ? `${count(rest)} had left the queue or could not be reached.` : 'Scan again to see what remains in the queue.'),
    error, notes(job.notes));
}

function question(d) {
  const { action } = d.request;
  const { count: n, found, scanned } = d.job;
  const messages = h('strong', count(n));
  const destination = d.topic.queues.some((q) => q.role === 'work') ? ['topic ', name(d.topic.topic)] : 'the queue that each failed in,';
  const more = d.labels.length - 5;
  return [
    h('p.lead', n === 0 ? `The selection has no message to ${action}.` : {
      replay: [messages, ' will go back to ', destination, ' with a new retry count.'],
      export: [messages, ' will be saved as JSON Lines, and stay in the queue.'],
      purge: [messages, ' will be permanently deleted. Export first to keep a copy.'],
    }[action]),
    h('ul.selection', d.labels.length === 0 && h('li', 'All messages of this topic'),
      d.labels.slice(0, 5).map((text) => h('li', h('bdi', text))), more > 0 && h('li', `and ${number(more)} more`)),
    scanned < found && notice('warn', `The preview reached only ${number(scanned)} of ${count(found)}`),
    notes([`Scanned ${number(scanned)} of ${count(found)}. Messages that arrive later are not included.`, ...d.job.notes]),
  ];
}

export function dialog() {
  const d = current;
  if (!d) return null;
  const { job, request: { action } } = d;
  const running = job.state === 'running';
  const asking = !d.confirmed && d.preview?.state === 'done';
  const result = () => {
    if (d.confirmed) return [outcome(job), d.file && h('p', 'Saved as ', name(d.file))];
    if (asking) return question(d);
    return job.state !== 'done' && notice('warn', job.state === 'failed' ? 'The preview failed' : 'The preview was cancelled', job.state === 'failed' && h('p', sentence(job.error)));
  };
  // Escape does not hide a running job. A browser may close the dialog all the same, and then it opens again.
  const oncancel = (event) => {
    if (running) event.preventDefault();
  };
  return h('dialog', { 'aria-labelledby': 'dialog-title', oncancel, onclose: running ? redraw : close },
    h('h2', { id: 'dialog-title' }, sentence(action), ' from ', name(d.queue)),
    h('small.muted.block', 'Topic ', name(d.topic.topic), ' ', d.topic.location),
    running ? progress(job) : [result(), h('div.actions', { 'data-key': 'end' }, h('span.grow'),
      h('button', { id: 'close', onclick: close }, asking ? 'Cancel' : 'Close'),
      asking && job.count > 0 && h('button.primary', { id: 'confirm', class: action === 'purge' && 'danger', onclick: () => confirm(d) }, `${sentence(action)} ${count(job.count)}`))]);
}
