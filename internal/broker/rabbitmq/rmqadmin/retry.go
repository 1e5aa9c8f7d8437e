package rmqadmin

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const (
	initialBackoff = 250 * time.Millisecond
	maxBackoff     = 5 * time.Second
	// maxRetryAfter is the longest Retry-After that is obeyed. A longer delay fails the call, so that the run does not
	// seem to hang.
	maxRetryAfter = 30 * time.Second
)

// retry sends the request until an endpoint gives a final response. It works in rounds over all endpoints, starting
// with the one that answered last, with a pause between rounds. During a lasting [silence], one round without an answer
// ends the call.
func (x *call) retry(req *http.Request) (*response, error) {
	c := x.client
	start := time.Now()
	for round := 0; ; round++ {
		// Authorize in every round, because a token may expire between retries.
		if err := c.cfg.authorize(req.Header); err != nil {
			return nil, x.newError(req, 0, err)
		}
		outcome, wait := x.tryEndpoints(req)
		switch {
		case outcome.response != nil && c.mayBeRotation(outcome.response) && round < c.cfg.MaxRetries && !x.triesOnce:
		case outcome.response != nil && !outcome.response.isRetryable():
			return outcome.response, nil
		case x.ctx.Err() != nil:
			return nil, x.newError(req, 0, x.ctx.Err())
		case x.triesOnce, outcome.isPermanent, wait > maxRetryAfter:
			return nil, x.finalError(outcome, round+1, wait)
		case round >= c.cfg.MaxRetries:
			if outcome.response == nil && x.endpoint == anyEndpoint {
				c.silence.noteFailure(start)
			}
			return nil, x.finalError(outcome, round+1, wait)
		case round == 0 && c.silence.isLasting(c.restartTimeout):
			return nil, x.finalError(outcome, 1, wait)
		}
		wait = max(wait, backoff(round))
		if deadline, ok := x.ctx.Deadline(); ok && time.Until(deadline) < wait {
			return nil, x.finalError(outcome, round+1, 0)
		}
		c.cfg.Logf(x.ctx, "waiting to retry the request to RabbitMQ", map[string]any{
			"object": x.object.String(), "retry": round + 1, "wait_ms": wait.Milliseconds(),
		})
		if err := c.pause(x.ctx, wait); err != nil {
			return nil, x.newError(req, 0, err)
		}
	}
}

// mayBeRotation reports whether the broker has refused a password or token that has worked before, and that can change.
// The broker may have the new one a moment before the file does.
func (c *Client) mayBeRotation(resp *response) bool {
	if resp.status < http.StatusMultipleChoices {
		c.hasLoggedIn.Store(true)
	}
	return resp.status == http.StatusUnauthorized && bytes.Contains(resp.body, []byte(`"not_authorized"`)) &&
		c.hasLoggedIn.Load() && (c.cfg.PasswordFile != nil || c.cfg.Token != nil && !c.cfg.IsTokenFixed)
}

// roundOutcome is the result of trying the endpoints once: a response, or each endpoint's connection error.
type roundOutcome struct {
	response  *response
	endpoints []string
	causes    []error
	// isPermanent is true if every connection failed in a way that a retry cannot fix.
	isPermanent bool
}

// tryEndpoints tries the endpoints in turn until one gives an answer that is not to be retried. The result wait is the
// server's Retry-After.
func (x *call) tryEndpoints(req *http.Request) (out roundOutcome, wait time.Duration) {
	c := x.client
	first, n := x.endpoint, 1
	if x.endpoint == anyEndpoint {
		first, n = c.Endpoint(x.ctx), len(c.endpoints)
	}
	out.isPermanent = true
	for i := range n {
		endpointIndex := (first + i) % len(c.endpoints)
		resp, err := x.try(req, endpointIndex)
		if err != nil {
			out.endpoints = append(out.endpoints, string(c.endpoints[endpointIndex]))
			out.causes = append(out.causes, err)
			out.isPermanent = out.isPermanent && (connerr.IsPermanent(err) || proxyWantsCredentials(err))
			if x.ctx.Err() != nil {
				return out, 0
			}
			continue
		}
		out.response, out.isPermanent = resp, false
		if !resp.isRetryable() {
			if i > 0 {
				c.currentEndpoint.Store(int64(endpointIndex))
			}
			return out, 0
		}
		wait = max(wait, retryAfter(resp.header, time.Now()))
		if resp.status == http.StatusTooManyRequests {
			// Trying the other endpoints at once would evade the rate limit.
			return out, wait
		}
	}
	return out, wait
}

// finalError is the error after the last round.
func (x *call) finalError(out roundOutcome, tries int, wait time.Duration) error {
	if out.response == nil {
		return connerr.OfCluster(&UnreachableError{
			Op: x.op, Object: x.object.String(), VHost: x.vhost, Endpoints: out.endpoints, Causes: out.causes, Tries: tries,
		}, out.causes)
	}
	e := x.responseError(out.response)
	if !out.response.isRetryable() {
		return e
	}
	e.Advice = fmt.Sprintf("server error on attempt %d: check the server's log, and try again", tries)
	if out.response.status == http.StatusTooManyRequests {
		e.Advice = fmt.Sprintf("rate limited on attempt %d: lower the parallelism, or try again later", tries)
	}
	if wait > maxRetryAfter {
		e.Advice = fmt.Sprintf("the server asks for a pause of %s: try again after that", wait.Round(time.Second))
	}
	if out.response.status == http.StatusInternalServerError && len(out.response.body) == 0 {
		return connerr.Transient(e) // a node answers this way until its management plugin has started
	}
	return e
}

// backoff returns the wait before retry n, counted from 0. The wait doubles each time. Jitter takes off up to half, so
// that clients which failed together do not retry together.
func backoff(n int) time.Duration {
	d := sleep.Backoff{Initial: initialBackoff, Max: maxBackoff}.At(n)
	return d/2 + rand.N(d/2+1)
}

// isRetryable reports whether a response is worth a retry. A 4xx other than 429 is not, because the request is at
// fault. But RabbitMQ also answers 400 if a node stalls while a new quorum queue elects its leader.
func (r *response) isRetryable() bool {
	if r.status == http.StatusBadRequest {
		return bytes.Contains(r.body, []byte(": cluster_not_formed"))
	}
	return r.status == http.StatusTooManyRequests || r.status >= http.StatusInternalServerError
}

// retryAfter reads a Retry-After header, which has either seconds or a date. It returns 0 if there is no valid header.
func retryAfter(header http.Header, now time.Time) time.Duration {
	text := header.Get("Retry-After")
	if seconds, err := strconv.Atoi(text); err == nil && seconds > 0 {
		return time.Duration(seconds) * time.Second
	}
	if retryAt, err := http.ParseTime(text); err == nil {
		return max(0, retryAt.Sub(now))
	}
	return 0
}
