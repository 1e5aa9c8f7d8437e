// The list of all topics, problems first.

import { progress } from './action.js';
import { writeAddress } from './address.js';
import { h, redraw } from './dom.js';
import { withoutUnset } from './filter.js';
import { finder } from './find.js';
import { count, duration, empty, name, needsAttention, notes, number, retrying, sentence, sharedBadge, signed, splitProblem } from './parts.js';
import { listing, titleOf } from './table.js';

let search = '';
const view = { start: 0, links: 0 };

// Topics of different brokers can count different things.
const unit = ([first, ...rest]) => (rest.every((t) => t.consumer_unit === first.consumer_unit) ? first.consumer_unit : 'subscription');

const columns = (topics) => [
  ['Topic', (t) => t.name], ['Status'], ['>Work', (t) => t.last.work], [`>${sentence(unit(topics))}s`, (t) => t.consumers],
  ['>Acks/s', (t) => t.acked_per_second], ['>Retrying or delayed', (t) => t.retrying + t.maybe_retrying],
  ['>Dead letters', (t) => t.last.dead_letter], ['>Parked', (t) => t.last.parked],
];

const currentQuery = () => new URLSearchParams(withoutUnset({
  search,
  sort: view.sort ? titleOf(view.sort) : '',
  order: view.sort ? (view.descending ? 'descending' : 'ascending') : '',
})).toString();

// follow takes the search and the order from the address when the user arrives, and afterwards keeps it up to date.
function follow(link, topics) {
  const hasArrived = link !== view.link;
  view.link = link;

  if (hasArrived && link.size > 0) {
    search = link.get('search') ?? '';
    view.sort = columns(topics).find(([heading, value]) => value && titleOf(heading) === link.get('sort'))?.[0];
    view.descending = link.get('order') === 'descending';
    view.start = 0;
    view.links++; // a new field replaces the one that the user has typed in
  }
  writeAddress(view, '#/', currentQuery(), hasArrived);
}

export function overview({ topics, discovered, notes: remarks, all_topics_job: job }, link) {
  if (topics.length === 0) {
    return [empty('No topics found', h('p', 'Check the broker, vhost or region that you passed to ', h('code', 'redeliver ui'), ', or pass manifests.')), notes(remarks)];
  }
  follow(link, topics);

  const words = search.toLowerCase().split(/\s+/);
  const matches = topics.filter((t) => {
    const text = [t.name, t.location, ...t.queues].join(' ').toLowerCase();
    return words.every((word) => text.includes(word));
  });
  const [heading, ...details] = summary(topics);
  const places = new Set(topics.map((t) => t.location));
  const oninput = (event) => {
    [search, view.start] = [event.target.value, 0];
    redraw();
  };
  return [
    h('div.title',
      h('h1', heading),
      h('span.muted', count(topics.length, 'topic'), places.size === 1 && [' ', ...places], details.map((text) => ', ' + text)),
      h('span.grow'),
      h('a', { id: 'recover', href: '#/all/dead_letter' }, 'Recover all topics'),
      h('input', { 'data-key': `search ${view.links}`, type: 'search', value: search, oninput, placeholder: 'Search topics and queues', 'aria-label': 'Search topics and queues', spellcheck: 'false' })),
    job?.state === 'running' && h('div.notice', h('a', { href: '#/all/' + job.role }, 'A job is running on all topics'), progress(job)),
    finder('', topics.some((t) => t.has_hold_queues)),
    h('section.panel',
      matches.length === 0
        ? empty('No matches', h('p', 'No topic or queue has “', search, '” in its name.'))
        : listing('topics', view, columns(topics), matches, (t) => row(t, places.size > 1))),
    notes([...(discovered ? ['Topics were discovered on the broker. Drift and the exact retry schedule need a manifest.'] : []), ...(remarks ?? [])]),
  ];
}

// summary returns the heading, and the counts that stand beside it.
function summary(topics) {
  const total = (test) => topics.filter(test).length;
  const problems = total(needsAttention);
  const broken = total((t) => t.verdict.errors);
  const warned = total((t) => t.verdict.warnings);
  const unknown = total((t) => t.unseen.length > 0 || t.verdict.unchecked);
  const pending = total((t) => t.verdict.pending);

  let heading = 'No problems found';
  if (problems) heading = `${count(problems, 'topic')} ${problems === 1 ? 'needs' : 'need'} attention`;
  else if (pending) heading = 'Checking for problems…';
  else if (unknown) heading = 'Some checks are incomplete';
  else if (warned) heading = 'Some topics have warnings';

  const counts = [[broken, 'with drift or audit errors'], [warned, 'with warnings'], [unknown, 'not fully checked'], [pending, 'not checked yet']];
  return [heading, ...counts.filter(([n]) => n > 0).map(([n, text]) => `${number(n)} ${text}`)];
}

// worst draws the first of some texts, and counts the others.
const worst = (tone, [first, ...others]) => first && h(`span.dot.block.${tone}`, first,
  others.length > 0 && h('span.badge', { title: others.join(' · ') }, `+${others.length}`));

function status(t) {
  const { errors = [], warnings = [], unchecked, pending } = t.verdict;
  const describe = (f) => `${f.source}${f.object ? ' of ' + f.object : ''}: ${f.problem}`;
  const lines = [
    worst('bad', errors.map(describe)),
    worst('bad', t.problems.map((text) => splitProblem(text)[0])),
    errors.length === 0 && worst('warn', warnings.map(describe)),
    t.problems.length === 0 && t.unseen.length > 0 && worst('warn', ['Some numbers are not available']),
    unchecked && h('span.dot.block.warn', { title: unchecked.join(' · ') }, 'Not fully checked for drift and audit errors'),
  ].filter(Boolean);
  if (lines.length > 0) return lines;

  // Retries are no problem, but they are not OK either. Unacked messages are in doubt only while none is acked.
  if (t.retrying > 0) return h('span.dot', `${retrying(t)} retrying`);
  if (t.maybe_retrying > 0 && !t.acked_per_second) return h('span.dot', `${number(t.maybe_retrying)} running or retrying`);
  return pending ? h('span.dot.muted', 'Not checked yet') : h('span.dot.good.muted', 'OK');
}

function row(t, showPlace) {
  const cell = (n) => h('td.num', { class: !n && 'muted' }, number(n));
  const failed = (role) => {
    const change = t.first[role] != null && t.last[role] - t.first[role];
    return !t.last[role] ? cell(t.last[role]) : h('td.num',
      change ? h('small.muted.change', `${signed(change)} in ${duration((new Date(t.last.at) - new Date(t.first.at)) / 1000)}`) : null,
      t.shared?.includes(role) && [sharedBadge(), ' '],
      h('a.bad', { href: `#/topics/${t.id}/${role}` }, number(t.last[role])));
  };
  return h('tr', { 'data-key': t.id },
    h('td', h('a', { href: '#/topics/' + t.id, 'data-row': true }, name(t.name)), showPlace && h('small.muted.block', t.location)),
    h('td', status(t)),
    cell(t.last.work), cell(t.consumers), cell(t.acked_per_second),
    h('td.num', { class: !t.retrying && 'muted' }, t.last.work == null ? '–' : retrying(t)), failed('dead_letter'), failed('parked'));
}
