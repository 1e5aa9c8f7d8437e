// Formats and small elements that several views use.

import { h } from './dom.js';

export const roles = {
  work: 'Work queue',
  hold: 'Hold queues',
  waiting: 'Retrying',
  dead_letter: 'Dead letters',
  parked: 'Parked',
};

const numbers = new Intl.NumberFormat('en-US', { maximumFractionDigits: 1 });
export const number = (n) => (n == null ? '–' : numbers.format(n < 10 ? n : Math.round(n)));
export const count = (n, noun = 'message') => `${number(n)} ${noun}${n === 1 ? '' : 's'}`;
// retrying is a range if the broker cannot tell waiting retries from running messages.
export const retrying = (t) => number(t.retrying) + (t.maybe_retrying > 0 ? ` to ${number(t.retrying + t.maybe_retrying)}` : '');
export const signed = (n) => (n > 0 ? '+' : '−') + number(Math.abs(n));
export const sentence = (text) => text.charAt(0).toUpperCase() + text.slice(1);
export const clock = (time) => new Date(time).toLocaleTimeString('en-GB');

// stamp is a time with its date, in the browser's zone. The time fields accept it.
export function stamp(time) {
  const at = new Date(time);
  const minutes = -at.getTimezoneOffset();
  const wall = new Date(at.getTime() + minutes * 60_000).toISOString();
  const offset = new Date(Math.abs(minutes) * 60_000).toISOString().slice(11, 16);
  return `${wall.replace('T', ' ').replace(/(\.000)?Z$/, '')} ${minutes < 0 ? '-' : '+'}${offset}`;
}

export function duration(seconds) {
  const [size, unit] = [[86400, 'd'], [3600, 'h'], [60, 'm']].find(([n]) => seconds >= n) ?? [1, 's'];
  return Math.floor(Math.max(0, seconds) / size) + unit;
}

export const ago = (time) => (time ? h('time', { title: stamp(time) }, duration((Date.now() - new Date(time)) / 1000), ' ago') : '–');

export function due(time) {
  const seconds = (new Date(time) - Date.now()) / 1000;
  return time ? h('time', { title: stamp(time) }, seconds >= 1 ? 'in ' + duration(seconds) : 'now') : '–';
}

// splitProblem splits "problem: fix" at the first colon outside quotes.
export function splitProblem(text) {
  const [, problem, fix] = text.match(/^((?:"(?:\\.|[^"\\])*"|[^"])*?): (.*)$/s) ?? [null, text, ''];
  return [sentence(problem), sentence(fix)];
}

// needsAttention judges a row of the overview.
export const needsAttention = (t) => t.problems.length > 0 || Boolean(t.verdict.errors);

export const sharedBadge = () => h('span.badge', { title: 'Other topics use this queue too. The count includes their messages.' }, 'shared');

export const name = (text) => h('bdi.name', text);
export const notes = (list) => list?.length > 0 && h('ul.notes', list.map((text) => h('li', sentence(text))));
export const notice = (tone, title, ...rest) => h(`div.notice.${tone}`, { role: tone === 'bad' ? 'alert' : 'status' }, h('strong', title), rest);
export const empty = (title, ...rest) => h('div.empty', h('h2', title), rest);
export const loading = (text) => h('p.loading', { role: 'status' }, text);
export const panel = (title, aside, ...content) => h('section.panel', h('header', h('h2', title), h('span.muted', aside)), content);

// gaps reports the messages that a job lost or could not read.
export const gaps = ({ lost, missed, unanswered, undecided = 0, incomplete }) => [
  lost > 0 && notice('bad', `${count(lost)} ${lost === 1 ? 'was' : 'were'} lost`),
  missed > 0 && missed !== undecided && notice('warn', `${count(missed)} could not be read`),
  undecided > 0 && notice('warn', `${count(undecided)} may or may not match`),
  incomplete && !missed && !undecided && !unanswered && notice('warn', 'The result may be incomplete'),
  unanswered > 0 && notice('warn', `${count(unanswered, 'instance')} did not answer, so some retries may be missing`),
];
