// "make site" runs this on the site that it has built.
import assert from 'node:assert';
import { readFileSync } from 'node:fs';
import test from 'node:test';
import { excerpt, searcher } from './search/rank.js';

const search = searcher(JSON.parse(readFileSync(new URL('../../bin/site/search.json', import.meta.url))).items);

for (const [query, page] of Object.entries({
  'how do I increase concurrency': 'guides/library/',
  'graceful shutdown': 'guides/library/',
  'replay kafka': 'guides/kafka/',
  'pause consumers during maintenance': 'guides/following/',
  'Retry-After': 'guides/sidecar/',
  'python': 'guides/sidecar/',
  'node.js': 'guides/sidecar/',
  'typescript': 'guides/sidecar/',
  'php': 'guides/sidecar/',
  'autosca': 'guides/alerts/#autoscaling',
})) {
  test(`"${query}" finds ${page}`, () => {
    const firstFive = search(query).slice(0, 5).map((section) => section.location);
    assert(firstFive.some((location) => location.includes(page)), `the first results are ${firstFive}`);
  });
}

test('an empty or unknown query finds nothing', () => {
  assert.deepEqual([search(''), search('xyzzy')], [[], []]);
});

test('the excerpt is the sentence with the words', () => {
  const { terms } = search('retry replay')[0];
  assert.equal(excerpt('A topic waits. Replay the retries. Done.', terms), 'Replay the retries.');
});
