// The search page. It shows the results for the text in the header's box.
import { excerpt, searcher } from './rank.js';

const box = document.querySelector('.search input');
const status = document.getElementById('search-status');
box.value = new URLSearchParams(location.search).get('q') ?? '';
box.focus();
status.textContent = 'Loading…';

const withoutCode = (html) => html.replace(/<pre.*?<\/pre>/gs, ' ');
const textOf = (html) => new DOMParser().parseFromString(withoutCode(html), 'text/html').body.textContent;
const element = (name, properties) => Object.assign(document.createElement(name), properties);

function item({ location, path, title, text, terms }) {
  const li = element('li');
  li.append(
    element('a', { href: `../${location}`, textContent: [...new Set([...path, textOf(title)])].join(' › ') }),
    element('p', { textContent: excerpt(textOf(text), terms) }),
  );
  return li;
}

function show(search) {
  const results = search(box.value).slice(0, 20);
  history.replaceState(null, '', `?${new URLSearchParams({ q: box.value })}`);
  status.textContent = results.length > 0 ? 'The best matches:' : 'No page matches. Try other words.';
  document.getElementById('search-results').replaceChildren(...results.map(item));
}

try {
  const search = searcher((await (await fetch('../search.json')).json()).items);
  box.addEventListener('input', () => show(search));
  show(search);
} catch (error) {
  status.textContent = `The search index could not be loaded: ${error.message}`;
}
