// The part of the address that describes a view, so that a link and a reload lead to the same view.

import { untyped, withoutUnset } from './filter.js';
import { sharedLink } from './login.js';
import { stamp } from './parts.js';

// queryOf describes what is shown, with the given message open. It has instants instead of ages, which would move.
function queryOf(s, message) {
  const { search, id_list: idList, newer_than: from, older_than: until, ids, keys } = s.filter;
  const isLookup = ids || keys || s.list?.isLookup;

  return new URLSearchParams(withoutUnset({
    whole: s.target.whole ? '1' : '',
    undecided: s.target.include_undecided ? '1' : '',
    search: search ?? '',
    id_list: idList ?? '',
    newer_than: from ? stamp(from) : '',
    older_than: until ? stamp(until) : '',
    by: s.summary ? s.summary.field || 'default' : '',
    list: s.list && !isLookup ? s.list.group?.id ?? 'all' : '',
    // The ID finds the message also after another failure, which changes its key.
    id: message?.id ?? ids?.[0] ?? '',
    key: message?.key ?? keys?.[0] ?? '',
  })).toString();
}

const pathOf = (hash) => hash.split('?')[0];

const queuePath = (target) => `/topics/${target.topic}/${target.role}`;

export const linkTo = (s, message) => sharedLink(`${queuePath(s.target)}?${queryOf(s, message)}`);

// linkToMatches leads to the list of a queue's messages that match a filter.
export const linkToMatches = (target, filter) => `#${queuePath(target)}?${queryOf({ target, filter, list: {} })}`;

// A link stays in the address until its view is complete, and also if its message was not found.
const currentQuery = (s) => (s.opening ?? s.linked)?.toString() ?? queryOf(s, s.list?.absent ?? s.list?.shown);

// showsLink is true if a link has nothing that the view lacks.
export const showsLink = (s, link) => link.size === 0 || link.toString() === currentQuery(s);

// settingsOf returns the switches and fields of a link. If it leads to a scan's result, the link waits in linked.
export function settingsOf(link, target) {
  const by = link.get('by') === 'default' ? '' : link.get('by') ?? '';
  const header = by.match(/^header:(?!x-redeliver-replays$)(.*)/s)?.[1];

  return {
    target: { ...target, whole: link.has('whole'), include_undecided: link.has('undecided') },
    typed: Object.fromEntries(Object.keys(untyped()).map((key) => [key, link.get(key) ?? ''])),
    by: header ? 'header:' : by,
    header: header ?? '',
    linked: ['by', 'list', 'id', 'key'].some((key) => link.has(key)) ? link : null,
  };
}

// writeAddress writes a view's query to the address, and keeps it in the view. It leaves an unchanged view alone,
// because the user may just have entered another address.
export function writeAddress(view, path, query, hasArrived) {
  const isUnchanged = query === view.query && !hasArrived;
  view.query = query;

  const current = pathOf(location.hash) || '#/';
  if (isUnchanged || current !== path) return;
  history.replaceState(null, '', query ? `${path}?${query}` : path);
}

export const updateAddress = (s, hasArrived) => writeAddress(s, '#' + queuePath(s.target), currentQuery(s), hasArrived);
