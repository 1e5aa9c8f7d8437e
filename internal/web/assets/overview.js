// The list of all topics, problems first.

import { h, redraw } from './dom.js';
import { count, duration, empty, name, notes, number, retrying, sentence, signed, splitProblem } from './parts.js';
import { listing } from './table.js';

let search = '';
const view = { start: 0 };

// Topics of different brokers can count different things.
const unit = ([first, ...rest]) => (rest.every((t) => t.consumer_unit === first.consumer_unit) ? first.consumer_unit : 'subscription');

const columns = (topics) => [
  ['Topic', (t) => t.name], ['Status'], ['>Work', (t) => t.last.work], [`>${sentence(unit(topics))}s`, (t) => t.consumers],
  ['>Acks/s', (t) => t.acked_per_second], ['>Retrying or delayed', (t) => t.retrying + t.maybe_retrying],
  ['>Dead letters', (t) => t.last.dead_letter], ['>Parked', (t) => t.last.parked],
];

export function overview({ topics, discovered, notes: remarks }) {
  if (topics.length === 0) {
    return [empty('No topics found', h('p', 'Check the broker, vhost or region that you passed to ', h('code', 'redeliver ui'), ', or pass manifests.')), notes(remarks)];
  }
  const words = search.toLowerCase().split(/\s+/);
  const matches = topics.filter((t) => {
    const text = [t.name, t.location, ...t.queues].join(' ').toLowerCase();
    return words.every((word) => text.includes(word));
  });
  const problems = topics.filter((t) => t.problems.length > 0).length;
  const unknown = topics.filter((t) => t.unseen.length > 0).length;
  const places = new Set(topics.map((t) => t.location));
  const oninput = (event) => {
    [search, view.start] = [event.target.value, 0];
    redraw();
  };
  return [
    h('div.title',
      h('h1', problems ? `${count(problems, 'topic')} ${problems === 1 ? 'needs' : 'need'} attention` : 'No problems found'),
      h('span.muted', count(topics.length, 'topic'), places.size === 1 && [' ', ...places], unknown > 0 && `, ${number(unknown)} not fully checked`),
      h('span.grow'),
      h('a', { id: 'recover', href: '#/all/dead_letter' }, 'Recover all topics'),
      h('input', { type: 'search', value: search, oninput, placeholder: 'Search topics and queues', 'aria-label': 'Search topics and queues', spellcheck: 'false' })),
    h('section.panel',
      matches.length === 0
        ? empty('No matches', h('p', 'No topic or queue has “', search, '” in its name.'))
        : listing('topics', view, columns(topics), matches, (t) => row(t, places.size > 1))),
    notes([...(discovered ? ['Topics were discovered on the broker. Drift and the exact retry schedule need a manifest.'] : []), ...remarks]),
  ];
}

function row(t, showPlace) {
  const [first, ...others] = [...t.problems, ...t.unseen];
  // Retries are no problem, but they are not OK either. Unacked messages are in doubt only while none is acked.
  const retries = t.retrying > 0 ? `${retrying(t)} retrying` : t.maybe_retrying > 0 && !t.acked_per_second && `${number(t.maybe_retrying)} running or retrying`;
  const tone = t.problems.length > 0 ? '.bad' : first ? '.warn' : retries ? '' : '.good';
  const cell = (n) => h('td.num', { class: !n && 'muted' }, number(n));
  const failed = (role) => {
    const change = t.first[role] != null && t.last[role] - t.first[role];
    return !t.last[role] ? cell(t.last[role]) : h('td.num',
      change ? h('small.muted.change', `${signed(change)} in ${duration((new Date(t.last.at) - new Date(t.first.at)) / 1000)}`) : null,
      h('a.bad', { href: `#/topics/${t.id}/${role}` }, number(t.last[role])));
  };
  return h('tr', { 'data-key': t.id },
    h('td', h('a', { href: '#/topics/' + t.id, 'data-row': true }, name(t.name)), showPlace && h('small.muted.block', t.location)),
    h('td', h(`span.dot${tone}`, { class: !first && !retries && 'muted' }, !first ? retries || 'OK' : t.problems.length > 0 ? splitProblem(first)[0] : 'Some numbers are not available',
      t.problems.length > 1 && h('span.badge', { title: others.map((text) => splitProblem(text)[0]).join('. ') }, `+${t.problems.length - 1}`))),
    cell(t.last.work), cell(t.consumers), cell(t.acked_per_second),
    h('td.num', { class: !t.retrying && 'muted' }, t.last.work == null ? '–' : retrying(t)), failed('dead_letter'), failed('parked'));
}
