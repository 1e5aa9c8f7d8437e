// The frame of the page: routes, polling, keys, and the states in which there is nothing to show.

import { get } from './api.js';
import { dialog } from './action.js';
import { allTopics } from './all.js';
import { h, patch, plain } from './dom.js';
import { log } from './log.js';
import { arrive, noteAnswer } from './login.js';
import { overview } from './overview.js';
import { clock, empty, loading, name, needsAttention, notice, retrying, roles, sentence } from './parts.js';
import { pauseButtons, pauseDialog } from './pause.js';
import { queue, queueBadge } from './queue.js';
import { topic } from './topic.js';

let route = {};
let data = null; // the last answer for this route
let failure = null; // why the last request failed
let timer;
let polls = 0;

// The server reads from the broker only when a tab asks, and a hidden tab does not ask.
async function poll() {
  clearTimeout(timer);
  const mine = ++polls;
  if (document.hidden) return;
  const [answer, error] = await get(route.id ? 'topics/' + route.id : route.log ? 'actions' : 'overview').then((a) => [a, null], (e) => [null, e]);
  if (mine !== polls) return;
  noteAnswer(answer, error);
  failure = error;
  data = answer ?? (error.status ? null : data);
  const checks = data?.topic ? [data.topic.audit, ...(data.topic.discovered ? [] : [data.topic.drift])] : [];
  const waiting = answer && [answer, ...checks].some((reading) => !reading.at && !reading.error);
  timer = setTimeout(poll, waiting || answer?.recounting ? 300 : 2000);
  draw();
}

function navigate() {
  arrive();
  const [, path, query] = location.hash.match(/^([^?]*)(.*)$/s);
  const [, id, role] = path.match(/^#\/topics\/(\w+)(?:\/(dead_letter|parked|waiting))?$/) ?? [];
  const all = location.hash.match(/^#\/all\/(dead_letter|parked)$/)?.[1];
  const isLog = location.hash === '#/actions';
  if (id !== route.id || isLog !== route.log) data = failure = null;
  route = { path: path || '#/', id, role, all, log: isLog, link: new URLSearchParams(query) };
  draw();
  document.querySelector('main').focus({ preventScroll: true });
  scrollTo(0, 0);
  poll();
}

const isStale = () => Boolean(failure || data?.error || data?.age_seconds > 3 * data?.interval_seconds + 10);

function content() {
  if (failure?.needsToken) {
    return empty('Open the link from your terminal', h('p', h('code', 'redeliver ui'), ' prints a link with a token. If your team shares this page, ask for that link.'));
  }
  if (failure?.status === 404) return empty('No such topic', h('p', sentence(failure.message), '.'), h('a', { href: '#/' }, 'All topics'));
  const error = failure?.message ?? data?.error;
  const banner = error && notice('bad', failure ? 'Disconnected' : 'Cannot read from the broker', h('p', failure ? error : sentence(error)),
    h('p.muted', data?.at && `The numbers below are from ${clock(data.at)}. `, 'This page keeps trying.'));
  if (!data?.at) return banner || loading(route.log ? 'Reading the action log…' : 'Reading from the broker…');
  const view = route.id ? [heading(data.topic), route.role ? queue(data.topic, route, data) : topic(data.topic)] : route.log ? log(data)
    : route.all ? allTopics(route.all, data) : overview(data, route.link);
  return [banner, h('div.view', { 'data-key': route.path, class: isStale() && 'stale' }, view)];
}

function heading(t) {
  const tab = (role, ...label) => h('a', { href: `#/topics/${t.id}${role ? '/' + role : ''}`, 'aria-current': route.role === role && 'page' }, label);
  return [
    h('div.title', h('h1', name(t.topic)), h('span.muted', t.location), pauseButtons(t, data)),
    h('nav.tabs', { 'aria-label': 'Topic' }, tab(undefined, 'Status'),
      t.queues.filter((q) => q.role === 'dead_letter' || q.role === 'parked')
        .map((q) => tab(q.role, roles[q.role], queueBadge(t, q))),
      t.retries && tab('waiting', roles.waiting, h('span.badge', retrying(t)))),
  ];
}

function draw() {
  const focused = document.activeElement;
  patch(document.body, h('body',
    h('header.bar',
      h('a.brand', { href: '#/' }, h('img', { src: 'icon.svg', alt: '' }), 'redeliver'),
      (route.id || route.log || route.all) && h('a', { href: '#/' }, 'All topics'),
      data?.action_log && h('a', { href: '#/actions', id: 'recent' }, 'Recent actions'),
      h('span.grow'),
      data?.user && name(data.user),
      data?.accept_loss && h('span.badge.bad', 'Scans may lose messages'),
      data && h('span.badge', { class: data.writable && 'warn' }, data.writable ? 'Writes allowed' : 'Read-only'),
      data?.at && h('span.dot', { class: isStale() ? 'warn' : 'good' }, isStale() ? 'Last update ' : 'Updated ', clock(data.at))),
    h('main', { tabindex: -1 }, content()),
    h('footer', h('kbd', '/'), ' search ', h('kbd', 'j'), h('kbd', 'k'), ' next, previous ', h('kbd', 'Enter'), ' open ', h('kbd', 'Esc'), ' back'),
    dialog(),
    pauseDialog()));
  if (focused !== document.activeElement) {
    (focused.isConnected ? focused : document.getElementById(focused.id) ?? document.querySelector('main')).focus({ preventScroll: true });
  }
  const modal = document.querySelector('dialog');
  if (modal && !modal.open) modal.showModal();
  if (modal && !modal.contains(document.activeElement)) modal.querySelector('button')?.focus();
  const problems = data?.topics?.filter(needsAttention).length;
  document.title = plain((problems ? `(${problems}) ` : '') + (data?.topic ? data.topic.topic + ' · ' : '') + 'redeliver');
}

function onKey(event) {
  if (event.ctrlKey || event.metaKey || event.altKey || document.querySelector('dialog')) return;
  if (event.target.closest('.tools') && event.target.matches('input, select, textarea')) return;
  const typing = event.target.type === 'search';
  const rows = [...document.querySelectorAll('[data-row]')];
  const at = rows.indexOf(event.target.closest('tr')?.querySelector('[data-row]'));
  const arrows = at >= 0 || typing ? { ArrowDown: 1, ArrowUp: -1 } : {};
  const step = { ...arrows, ...(typing ? {} : { j: 1, k: -1 }) }[event.key];
  if (step) {
    rows[Math.max(0, at + step)]?.focus();
  } else if (event.key === 'Enter' && typing) {
    rows[0]?.click();
  } else if (event.key === '/' && !typing) {
    const search = document.querySelector('[type=search]');
    search?.focus();
    search?.select();
  } else if (event.key === 'Escape' && (route.id || route.log || route.all)) {
    location.hash = route.role ? '#/topics/' + route.id : '#/';
  } else {
    return;
  }
  event.preventDefault();
}

addEventListener('hashchange', navigate);
addEventListener('redraw', draw);
addEventListener('jobend', poll);
addEventListener('keydown', onKey);
document.addEventListener('visibilitychange', poll);
navigate();
