// Tables. In a heading, a leading ">" aligns the column to the right.

import { h, redraw } from './dom.js';
import { number } from './parts.js';

const pageSize = 100;
const collator = new Intl.Collator('en', { numeric: true });

const isRight = (heading) => heading.startsWith('>');
export const titleOf = (heading) => heading.replace(/^>/, '');
const th = (heading, attributes, content) => h(isRight(heading) ? 'th.num' : 'th', { scope: 'col', ...attributes }, content);

// The keyboard scrolls a listing through its rows, and any other table through its frame.
const frame = (kind, head, rows) => h('div.scroll', { tabindex: kind.endsWith('.cards') ? null : 0 },
  h(`table.${kind}`, h('thead', h('tr', head)), h('tbody', rows)));

export const table = (kind, headings, rows) => frame(kind, headings.map((text) => th(text, {}, titleOf(text))), rows);

// sorted returns the items in the view's order. Unknown values come last.
function sorted(view, columns, items) {
  const value = columns.find(([heading]) => heading === view.sort)?.[1];
  if (!value) return items;
  return items.toSorted((x, y) => {
    const [a, b] = [value(x), value(y)];
    if (a == null || b == null) return (a == null) - (b == null);
    return (typeof a === 'string' ? collator.compare(a, b) : a - b) * (view.descending ? -1 : 1);
  });
}

// Clicks on a heading go through both directions, and then back to the original order. Numbers start with the largest.
function sortHeading(view, [heading, value]) {
  if (!value) return th(heading, {}, titleOf(heading));
  const active = view.sort === heading;
  const onclick = () => {
    const last = active && view.descending !== isRight(heading);
    Object.assign(view, { sort: last ? null : heading, descending: active !== isRight(heading), start: 0 });
    redraw();
  };
  return th(heading, { 'aria-sort': active && (view.descending ? 'descending' : 'ascending') }, h('button', { onclick }, titleOf(heading)));
}

function pager(kind, view, total) {
  const turn = (text, to) => h('button', {
    class: text.toLowerCase(),
    disabled: to < 0 || to >= total,
    onclick: () => {
      view.start = to;
      redraw();
      document.querySelector(`.${kind} [data-row]`).focus();
    },
  }, text);
  return h('p.actions.pager', turn('Previous', view.start - pageSize), turn('Next', view.start + pageSize),
    h('span.muted', `${number(view.start + 1)} to ${number(Math.min(total, view.start + pageSize))} of ${number(total)}`));
}

// turnTo turns to the page that has an item.
export function turnTo(view, columns, items, item) {
  const index = sorted(view, columns, items).indexOf(item);
  view.start = index - (index % pageSize);
}

export function pageOf(view, columns, items) {
  if (view.start >= items.length) view.start = 0;
  return sorted(view, columns, items).slice(view.start, view.start + pageSize);
}

// listing is a table with pages. A column is a heading and, if it can be sorted, a function that returns an item's
// value. The view keeps the order and the page between redraws.
export function listing(kind, view, columns, items, row) {
  const rows = pageOf(view, columns, items).map(row);
  for (const tr of rows) {
    columns.forEach(([heading], i) => heading && tr.cells[i].setAttribute('data-label', titleOf(heading)));
  }
  return h('div', frame(`${kind}.cards`, columns.map((column) => sortHeading(view, column)), rows),
    items.length > pageSize && pager(kind, view, items.length));
}
