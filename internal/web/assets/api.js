// Talks to the server. The token is kept in local storage, which unlike a cookie belongs to one port.

let token = '';

// takeToken moves the token out of the address bar.
export function takeToken() {
  const given = location.hash.match(/^#token=(\w+)$/)?.[1];
  if (given) {
    token = given;
    history.replaceState(null, '', '#/');
  }
  try {
    if (given) localStorage.setItem('token', given);
    token = localStorage.getItem('token') ?? token;
  } catch {
    // Storage is blocked: the token lasts until the page is reloaded.
  }
}

// request throws an error with the HTTP status, or without one if the server did not answer.
export async function request(method, path, body) {
  let response;
  try {
    response = await fetch('api/' + path, {
      method,
      headers: { Authorization: 'Bearer ' + token },
      body: body && JSON.stringify(body),
      referrerPolicy: 'same-origin', // under no-referrer, some browsers send "Origin: null"
    });
  } catch {
    throw new Error('redeliver ui does not answer: check that it still runs in your terminal');
  }
  if (response.ok) return response;
  const answer = await response.json().catch(() => ({ error: response.statusText }));
  throw Object.assign(new Error(answer.error), { status: response.status });
}

export const get = async (path) => (await request('GET', path)).json();
export const post = async (path, body) => (await request('POST', path, body)).json();

// runJob starts a job and reports each state of it until it ends. It returns the last state, and never throws.
export async function runJob(path, body, report) {
  let job = { state: 'running' };
  try {
    report(job);
    job = await post(path, body);
    while (job.state === 'running') {
      report(job);
      await new Promise((resolve) => setTimeout(resolve, 200));
      job = await get('jobs/' + job.id);
    }
  } catch (error) {
    job = { ...job, state: 'failed', error: error.message, unknown: true };
  }
  report(job);
  return job;
}

// If the server is gone, the page's next poll says so.
export const cancelJob = (job) => post(`jobs/${job.id}/cancel`).catch(() => {});
