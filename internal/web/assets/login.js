// Carries a link through a login: the token's link, or the form of a proxy.

import { setToken, withStorage } from './api.js';

// The link that waits for a token is in local storage, because a terminal opens the token's link in a new tab.
const key = 'redeliver-link:' + location.pathname;
const waitMillis = 10 * 60_000;
let waiting = null;

// A proxy refuses a long address. nginx allows 8 KiB, and a login's redirect encodes the address again.
const maxQueryLength = 2000;
let isBehindProxy = false;

// noteAnswer is called with the answer or the error of each poll.
export function noteAnswer(answer, error) {
  if (answer) {
    isBehindProxy = answer.behind_proxy;
    if (waiting) forgetLink();
  } else if (error.needsToken && location.hash.length > '#/'.length) {
    waiting = { hash: location.hash, at: Date.now() };
    withStorage((storage) => storage.setItem(key, JSON.stringify(waiting)));
  }
}

function forgetLink() {
  waiting = null;
  withStorage((storage) => storage.removeItem(key));
}

function takeWaitingLink() {
  const link = waiting ?? withStorage((storage) => JSON.parse(storage.getItem(key)));
  forgetLink();
  return link && Date.now() - link.at < waitMillis ? link.hash : '#/';
}

// arrive moves a token out of the address, and puts the link that the user has asked for into its fragment.
export function arrive() {
  const token = location.hash.match(/^#token=([\w.~+/=-]+)$/)?.[1];
  if (token) {
    setToken(token);
    history.replaceState(null, '', takeWaitingLink());
  }

  const view = new URLSearchParams(location.search).get('view');
  if (view) {
    const address = new URL(location.href);
    address.search = '';
    address.hash = view;
    history.replaceState(null, '', address);
  }
}

// sharedLink is the address of a view, without a token. Behind a proxy the view is in the query, because the proxy
// never sees a fragment, and so cannot return to it after a login.
export function sharedLink(view) {
  const page = location.origin + location.pathname;
  const query = `?${new URLSearchParams({ view })}`;
  return isBehindProxy && query.length <= maxQueryLength ? page + query : `${page}#${view}`;
}
