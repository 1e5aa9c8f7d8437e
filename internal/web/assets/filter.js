// The filter of a queue's view: a text, a range of failure times, or the message of a link.

import { h, redraw } from './dom.js';
import { name } from './parts.js';

const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;

export const untyped = () => ({ search: '', newer_than: '', older_than: '' });
export const isSet = (filter) => Object.values(filter).some((value) => value?.length > 0);

// typedFilter is the filter in the fields. The server reads a time without a zone in the browser's zone.
export const typedFilter = (s) => Object.fromEntries(Object.entries(s.typed).map(([key, text]) => [key, text.trim()]));
export const asRequest = (filter) => ({ ...filter, zone });

// resolved has the instants that a scan has used, so that an age such as 1h does not move before the next action.
export const resolved = (filter, job) => ({ ...filter, newer_than: job.newer_than ?? '', older_than: job.older_than ?? '' });

const instant = (time) => h('time', { title: time }, new Date(time).toLocaleString('en-GB', { dateStyle: 'medium', timeStyle: 'long' }));

// describe returns a sentence for each part of a filter.
export function describe({ search, newer_than: from, older_than: until, ids, keys }) {
  return [
    search && ['Only messages that contain ', name(search)],
    (from || until) && ['Only messages known to have failed ', from && ['from ', instant(from)], from && until && ' ', until && [from ? 'until ' : 'before ', instant(until)]],
    ids && ['Only messages with the ID ', name(ids[0])],
    keys && ['Only the linked message'],
  ].filter(Boolean);
}

export function field(s, key, onkeydown, attributes) {
  const oninput = (event) => {
    s.typed[key] = event.target.value;
    redraw();
  };
  return h('input', { id: key, type: 'text', value: s.typed[key], oninput, onkeydown, spellcheck: 'false', autocomplete: 'off', ...attributes });
}

export function timeFields(s, onkeydown) {
  const title = `An age, or a pasted time. A time without a zone is in ${zone}.`;
  return h('div.times',
    h('label.muted', { for: 'newer_than' }, 'Failed from'), field(s, 'newer_than', onkeydown, { title, placeholder: '2h, or today 04:10' }),
    h('label.muted', { for: 'older_than' }, 'until'), field(s, 'older_than', onkeydown, { title, placeholder: 'now' }));
}
