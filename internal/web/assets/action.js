// The dialog for an action: preview, confirmation, progress and result.

import { cancelJob, post, request, runJob } from './api.js';
import { h, redraw } from './dom.js';
import { withoutUnset } from './filter.js';
import { clock, count, duration, gaps, loading, name, notes, notice, number, sentence } from './parts.js';

export const verbs = {
  replay: { doing: 'Replaying', done: 'Replayed' },
  export: { doing: 'Exporting', done: 'Exported' },
  purge: { doing: 'Purging', done: 'Purged', danger: true },
  retry: { doing: 'Retrying', done: 'Retried' },
  'dead-letter': { doing: 'Dead-lettering', done: 'Dead-lettered', danger: true },
};

const isForRetries = (action) => action === 'retry' || action === 'dead-letter';

let current = null; // the open dialog

// track notes the jobs that this tab follows itself. The queue's view shows any other running job.
export const track = (own, job) => (job.state === 'unknown' ? own.delete(job.id) : own.add(job.id));

// A button of the dialog disappears when it is pressed. The focus must not pass to Cancel, or a second Enter would cancel.
const focusTitle = () => document.querySelector('#dialog-title')?.focus();

const report = (d) => (job) => {
  // A refused confirmation is no job, so the dialog returns to its preview.
  if (d.confirmed && job.state === 'refused') {
    Object.assign(d, { confirmed: false, refusal: job, job: d.preview });
  } else {
    d.job = job;
  }
  track(d.own, job);

  const isAbandoned = d !== current && job.preview && job.state === 'running';
  if (isAbandoned) cancelJob(job);
  redraw();
};

export function preview(options) {
  current = { ...options, action: options.request.action, opener: document.activeElement, to: '', rate: '', limit: '', patch: '', format: 'jsonl' };
  return runPreview(current);
}

// limitOf is 0 for no limit, and NaN for anything but a positive whole number.
export const limitOf = ({ limit }) => (limit.trim() === '' ? 0 : /^\s*\d{1,9}\s*$/.test(limit) && Number(limit) || NaN);

// A preview also depends on the target, the patch and the limit, so a change to any of them needs another preview.
const previewable = (d) => ({ to: d.to.trim(), patch: d.patch.trim(), limit: limitOf(d) });

async function runPreview(d) {
  // The purge of an export starts again with the export, because only a backup allows it.
  Object.assign(d, { action: d.request.action, exported: null, file: null, unsaved: null, confirmed: false });
  focusTitle();
  Object.assign(d, { previewed: JSON.stringify(previewable(d)), preview: null, refusal: null });
  d.preview = await runJob('jobs', withoutUnset({ ...d.request, ...previewable(d) }), report(d));
  redraw();
}

// rateOf is 0 for no limit, and NaN for anything but a positive number.
export const rateOf = ({ rate }) => (rate.trim() === '' ? 0 : /^\s*\d*\.?\d+\s*$/.test(rate) && Number(rate) || NaN);

async function confirm(d) {
  focusTitle();
  Object.assign(d, { confirmed: true, refusal: null });
  const path = d.exported ? `jobs/${d.exported.id}/purge` : `jobs/${d.preview.id}/confirm`;
  const job = await runJob(path, { rate: rateOf(d), format: d.format }, report(d));
  if (job.state === 'refused') return;

  if (d.action !== 'export') {
    d.changed(job, d.preview);
  } else if (job.state === 'done') {
    await save(d);
  }
  redraw();
}

// save hands the file to the browser only after all of it has arrived. Until then the server keeps it.
async function save(d) {
  const { job } = d;
  d.unsaved = null;
  redraw();
  try {
    const href = URL.createObjectURL(await (await request('GET', `jobs/${job.id}/file`)).blob());
    const partial = d.preview.scanned < d.preview.found ? '-partial' : '';
    const file = `${d.queue.replace(/[^\w.-]/g, '_')}-${job.ended.slice(0, 19).replace(/[-:]/g, '')}${partial}.${d.format}`;
    h('a', { href, download: file }).click();
    setTimeout(() => URL.revokeObjectURL(href), 600_000);
    await post(`jobs/${job.id}/saved`).catch(() => {}); // without it, the server refuses a purge
    d.file = file;
  } catch (error) {
    d.unsaved = error;
  }
  redraw();
}

function askToPurge(d) {
  focusTitle();
  Object.assign(d, { action: 'purge', exported: d.job, job: d.preview, confirmed: false });
  redraw();
}

function close() {
  const opener = current?.opener;
  current = null;
  redraw();
  (opener?.isConnected ? opener : document.querySelector('main')).focus();
}

// The browser's Back button leaves the view that the dialog belongs to. Only a confirmed action stays until it has ended.
addEventListener('hashchange', () => {
  if (current?.confirmed && isRunning(current)) return;
  current = null;
  redraw();
});

export function progress(job) {
  const doing = (!job.preview && verbs[job.action]?.doing) || (job.id ? 'Scanning' : 'Starting');
  // The button can appear under the pointer between the two clicks of a double click.
  const cancel = (event) => job.id && event.detail <= 1 && cancelJob(job);
  return h('div.actions.running',
    h('span', { role: 'status' }, doing, job.total ? ` ${number(job.done)} of ${number(job.total)}` : '…', job.misses && ' (reconnecting)',
      job.user && [' (started by ', name(job.user), ')'],
      job.blocked_by && ` (waiting for the end of an alarm: ${job.blocked_by})`,
      job.stalled_seconds && ` (nothing has moved for ${duration(job.stalled_seconds)}: the broker does not answer, or delivers no message)`),
    h('progress.grow', job.total ? { value: job.done, max: job.total } : {}),
    h('button', { 'data-key': 'cancel', onclick: cancel }, 'Cancel'));
}

// actors names the users of a job, if a proxy has named them.
export const actors = ({ user, cancelled_by: canceller }) => (user || canceller) && h('p',
  user && ['Started by ', name(user), '. '], canceller && ['Cancelled by ', name(canceller), '.']);

// outcome reports an action that has ended, however far it got.
export function outcome(job) {
  const error = job.error && !job.error.endsWith('cancelled') && h('p', sentence(job.error));
  if (job.state === 'unknown') return notice('bad', 'The result is unknown, and the job may still be running: check the terminal', error);
  if (job.action === 'export' && job.state !== 'done') return notice('bad', `The export ${job.state === 'failed' ? 'failed' : 'was cancelled'}: no file was saved`, actors(job), error, gaps(job), notes(job.notes));
  const rest = job.total - job.count - job.failed - job.unconfirmed;
  const waiting = isForRetries(job.action);
  const complete = job.state === 'done' && job.count === job.total;
  return notice(job.state === 'failed' || job.lost > 0 ? 'bad' : complete ? 'good' : 'warn',
    [{ cancelled: 'Cancelled. ', failed: 'Failed. ' }[job.state], `${verbs[job.action].done} ${complete ? '' : number(job.count) + ' of '}${count(job.total)} at ${clock(job.ended)}`],
    actors(job),
    job.to && h('p', 'The target was queue ', name(job.to), '.'),
    gaps(job),
    job.failed > 0 && h('p', `${count(job.failed)} failed and stayed in the queue.`),
    job.unconfirmed > 0 && h('p', count(job.unconfirmed), waiting ? ' may still be waiting: no confirmation came.' : ' may be in both queues: the broker did not confirm the copy.'),
    rest > 0 && h('p', job.state === 'done' ? `${count(rest)} ${waiting ? 'had run again' : 'had left the queue'} or could not be reached.` : 'Scan again to see what remains in the queue.'),
    error, notes(job.notes));
}

const furtherCommand = ({ further_command: command }, rate) => command
  && h('p', 'A scan reaches only the head of each FIFO group. To replay the rest too, whatever their errors, run: ',
    h('code', command, rate > 0 && ` --rate ${rate}`));

// nothingFound says why a preview has selected no message.
export function nothingFound({ action, blocked, missed, incomplete }) {
  if (blocked > 0) {
    return `The preview reached no messages to ${action}: ${count(blocked)} ${blocked === 1 ? 'is' : 'are'} blocked by others that are not selected`;
  }
  return `${missed > 0 || incomplete ? 'The preview found' : 'There are'} no messages to ${action}`;
}

// limited names the messages of a preview that has reached its limit. A scan can change the order of a queue, so they
// need not be the oldest.
function limited({ count: n, failed, selected_ids: ids = [] }) {
  const unnamed = n + failed - ids.length;
  return h('li', `Only ${count(n + failed)}, and any others stay in the queue: `,
    ids.map((id, i) => [i > 0 && ', ', name(id || '(no ID)')]), unnamed > 0 && ` and ${number(unnamed)} more`);
}

function question(d) {
  const { action } = d;
  const { count: n, found, scanned, whole, to, failed, missed } = d.job;
  const messages = h('strong', count(n));
  const origin = whole ? 'their source queues' : ['topic ', name(d.topic.topic)];
  const destination = to ? ['to queue ', name(to)] : ['back to ', origin];
  const more = d.labels.length - 5;
  const isUnfiltered = d.labels.length === 0 && d.only.length === 0;
  const isShort = scanned < found && !d.job.more;
  return [
    (n > 0 || !failed) && h('p.lead', n === 0 ? nothingFound(d.job) + '.' : {
      replay: [messages, ' will go ', destination, ' with a new retry count.'],
      export: [messages, ` will be saved as ${d.format === 'csv' ? 'CSV' : 'JSON Lines'}, and stay in the queue.`],
      retry: [messages, ' will run now. Another failure uses up a retry, as usual.'],
      'dead-letter': [messages, ' will get no more retries, and go to the dead-letter queue.'],
      purge: [messages, d.job.marks_done ? ' will be marked as done. ' : ' will be permanently deleted. ', d.exported
        ? ['First check that your browser saved ', name(d.file), '.']
        : 'To keep a copy, export them and purge from the saved export.'],
    }[action]),
    h('ul.selection',
      isUnfiltered && !isShort && !d.job.more && h('li', whole ? 'All messages in this queue, from any topic' : `All ${isForRetries(action) ? 'waiting retries' : 'messages'} of this topic`),
      d.only.map((text) => h('li', text)),
      d.labels.slice(0, 5).map((text) => h('li', h('bdi', text))), more > 0 && h('li', `and ${number(more)} more`),
      d.job.more && limited(d.job),
      isShort && h('li', `Only what the preview could reach, which leaves out ${number(found - scanned)} of ${count(found)}`)),
    !needsPreview(d) && !Number.isNaN(rateOf(d)) && furtherCommand(d.job, rateOf(d)), // it must fit the fields
    d.refusal && notice('warn', 'The action did not start', h('p', sentence(d.refusal.error))),
    failed > 0 && notice('warn', `${count(failed)} cannot be ${verbs[action].done.toLowerCase()}`),
    d.job.patch && patchPreview(d.job.patch),
    gaps(d.job),
    isShort && !missed && notice('warn', `The preview reached only ${number(scanned)} of ${count(found)}`),
    notes([`Scanned ${number(scanned)} of ${count(found)}. Messages that arrive later are not included.`, ...d.job.notes]),
  ];
}

function patchPreview({ changed, unchanged, examples = [] }) {
  const line = (tone, sign, path, value) => value && h(`pre.${tone}`, `${sign} ${path.join('.')}: ${value}`);
  return [
    h('p', `The patch changes ${count(changed)}${changed > examples.length ? ` (${examples.length} shown)` : ''}, and leaves ${number(unchanged)} unchanged.`,
      changed > 0 && ' The originals are not kept.'),
    changed > 0 && h('ul.selection.changes', { tabindex: 0, 'aria-label': 'Changes' }, examples.map(({ id, changes }) => h('li', name(id || '(no ID)'),
      changes.map((c) => [line('bad', '−', c.path, c.old), line('good', '+', c.path, c.new)])))),
  ];
}

const setter = (d, key) => (event) => {
  d[key] = event.target.value;
  redraw();
};

const formats = { jsonl: 'JSON Lines: a backup that can be imported', csv: 'CSV: for a spreadsheet, not a backup' };

const formatField = (d) => h('div.fields', { 'data-key': 'format' }, h('label.all', 'Format',
  h('select', { id: 'format', onchange: setter(d, 'format') },
    Object.entries(formats).map(([value, text]) => h('option', { value, selected: value === d.format }, text)))));

// replayFields chooses the target, the rate, the patch and the limit of a replay.
function replayFields(d) {
  const field = (id, label, attributes) => h('label', { 'data-key': id }, label, h('input', {
    id, type: 'text', value: d[id], autocomplete: 'off', spellcheck: 'false', oninput: setter(d, id), ...attributes,
  }));
  const invalid = Number.isNaN(rateOf(d));
  const invalidLimit = Number.isNaN(limitOf(d));
  return h('div.fields', { 'data-key': 'fields' },
    field('to', 'Target queue', { placeholder: 'Their source queue' }),
    field('rate', 'Messages per second', { placeholder: 'No limit', inputmode: 'decimal', 'aria-invalid': invalid && 'true' }),
    invalid && h('small.invalid', { role: 'alert' }, 'Enter a rate above 0, such as 50, or leave it empty.'),
    field('patch', 'JSON merge patch', { placeholder: 'No changes. Example: {"currency": "EUR"}' }),
    field('limit', 'Limit', { placeholder: 'No limit', inputmode: 'numeric', 'aria-invalid': invalidLimit && 'true' }),
    invalidLimit && h('small.invalid', { role: 'alert' }, 'Enter a whole number above 0, such as 10, or leave it empty.'));
}

const isExported = (d) => d.confirmed && d.action === 'export' && d.job.state === 'done';
const isSaving = (d) => isExported(d) && !d.file && !d.unsaved;
const isRunning = (d) => d.job.state === 'running' || isSaving(d);

// needsPreview says that the dialog has nothing to confirm or to save, and that another preview would mend that.
function needsPreview(d) {
  if (d.confirmed) return Boolean(d.unsaved?.isGone);
  if (d.job.state === 'unknown') return false;
  return d.preview?.state !== 'done' || Boolean(d.refusal?.isGone) || JSON.stringify(previewable(d)) !== d.previewed;
}

export function dialog() {
  const d = current;
  if (!d) return null;
  const { job, action } = d;
  const exported = isExported(d);
  const saving = isSaving(d);
  const running = isRunning(d);
  const asking = !d.confirmed && d.preview?.state === 'done';
  const editable = action === 'replay' && !d.confirmed && job.state !== 'unknown';
  const outdated = needsPreview(d);
  const result = () => {
    if (d.unsaved) return notice('bad', 'The file was not saved', h('p', sentence(d.unsaved.message)));
    if (d.confirmed) return [outcome(job), d.file && h('p', 'Saved as ', name(d.file))];
    if (asking) return question(d);
    if (job.state === 'cancelled') return [notice('warn', 'The preview was cancelled', actors(job)), gaps(job), notes(job.notes)];
    const title = job.state === 'unknown' ? 'The preview may still be running' : 'The preview failed';
    return [job.error && notice('warn', title, h('p', sentence(job.error))), gaps(job), notes(job.notes)];
  };
  // Escape does not hide a running job. A browser may close the dialog all the same, and then it opens again.
  const oncancel = (event) => {
    if (running) event.preventDefault();
  };
  return h('dialog', { 'aria-labelledby': 'dialog-title', oncancel, onclose: running ? redraw : close },
    h('h2', { id: 'dialog-title', tabindex: -1, autofocus: true }, sentence(action), isForRetries(action) ? ' now: ' : ' from ', name(d.queue)),
    h('small.muted.block', job.whole ? 'Whole queue' : ['Topic ', name(d.topic.topic)], ' ', d.topic.location),
    saving ? loading('Saving…') : running ? progress(job) : [result(), editable && replayFields(d), asking && action === 'export' && formatField(d), h('div.actions', { 'data-key': 'end ' + action },
      d.unsaved && !outdated && h('button', { onclick: () => save(d) }, 'Save again'),
      h('span.grow'),
      h('button', { id: 'close', onclick: close }, asking ? 'Cancel' : 'Close'),
      outdated && h('button.primary', {
        id: 'preview', 'data-key': 'preview', disabled: Number.isNaN(limitOf(d)), onclick: () => runPreview(d),
      }, d.exported || d.unsaved ? 'Export again' : 'Preview again'),
      asking && !outdated && job.count > 0 && h('button.primary', {
        id: 'confirm', class: verbs[action].danger && 'danger', disabled: Number.isNaN(rateOf(d)), onclick: () => confirm(d),
      }, `${sentence(action)} ${count(job.count)}`)),
    exported && d.file && d.writable && d.format === 'jsonl' && h('p', h('button.danger', { id: 'purge-exported', onclick: () => askToPurge(d) },
      job.count === 1 ? 'Purge this message…' : `Purge these ${number(job.count)}…`))]);
}
