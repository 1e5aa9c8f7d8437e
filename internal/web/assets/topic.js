// One topic: its problems, ladder, history, retry schedule, drift and audit findings.

import { runningCalls } from './calls.js';
import { h } from './dom.js';
import { finder } from './find.js';
import { history } from './history.js';
import { ladder } from './ladder.js';
import { clock, count, loading, name, notes, notice, panel, sentence, splitProblem } from './parts.js';
import { table } from './table.js';

export function topic(t) {
  const { errors = [], warnings = [], unchecked = [] } = t.verdict;
  const problems = [...errors.map((f) => finding('bad', f)), ...t.needs_a_human.map((text) => problem(t, text))];
  const doubts = [
    ...warnings.map((f) => finding('warn', f)),
    ...unchecked.map((text) => h('li', h('strong.dot.warn', 'Not fully checked'), ' ', h('span.muted', sentence(text)))),
  ];
  const remarks = t.notes.filter((text) => !warnings.some((f) => f.problem === text));
  return [
    problems.length > 0 && h('ul.problems', problems),
    doubts.length > 0 && h('ul.notice.warn', doubts),
    finder(t.id, t.queues.some((q) => q.role === 'hold')),
    panel('Queues', sentence((t.policy ?? '').replaceAll('_', ' ')), ladder(t), notes([...t.unseen.map((text) => 'Not available: ' + text), ...remarks])),
    runningCalls(t.running_calls),
    history(t.history),
    h('div.columns', schedule(t), h('div', drift(t), audit(t))),
  ];
}

const finding = (tone, f) => h('li',
  h(`strong.dot.${tone}`, f.source, f.object && [' of ', name(f.object)]), ' ', f.problem, ' ', h('span.muted', f.fix));

function problem(t, text) {
  const [what, fix] = splitProblem(text);
  const role = { dlq: 'dead_letter', parked: 'parked' }[fix.match(/^Run redeliver (dlq|parked) /)?.[1]];
  return h('li', h('strong.dot.bad', what), ' ', role ? h('a', { href: `#/topics/${t.id}/${role}` }, 'Open the queue') : h('span.muted', fix));
}

const needsManifest = (what) => h('p.muted', what, ' needs a manifest: run ', h('code', 'redeliver ui MANIFEST'), '.');

function schedule(t) {
  if (t.discovered) return panel('Retry schedule', '', needsManifest('The exact schedule'));
  if (!t.schedule) return panel('Retry schedule', '', h('p.muted', 'No retries: the first failure is final.'));
  // Jitter leaves fractions that are of no use to a reader.
  const short = (d) => d.replace(/(\d[smhd])[\d.]+(ms|us|µs|ns).*/, '$1');
  return panel('Retry schedule', t.schedule.length < 100 ? 'For a message that always fails' : 'The first 100 retries', table('schedule', ['>Retry', 'Waits in', '>Delay', '>Runs after', '>At the latest'],
    t.schedule.map((r) => h('tr',
      h('td.num', r.retry),
      h('td', t.queues.some((q) => q.name === r.waits_in) ? name(r.waits_in) : r.waits_in,
        r.may_be_given_up && h('span.badge.warn', r.given_up ? 'never: too old by then' : 'may be too old by then')),
      h('td.num', r.delay), h('td.num', r.at), h('td.num.muted', short(r.latest))))));
}

// check draws a reading that the server loads in the background.
function check(title, { value, at, error }, draw) {
  return panel(title, at && 'Checked at ' + clock(at),
    error && notice('warn', 'The check failed', h('p', sentence(error))),
    value ? draw(value) : !error && loading('Checking…'));
}

function drift(t) {
  if (t.discovered) return panel('Drift', '', needsManifest('Checking for drift'));
  return check('Drift', t.drift, (report) => [
    report.in_order && h('p', h('span.dot', { class: report.hazards ? 'warn' : 'good' }, `The broker matches the manifest: ${count(report.objects.length, 'object')} checked`)),
    h('ul.findings', report.objects.filter((o) => o.status !== 'present').map((o) => h('li',
      h('div', h('span.badge', { class: o.status === 'unknown' ? 'warn' : 'bad' }, o.status), ` ${o.kind} `, name(o.name)),
      o.effect && h('p.muted', sentence(o.effect)),
      o.differences.map((d) => [
        h('p', h('code', d.key), ' is ', h('code', d.live || 'not set'), ', expected ', h('code', d.want || 'not set')),
        h('p.muted', sentence(d.explanation))]),
      o.overridden_by.map((effect) => h('p.muted', sentence(effect.explanation)))))),
    h('ul.findings', (report.warnings ?? []).map((text) => h('li', h('div', h('span.badge.warn', 'warning')), h('p', text)))),
    notes([...(report.tolerated ?? []), ...report.unseen, ...report.notes]),
  ]);
}

function audit(t) {
  if (t.audit_denied) return panel('Audit', '', h('p.muted', t.audit.error));
  return check('Audit', t.audit, ({ findings, unchecked, notes: remarks }) => [
    findings.length === 0 && h('p', h('span.dot', { class: unchecked.length > 0 ? 'warn' : 'good' }, 'No findings for this topic’s queues')),
    h('ul.findings', findings.map((f) => h('li',
      h('div', h('span.badge', { class: f.severity === 'error' ? 'bad' : 'warn' }, f.severity), ' ', name(f.object), ' ', h('span.muted', f.rule)),
      h('p', f.consequence), h('p.muted', f.fix)))),
    notes([...unchecked, ...remarks]),
  ]);
}
