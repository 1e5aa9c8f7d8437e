package sidecar

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// result says how far a request got.
type result uint8

const (
	// decided: the outcome applies.
	decided result = iota
	// unsent: the application is down, and has seen nothing.
	unsent
	// unavailable: the application is not ready, and the answer is a 502, a 503 or an unmatched ack.
	unavailable
	// lost: the connection ended without a complete answer to this request.
	lost
	// unmatched: the answer may belong to another request, or come from another server.
	unmatched
	// unmatchedAck: the same, for an answer that would ack.
	unmatchedAck
	// unmatchedOnReuse: a failure would have counted on a new connection.
	unmatchedOnReuse
)

// proxyPause lets a proxy notice that an idle connection to the application has ended, or has a stray answer.
const proxyPause = 50 * time.Millisecond

var notAttempted = redeliver.Retry(consumer.ErrNotAttempted)

// handle makes one attempt. closing is closed when the consumer begins to shut down.
//
// A restart, or a crash that one message causes, interrupts every open request. Each of those is sent once more while
// no other starts, and that result counts. So a message pays for its own crashes only. A request that is still open has
// outlived the interruption, and is not waited for. Behind a proxy, an unmatched answer is such an interruption.
func (s *Sidecar) handle(ctx context.Context, m *redeliver.Message, closing <-chan struct{}) redeliver.Outcome {
	if !s.resends.await(ctx, closing) {
		return notAttempted
	}
	outcome, first := s.post(ctx, &s.app.client, m)
	if first == unmatchedOnReuse {
		outcome, first = s.post(ctx, &client{dial: s.app.connect}, m)
	}
	if first == decided || first == unsent {
		return outcome
	}
	if m.RetryCount >= s.policy.MaxRetries {
		s.lastAttempts.Add(1)
		defer s.lastAttempts.Add(-1)
	}
	if first == lost || first == unavailable {
		// A placeholder page may have replaced the application.
		if outcome, first = s.resendWhenUp(ctx, m, outcome, first, closing); first != unmatchedAck {
			return outcome
		}
	}
	if first == unmatchedAck && !s.awaitEcho(ctx, m, outcome.Err(), closing) {
		return notAttempted
	}
	outcome, _ = s.resendWhenUp(ctx, m, outcome, first, closing)
	return outcome
}

// resendWhenUp waits for the application and resends a message. outcome and first are those of the request before.
func (s *Sidecar) resendWhenUp(
	ctx context.Context, m *redeliver.Message, outcome redeliver.Outcome, first result, closing <-chan struct{},
) (redeliver.Outcome, result) {
	// Only a request that was interrupted alone, before a shutdown, can be blamed without a second try.
	alone := s.resends.add(1) == 1 && s.open.Load() == 0 && !isClosed(closing)
	defer s.resends.add(-1)
	for {
		select {
		case <-s.whenUp():
		case <-ctx.Done():
			return outcome, decided
		case <-closing:
			if first == lost && alone && s.resends.add(0) == 1 {
				return outcome, decided // uncounted, a message that also stops this process would never end
			}
			return notAttempted, unsent
		}
		if again, second := s.resend(ctx, m, first); second != unsent {
			return again, second
		}
	}
}

// resend posts a message on a connection of its own, because the application may be closing one that was idle.
func (s *Sidecar) resend(ctx context.Context, m *redeliver.Message, after result) (redeliver.Outcome, result) {
	s.resends.turn.Lock()
	defer s.resends.turn.Unlock()
	if after == unmatched || after == unmatchedAck {
		_ = sleep.For(ctx, proxyPause) // post reports the end of ctx
	}
	return s.post(ctx, &client{dial: s.app.connect}, m)
}

// resends are the interrupted requests that are to be sent again.
type resends struct {
	// turn is held by the one that is being sent.
	turn sync.Mutex

	mu    sync.Mutex
	count int
	// over is closed when count returns to 0, and is nil at 0.
	over chan struct{}
}

// add changes the count, and returns it.
func (r *resends) add(n int) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.count += n; r.count == 0 {
		close(r.over)
		r.over = nil
	} else if r.over == nil {
		r.over = make(chan struct{})
	}
	return r.count
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// await waits until there are none. It returns false if the handler or the consumer ends first.
func (r *resends) await(ctx context.Context, closing <-chan struct{}) bool {
	r.mu.Lock()
	over := r.over
	r.mu.Unlock()
	if over == nil {
		return true
	}
	select {
	case <-over:
		return true
	case <-ctx.Done():
	case <-closing:
	}
	return false
}

// post sends a message, unless the application is down. It pauses the consumer if it finds that out.
func (s *Sidecar) post(ctx context.Context, via *client, m *redeliver.Message) (redeliver.Outcome, result) {
	if s.downReason() != nil {
		return notAttempted, unsent
	}
	s.open.Add(1)
	defer s.open.Add(-1)
	begun := time.Now()
	limited, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	deadline, _ := limited.Deadline()
	r, connected, err := via.do(limited, s.head(m, deadline), m.Body)
	if connected {
		s.durations.observe(time.Since(begun))
	}
	switch {
	case err == nil:
		return s.answered(ctx, m, r)
	case ctx.Err() != nil:
		return redeliver.Retry(context.Cause(ctx)), decided
	case !connected:
		s.setDown(err)
		return notAttempted, unsent
	case limited.Err() != nil:
		s.timedOut.Add(1)
		s.check(ctx)
		err = &redeliver.TimeoutError{Timeout: s.cfg.Timeout}
		if r.status != 0 {
			err = fmt.Errorf("%w: the body of its %s did not end; send Content-Length", err, statusText(r.status))
		} else {
			err = fmt.Errorf("%w: raise --timeout, or lower --workers to what the server handles at once", err)
		}
		return redeliver.Retry(err), decided
	default:
		err = fmt.Errorf("the connection to the application ended without a valid answer: %w", brief(err))
		s.setDown(err)
		return redeliver.Retry(err), lost
	}
}

// answered decides what a complete answer means.
func (s *Sidecar) answered(ctx context.Context, m *redeliver.Message, r response) (redeliver.Outcome, result) {
	outcome := s.outcome(r)
	got := s.trust(r, outcome, m.RetryCount >= s.policy.MaxRetries)
	if got != decided {
		outcome = redeliver.Retry(s.mismatchError(r))
		s.log.Warn("an answer does not match its request", "message_id", m.ID, "error", outcome.Err())
	} else if outcome.Kind() == redeliver.OutcomeAck {
		s.mismatches.reset(maxMismatches)
	}
	mayBeDown := r.outcome == "" && (r.status == http.StatusServiceUnavailable || r.status == http.StatusBadGateway)
	if (mayBeDown || got == unmatchedAck) && !s.check(ctx) {
		got = unavailable
	}
	return outcome, got
}

// brief shortens an error that quotes a malformed response.
func brief(err error) error {
	if len(err.Error()) <= maxErrorText {
		return err
	}
	return fmt.Errorf("%.*s", maxErrorText, err.Error())
}
