// The filter of a queue's view: a text, a list of IDs, a range of failure times, or the message of a link.

import { h, redraw } from './dom.js';
import { name, stamp } from './parts.js';

const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;

export const untyped = () => ({ search: '', id_list: '', newer_than: '', older_than: '' });
export const isSet = (filter) => Object.values(filter).some((value) => value?.length > 0);

// typedFilter is the filter in the fields. The server reads a time without a zone in the browser's zone, and refuses
// a field that has only spaces. A list stays as it is, because a leading tab is an empty cell.
export const typedFilter = (s) => Object.fromEntries(Object.entries(s.typed)
  .map(([key, text]) => [key, key === 'id_list' ? text : text.trim() || text]));
// isEdited says that the fields differ from those of the shown result.
export const isEdited = (s) => Object.entries(typedFilter(s)).some(([key, text]) => text !== s.submitted[key]);
// The server refuses an empty filter, so a request leaves out what the user has not set.
export const withoutUnset = (request) => Object.fromEntries(Object.entries(request).filter(([, value]) => value?.length !== 0));
export const asRequest = (filter) => withoutUnset({ ...filter, zone });

// resolved has the instants that a scan has used, so that an age such as 1h does not move before the next action.
export const resolved = (filter, job) => ({ ...filter, newer_than: job.newer_than ?? '', older_than: job.older_than ?? '' });

const instant = (time) => h('time', stamp(time));

// describe returns a sentence for each part of a filter. listedIDs is the server's description of its list.
export function describe({ search, newer_than: from, older_than: until, ids, id_list: list, keys }, listedIDs) {
  return [
    search && ['Only messages that contain ', name(search)],
    (from || until) && ['Only messages known to have failed ', from && ['from ', instant(from)], from && until && ' ', until && [from ? 'until ' : 'before ', instant(until)]],
    ids && ['Only messages with the ID ', name(ids[0])],
    list && ['Only messages with the listed IDs: ', name(listedIDs)],
    keys && ['Only the linked message'],
  ].filter(Boolean);
}

const setter = (s, key) => (event) => {
  s.typed[key] = event.target.value;
  redraw();
};

export function field(s, key, onkeydown, attributes) {
  return h('input', { id: key, type: 'text', value: s.typed[key], oninput: setter(s, key), onkeydown, spellcheck: 'false', autocomplete: 'off', ...attributes });
}

// idField is a text area, because an input would join the lines of a pasted column.
export function idField(s) {
  const area = h('textarea', { id: 'id_list', rows: 1, oninput: setter(s, 'id_list'), placeholder: 'Paste IDs', 'aria-label': 'List of message IDs', spellcheck: 'false' });
  area.append(s.typed.id_list);
  return area;
}

// timeFields shows beside each field the instant that it stood for in the filter of the shown result, if there is one.
export function timeFields(s, onkeydown, shown) {
  const title = `An age, or a pasted time. A time without a zone is in ${zone}.`;
  const timeField = (key, text, placeholder) => [
    h('label.muted', { for: key }, text),
    h('span', field(s, key, onkeydown, { title, placeholder }), shown?.[key] && h('small.muted.block', instant(shown[key]))),
  ];
  return h('div.times', timeField('newer_than', 'Failed from', '2h, or today 04:10'), timeField('older_than', 'until', 'now'));
}
