// The groups of a scan, and the choice of what they are grouped by.

import { h, redraw } from './dom.js';
import { ago, due, name, number } from './parts.js';
import { listing } from './table.js';

const replays = 'x-redeliver-replays';

// The keys are the fields that the server groups by. The header's name is added to "header:".
const groupings = {
  '': 'Error and source', error: 'Error', cause: 'Cause', queue: 'Source queue', key: 'Routing key', type: 'Message type',
  [`header:${replays}`]: 'Times replayed', 'header:': 'Header…',
};

// fieldOf is the field that the next scan groups by, or "" for the default ones.
export const fieldOf = (s) => (s.by === 'header:' ? s.by + s.header.trim() : s.by);

export function groupingFields(s, onkeydown) {
  const set = (key) => (event) => {
    s[key] = event.target.value;
    redraw();
  };
  return [
    h('label.muted', { for: 'by' }, 'Group by'),
    h('select', { id: 'by', onchange: set('by') },
      Object.entries(groupings).map(([value, text]) => h('option', { value, selected: value === s.by }, text))),
    s.by === 'header:' && h('input', {
      id: 'header', type: 'text', value: s.header, oninput: set('header'), onkeydown,
      placeholder: 'Header name', 'aria-label': 'Header name', spellcheck: 'false',
    }),
  ];
}

const errorOf = ({ error, cause }) => (cause && error.startsWith(cause + ': ') ? error.slice(cause.length + 2) : error);

// columnOf is the heading and the value of a field.
function columnOf(field) {
  const value = {
    error: errorOf, cause: (g) => g.cause, queue: (g) => g.source, key: (g) => g.routing_key, type: (g) => g.type,
    [`header:${replays}`]: (g) => g.headers?.[replays] ?? '0',
  }[field] ?? ((g) => Object.values(g.headers ?? {})[0]);
  return [groupings[field] ?? `Header ${field.slice('header:'.length)}`, value];
}

export function label(field, group) {
  if (!field) return errorOf(group) || group.cause || 'Unknown cause';
  const [heading, value] = columnOf(field);
  return `${heading}: ${value(group) || 'none'}`;
}

export const timeOf = (text) => (text ? Date.parse(text) : null);

// groupTable draws a summary. checkbox returns the first cell of a group's row, and peek lists the group's messages.
export function groupTable(s, running, checkbox, peek) {
  const { field, groups, count: matched, view } = s.summary;
  const main = columnOf(field || 'error');
  const others = field ? [] : [...(s.waiting ? [] : [columnOf('cause')]), ['Source', (g) => g.source]];
  const times = s.waiting
    ? [['>Attempts', (g) => g.waiting.max_attempts], ['>Next due', (g) => timeOf(g.waiting.next_due)], ['>Last due', (g) => timeOf(g.waiting.last_due)]]
    : [['>First', (g) => timeOf(g.first)], ['>Last', (g) => timeOf(g.last)]];
  const columns = [[''], ['>Count', (g) => g.count], main, ...others, ...times, ['']];
  const timeCells = ({ waiting: w, first, last }) => (s.waiting
    ? [[...new Set([w.min_attempts, w.max_attempts])].join('–'), due(w.next_due), due(w.last_due)]
    : [ago(first), ago(last)]);
  return listing('groups', view, columns, groups, (g) => h('tr', { 'data-key': g.id, class: g.id === s.list?.group?.id && 'current' },
    checkbox(g),
    h('td.num', g.count > 0
      ? [h('strong', number(g.count)), h('progress', { value: g.count, max: matched, 'aria-hidden': 'true' })]
      : h('span.muted', g.isGone ? '0' : 'handled')),
    h('td.wide.peeks', { onclick: () => getSelection().isCollapsed && peek(g) },
      main[1](g) ? h('bdi', { title: g.example }, main[1](g)) : h('span.muted', field ? 'None' : 'No error recorded')),
    !field && [
      !s.waiting && h('td', h('bdi', g.cause || '–')),
      h('td', name(g.source || '–'), !['', g.source].includes(g.routing_key) && h('small.muted.block', 'key ', name(g.routing_key))),
    ],
    timeCells(g).map((cell) => h('td.num', cell)),
    h('td.num', h('button', { 'data-row': true, 'aria-disabled': running && 'true', onclick: () => peek(g) }, 'Peek'))));
}
