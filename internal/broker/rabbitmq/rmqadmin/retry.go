package rmqadmin

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"time"
)

const (
	firstBackoff = 250 * time.Millisecond
	maxBackoff   = 5 * time.Second
	// maxRetryAfter is the longest Retry-After that is obeyed. A longer delay fails the call, so that the run does not
	// seem to hang.
	maxRetryAfter = 30 * time.Second
)

// retry sends the request until an endpoint gives a final response. It works in rounds over all endpoints, starting
// with the one that answered last, with a pause between rounds.
func (x *call) retry(req *http.Request) (*answer, error) {
	c := x.client
	for round := 0; ; round++ {
		// Authorize in every round, because a token may expire between retries.
		if err := c.cfg.authorize(req.Header); err != nil {
			return nil, x.failure(req, 0, err)
		}
		outcome, wait := x.round(req)
		switch {
		case outcome.answer != nil && !retryStatus(outcome.answer.status):
			return outcome.answer, nil
		case x.ctx.Err() != nil:
			return nil, x.failure(req, 0, x.ctx.Err())
		case round >= c.cfg.MaxRetries, outcome.permanent, wait > maxRetryAfter:
			return nil, x.finalError(outcome, round+1, wait)
		}
		wait = max(wait, backoff(round))
		if deadline, ok := x.ctx.Deadline(); ok && time.Until(deadline) < wait {
			return nil, x.finalError(outcome, round+1, 0)
		}
		c.cfg.Logf(x.ctx, "waiting to retry the request to RabbitMQ", map[string]any{
			"object": x.object, "retry": round + 1, "wait_ms": wait.Milliseconds(),
		})
		if err := c.pause(x.ctx, wait); err != nil {
			return nil, x.failure(req, 0, err)
		}
	}
}

// roundOutcome is what a round over the endpoints gave: an answer, or the reasons for none.
type roundOutcome struct {
	answer    *answer
	endpoints []string
	causes    []error
	// permanent is true if every connection failed in a way that a retry cannot fix.
	permanent bool
}

// round tries the endpoints in turn until one gives an answer that is not to be retried. wait is the server's
// Retry-After.
func (x *call) round(req *http.Request) (out roundOutcome, wait time.Duration) {
	c := x.client
	first, n := int(c.current.Load()), len(c.endpoints)
	if x.endpoint != anyEndpoint {
		first, n = x.endpoint, 1
	}
	out.permanent = true
	for i := range n {
		at := (first + i) % len(c.endpoints)
		got, err := x.try(req, at)
		if err != nil {
			out.endpoints = append(out.endpoints, string(c.endpoints[at]))
			out.causes = append(out.causes, err)
			out.permanent = out.permanent && permanentFailure(err)
			if x.ctx.Err() != nil {
				return out, 0
			}
			continue
		}
		out.answer, out.permanent = got, false
		if !retryStatus(got.status) {
			c.current.Store(int64(at))
			return out, 0
		}
		wait = max(wait, retryAfter(got.header, time.Now()))
		if got.status == http.StatusTooManyRequests {
			// Trying the other endpoints at once would evade the rate limit.
			return out, wait
		}
	}
	return out, wait
}

// finalError is the error after the last round.
func (x *call) finalError(out roundOutcome, tries int, wait time.Duration) error {
	if out.answer == nil {
		return &UnreachableError{Op: x.op, Object: x.object, VHost: x.vhost, Endpoints: out.endpoints, Causes: out.causes, Tries: tries}
	}
	e := x.answerError(out.answer)
	e.Advice = fmt.Sprintf("server error on attempt %d: check the server's log, and try again", tries)
	if out.answer.status == http.StatusTooManyRequests {
		e.Advice = fmt.Sprintf("rate limited on attempt %d: lower the parallelism, or try again later", tries)
	}
	if wait > maxRetryAfter {
		e.Advice = fmt.Sprintf("the server asks for a pause of %s: try again after that", wait.Round(time.Second))
	}
	return e
}

// backoff returns the wait before retry n, counted from 0. The wait doubles each time. Jitter takes off up to half, so
// that clients which failed together do not retry together.
func backoff(n int) time.Duration {
	d := maxBackoff
	if n < 10 {
		d = min(maxBackoff, firstBackoff<<n)
	}
	return d/2 + rand.N(d/2+1)
}

// retryStatus reports whether a status is worth a retry. A 4xx other than 429 is not, because the request is at fault.
func retryStatus(status int) bool {
	return status == http.StatusTooManyRequests || status >= http.StatusInternalServerError
}

// retryAfter reads a Retry-After header, in either of its forms; 0 without one.
func retryAfter(header http.Header, now time.Time) time.Duration {
	text := header.Get("Retry-After")
	if seconds, err := strconv.Atoi(text); err == nil && seconds > 0 {
		return time.Duration(seconds) * time.Second
	}
	if at, err := http.ParseTime(text); err == nil {
		return max(0, at.Sub(now))
	}
	return 0
}

// notDelivered reports whether a request that failed with err cannot have reached the broker. Everything but a failed
// dial may have: the connection can break between the broker's work and its answer.
func notDelivered(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && (op.Op == "dial" || op.Op == "proxyconnect")
}
