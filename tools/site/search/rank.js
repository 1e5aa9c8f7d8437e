import MiniSearch from 'minisearch';
import { stemmer } from 'stemmer';

const stopWords = new Set('a an and are can do does for how i in is it my of on or the to what with'.split(' '));
// A name such as dead_letter_via counts both whole and by its words.
const tokenize = (text) => [...text.match(/[a-z\d]+([-_][a-z\d]+)+/gi) ?? [], ...text.match(/[\p{L}\p{N}]+/gu) ?? []];
const stem = (word) => (stopWords.has(word.toLowerCase()) ? null : stemmer(word));
// The index also has the whole word, because an unfinished word can be longer than its stem.
const forms = (word) => [...new Set([stem(word), word.toLowerCase()])].filter((form) => form && !stopWords.has(form));

// searcher indexes the sections of Zensical's search.json, whose titles and texts are HTML. It returns a function that
// lists the sections with any word of a query, best first. The last word may be unfinished.
export function searcher(sections) {
  const index = new MiniSearch({ fields: ['title', 'path', 'text'], tokenize, processTerm: forms });
  const withoutTags = (html) => html.replace(/<[^>]*>/g, ' ');
  index.addAll(sections.map((s, id) => ({
    id, title: withoutTags(s.title), path: s.path.join(' '), text: withoutTags(s.text),
  })));
  return (query) => index.search(query, {
    processTerm: stem,
    boost: { title: 2 },
    boostTerm: (term) => (/[-_]/.test(term) ? 4 : 1),
    boostDocument: (id) => (sections[id].location.includes('guides/') ? 1.5 : 1),
    prefix: (_, i, words) => i === words.length - 1,
  }).map(({ id, terms }) => ({ ...sections[id], terms }));
}

// excerpt returns the sentence that has most of a result's terms.
export function excerpt(text, terms) {
  const hits = (sentence) => new Set(tokenize(sentence).flatMap(forms).filter((form) => terms.includes(form))).size;
  const best = text.replace(/\s+/g, ' ').split(/(?<=\.) /).reduce((a, b) => (hits(b) > hits(a) ? b : a));
  return best.length > 240 ? `${best.slice(0, 240)}…` : best;
}
