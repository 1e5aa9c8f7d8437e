// Talks to the server. The token is kept in local storage, which belongs to one origin, so a new tab has it too.

const key = 'redeliver-token:' + location.pathname; // a proxy may serve several pages
let token = '';

// The server keeps previews, lists and exports for each tab. They are in this page's memory, so a reload is a new tab.
const tab = crypto.getRandomValues(new Uint32Array(4)).join('-');

export function withStorage(use) {
  try {
    return use(localStorage);
  } catch {
    return null; // storage is blocked: the token lasts until the page is reloaded
  }
}

// setToken sets the token of the next requests. It is stored only after the server has accepted it.
export function setToken(given) {
  token = given;
}

// request throws an error that has an HTTP status only if the server itself refused. With isGone, the request needs a
// preview, a list or an export that the server no longer has, so it can never succeed.
export async function request(method, path, body) {
  const sent = token || withStorage((storage) => storage.getItem(key));
  let response;
  try {
    response = await fetch('api/' + path, {
      method,
      headers: { 'X-Redeliver-Token': sent || 'none', 'X-Redeliver-Tab': tab },
      body: body && JSON.stringify(body),
      referrerPolicy: 'same-origin', // under no-referrer, some browsers send "Origin: null"
    });
  } catch {
    throw new Error('redeliver ui is not responding: check that it is still running, and reload the page');
  }
  if (response.ok) {
    if (sent) withStorage((storage) => storage.setItem(key, sent));
    return response;
  }
  const answer = await response.json().catch(() => null);
  if (!answer?.error) throw new Error(`the request failed with status ${response.status}`);
  const needsToken = answer.error.startsWith('the token is missing');
  if (needsToken && sent === token) token = ''; // another tab may store a newer token
  throw Object.assign(new Error(answer.error), { status: response.status, needsToken, isGone: response.status === 410 });
}

export const get = async (path) => (await request('GET', path)).json();
export const post = async (path, body) => (await request('POST', path, body)).json();

// maxMisses is how many polls of a job may fail in a row, a second apart.
const maxMisses = 30;

function stateAfter(error, path, job) {
  if (error.status && !job.id) return 'refused';

  // A scan changes nothing, so one that the server no longer has can simply be repeated.
  const isScan = path === 'jobs';
  return isScan && error.isGone ? 'failed' : 'unknown';
}

// runJob starts a job and reports each state of it until it ends. It returns the last state, and never throws. That
// state is "refused" if the server said that the job did not start, and "unknown" if the job may still run.
export async function runJob(path, body, report) {
  let job = { state: 'running' };
  try {
    report(job);
    job = await post(path, body);
    while (job.state === 'running') {
      report(job);
      await new Promise((resolve) => setTimeout(resolve, job.misses ? 1000 : 200));
      job = await get('jobs/' + job.id).catch((error) => {
        if (error.status || job.misses >= maxMisses) throw error;
        return { ...job, misses: (job.misses ?? 0) + 1 };
      });
    }
  } catch (error) {
    job = { ...job, state: stateAfter(error, path, job), error: error.message, isGone: error.isGone };
  }
  report(job);
  dispatchEvent(new Event('jobend'));
  return job;
}

// If the server is gone, the page's next poll says so.
export const cancelJob = (job) => post(`jobs/${job.id}/cancel`).catch(() => {});
