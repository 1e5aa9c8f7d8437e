package sidecar

import (
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// maxErrorText is how much of a response's body an error quotes.
	maxErrorText = 512
	// maxRetryAfter bounds the delay that an application can ask for.
	maxRetryAfter = 24 * time.Hour
)

// response is an application's complete answer.
type response struct {
	// sent are the credentials of the request, and sentAt is its time.
	sent   *credentials
	sentAt time.Time
	status int
	// hasWrongID is true if the response has the id of another request.
	hasWrongID bool
	// id, outcome and retryAfter are the values of its headers.
	id, outcome, retryAfter string
	body                    string
	// crash is the fatal error that a 2xx reports in its body.
	crash string
}

// readResponse reads at most maxResponseBytes bytes of the body.
func readResponse(r *http.Response) (parsed response, err error) {
	parsed = response{
		status: r.StatusCode, outcome: strings.ToLower(strings.Join(r.Header["Redeliver-Outcome"], ",")),
		id: r.Header.Get(requestIDHeader), retryAfter: r.Header.Get("Retry-After"),
	}
	if r.ContentLength != 0 {
		var body []byte
		body, err = io.ReadAll(io.LimitReader(r.Body, maxResponseBytes))
		parsed.body = string(body)
	}

	// A server of static files may compress a page although the request does not ask for that.
	if strings.EqualFold(r.Header.Get("Content-Encoding"), "gzip") {
		parsed.body = gunzipStart(parsed.body)
	}
	return parsed, err
}

// gunzipStart decompresses at most maxResponseBytes bytes. It returns a body that is not gzip as it is.
func gunzipStart(body string) string {
	reader, err := gzip.NewReader(strings.NewReader(body))
	if err != nil {
		return body
	}

	start, _ := io.ReadAll(io.LimitReader(reader, maxResponseBytes)) // a long body was cut off, so its end is missing
	return string(start)
}

// StatusError is the failure reason of a message that the application did not acknowledge.
type StatusError struct {
	text string
	// isBusy is true if the application only asks for a delay.
	isBusy bool
}

func (e *StatusError) Error() string { return e.text }

// Is matches [consumer.ErrBusy] for a 429.
func (e *StatusError) Is(target error) bool { return e.isBusy && errors.Is(target, consumer.ErrBusy) }

// statusError describes a response on one line. Error pages often quote the request, so its secrets are removed.
func (s *Sidecar) statusError(r response) error {
	text := errorText(r.body, func(text string) string { return s.redact(text, r.sent) })
	isBusy := r.status == http.StatusTooManyRequests && (r.outcome == "" || r.outcome == "ack")
	if text == "" {
		return &StatusError{statusText(r.status), isBusy}
	}
	return &StatusError{statusText(r.status) + ": " + text, isBusy}
}

// outcome maps a response's status and headers to the outcome of its message.
func (s *Sidecar) outcome(r response) redeliver.Outcome {
	byStatus := r.outcome == "" || r.outcome == "ack"
	if r.crash != "" {
		r.body = r.crash // earlier output would crowd it out of the error
	} else if byStatus && isSuccess(r.status) {
		return redeliver.Ack()
	}
	err, delay := s.statusError(r), min(retryAfter(r.retryAfter, time.Now()), s.maxDelay())
	// A 429 normally defers the message: it is delivered again later, and no failure is counted. But if a deferral uses
	// up a retry on this broker, or the topic is sequenced, treat a 429 as a failure. The consumer then detects an
	// outage and slows down, before the whole backlog has used up its retries. See also consumer.ErrBusy.
	canDefer := !s.policy.Load().DeferCounts() && !s.policy.Load().Sequenced
	switch {
	case r.outcome == "reject", byStatus && slices.Contains(s.cfg.RejectOn, r.status):
		return redeliver.Reject(err)
	case r.outcome == "park", byStatus && slices.Contains(s.cfg.ParkOn, r.status):
		return redeliver.Park(err)
	case r.outcome == "defer", byStatus && r.status == http.StatusTooManyRequests && canDefer:
		return redeliver.DeferFor(delay)
	case r.outcome != "retry" && !byStatus:
		err = fmt.Errorf("%w (Redeliver-Outcome is not retry, defer, reject or park)", err)
	}
	return redeliver.RetryAfter(delay, err)
}

// maxDelay is the limit of Retry-After. The consumer dead-letters a message whose delay outlasts the retention,
// so a maintenance page could otherwise empty the queue.
func (s *Sidecar) maxDelay() time.Duration {
	p, limit := s.policy.Load(), maxRetryAfter
	if p.Retention > 0 {
		retentionPerAttempt := p.Retention / time.Duration(p.MaxRetries+1)
		limit = min(limit, slices.Max(append([]time.Duration{retentionPerAttempt}, p.Delays...)))
	}
	return limit
}

// retryAfter reads seconds or an HTTP date. It returns 0 for a malformed or past value.
func retryAfter(text string, now time.Time) time.Duration {
	if seconds, err := strconv.ParseUint(text, 10, 32); err == nil || errors.Is(err, strconv.ErrRange) {
		return time.Duration(seconds) * time.Second //nolint:gosec // it has 32 bits
	}
	if at, err := http.ParseTime(text); err == nil {
		return max(0, at.Sub(now))
	}
	return 0
}

// checkFinalStatuses validates --reject-on and --park-on. It refuses the statuses that a wrong route or a failing
// server gives to every message.
func checkFinalStatuses(rejectOn, parkOn []int) error {
	unsafeStatuses := []int{
		http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusRequestTimeout, http.StatusTooManyRequests,
	}
	for _, status := range slices.Concat(rejectOn, parkOn) {
		if status/100 != 4 || slices.Contains(unsafeStatuses, status) {
			return fmt.Errorf("--reject-on and --park-on cannot have %d, because a wrong route or an outage could "+
				"then empty the queue: use a 4xx status other than 404, 405, 408 and 429, "+
				"or answer with the header Redeliver-Outcome", status)
		}
		if slices.Contains(rejectOn, status) && slices.Contains(parkOn, status) {
			return fmt.Errorf("--reject-on and --park-on both have %d: remove it from one", status)
		}
	}
	return nil
}

func isSuccess(status int) bool { return status/100 == 2 }

func statusText(status int) string {
	return strings.TrimSpace(fmt.Sprintf("HTTP %d %s", status, http.StatusText(status)))
}
