package sidecar

import (
	"context"
	"fmt"
	"net/http"
	"sync"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// result says how far a request got.
type result uint8

const (
	// decided: the outcome applies.
	decided result = iota
	// unsent: the application is down, and has seen nothing.
	unsent
	// unavailable: the application is not ready, and the answer is a 502 or a 503.
	unavailable
	// lost: the connection ended without an answer.
	lost
)

var notAttempted = redeliver.Retry(consumer.ErrNotAttempted)

// handle makes one attempt. closing is closed when the consumer begins to shut down.
//
// A restart, or a crash that one message causes, interrupts every open request. Each of those is sent once more while
// no other starts, and that result counts. So a message pays for its own crashes only. A request that is still open has
// outlived the interruption, and is not waited for.
func (s *Sidecar) handle(ctx context.Context, m *redeliver.Message, closing <-chan struct{}) redeliver.Outcome {
	if err := s.decode(m); err != nil {
		return redeliver.Park(err)
	}
	if !s.awaitTurn(ctx, m, closing) {
		return notAttempted
	}
	defer s.app.limiter.release()
	if !s.app.resends.await(ctx, closing) {
		return notAttempted
	}
	outcome, first := s.post(ctx, m)
	if first == decided || first == unsent {
		return outcome
	}
	if m.RetryCount >= s.policy.Load().MaxRetries {
		s.lastAttempts.Add(1)
		defer s.lastAttempts.Add(-1)
	}
	// Only a request that was interrupted alone, before a shutdown, can be blamed without a second try.
	alone := s.app.resends.add(1) == 1 && s.app.queue.idleFor(0) && !isClosed(closing)
	defer s.app.resends.add(-1)
	for {
		select {
		case <-s.whenUp():
		case <-ctx.Done():
			return outcome
		case <-closing:
			if first == lost && alone && s.app.resends.add(0) == 1 {
				return outcome // uncounted, a message that also stops this process would never end
			}
			return notAttempted
		}
		if again, second := s.resend(ctx, m, closing); second != unsent {
			return again
		}
	}
}

// awaitTurn waits for the limiter. A shutdown ends the wait, except on a broker that is polled: its open polls still
// bring messages, and a release would cost each of them an attempt.
func (s *Sidecar) awaitTurn(ctx context.Context, m *redeliver.Message, closing <-chan struct{}) bool {
	switch {
	case !s.policy.Load().Polls():
	case m.RetryCount >= s.policy.Load().MaxRetries:
		closing = nil
	case isClosed(closing):
		limited, cancel := context.WithTimeout(ctx, s.app.limiter.patience)
		defer cancel()
		closing = limited.Done()
	}
	s.inLine <- struct{}{}
	defer func() { <-s.inLine }()
	return s.app.limiter.acquire(ctx, closing)
}

// resend posts a message on a new connection, because the application may be closing one that was idle.
func (s *Sidecar) resend(
	ctx context.Context, m *redeliver.Message, closing <-chan struct{},
) (redeliver.Outcome, result) {
	s.app.resends.turn.Lock()
	defer s.app.resends.turn.Unlock()
	if isClosed(closing) || !s.check(ctx, 0) { // another topic's resend may have crashed the application
		return notAttempted, unsent
	}
	s.app.client.closeIdle()
	return s.post(ctx, m)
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
func (s *Sidecar) post(ctx context.Context, m *redeliver.Message) (redeliver.Outcome, result) {
	if s.downReason() != nil {
		return notAttempted, unsent
	}
	s.open.Add(1)
	defer s.open.Add(-1)
	limited, cancel := context.WithCancel(ctx)
	defer cancel()
	timing := s.app.queue.add(s.cfg.Timeout, s.cfg.Adapts, cancel)
	r, connected, err := s.app.client.do(s.request(limited, m, timing.sent.Add(s.cfg.Timeout)))
	took := s.app.queue.remove(timing, err == nil)
	if connected {
		s.durations.observe(took)
	}
	if err == nil && s.cfg.Adapts {
		s.app.limiter.observe(timing, took)
	}
	switch {
	case err == nil:
		return s.answered(ctx, r)
	case ctx.Err() != nil:
		return redeliver.Retry(context.Cause(ctx)), decided
	case !connected:
		s.setDown(err)
		return notAttempted, unsent
	case limited.Err() != nil:
		s.timedOut.Add(1)
		s.check(ctx, 0)
		err = &redeliver.TimeoutError{Timeout: s.cfg.Timeout}
		if r.status != 0 {
			err = fmt.Errorf("%w: the body of its %s did not end; send Content-Length", err, statusText(r.status))
		} else {
			err = fmt.Errorf("%w: raise --timeout, or lower --workers to what the server handles at once", err)
		}
		return redeliver.Retry(err), decided
	case r.status != 0:
		err = fmt.Errorf("the body of its %s is incomplete: %w", statusText(r.status), s.brief(err))
		return redeliver.Retry(err), decided
	default:
		err = fmt.Errorf("the connection to the application ended without a valid answer: %w", s.brief(err))
		s.setDown(err)
		return redeliver.Retry(err), lost
	}
}

// answered decides what a complete answer means.
func (s *Sidecar) answered(ctx context.Context, r response) (redeliver.Outcome, result) {
	outcome := s.outcome(r)
	if err := s.checkID(r, outcome); err != nil {
		outcome = redeliver.Retry(err)
	}
	mayBeDown := r.outcome == "" && (r.status == http.StatusServiceUnavailable || r.status == http.StatusBadGateway)
	if mayBeDown && !s.check(ctx, 0) {
		return outcome, unavailable
	}
	return outcome, decided
}

// brief shortens an error that quotes a malformed response.
func (s *Sidecar) brief(err error) error {
	return fmt.Errorf("%.*s", maxErrorText, s.redact(err.Error()))
}
