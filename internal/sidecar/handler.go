package sidecar

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// result says how far a request got.
type result uint8

const (
	// resultDecided means that the request counts as an attempt, and its outcome settles the message.
	resultDecided result = iota
	// resultUnsent means that the application is down, and has seen nothing.
	resultUnsent
	// resultUnavailable means that the application is not ready, and the answer is a 502 or a 503.
	resultUnavailable
	// resultLost means that the connection ended without an answer.
	resultLost
)

// notAttempted makes the message wait for a worker again, without using up an attempt.
var notAttempted = redeliver.Retry(consumer.ErrNotAttempted)

// handle makes one attempt to post a message to the application. The channel closing is closed when the consumer begins
// to drain, for a shutdown or a pause.
//
// A restart of the application, or a crash that one message causes, interrupts every open request. Each interrupted
// request is sent once more while no other request starts, and only that second result counts. So a message uses up an
// attempt only for a crash that it caused. A resend does not wait for requests that are still open, because they
// survived the interruption.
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
	outcome, firstResult := s.postThroughRotation(ctx, m, closing)
	if firstResult == resultDecided || firstResult == resultUnsent {
		return outcome
	}
	if m.LastAttempt {
		s.lastAttempts.Add(1)
		defer s.lastAttempts.Add(-1)
	}
	// Note whether this was the only open request, and the shutdown had not begun. Only then does the failure count as
	// an attempt if a shutdown prevents the resend. Other interrupted requests still have their slots.
	wasOnlyRequest := s.app.limiter.slotsInUse() == 1 && !isClosed(closing)
	s.app.resends.add(1)
	defer s.app.resends.add(-1)
	for {
		select {
		case <-s.whenUp():
		case <-ctx.Done():
			return outcome
		case <-closing:
			if firstResult == resultLost && wasOnlyRequest && s.app.resends.add(0) == 1 && !s.pauseSwitch.IsOn() {
				return outcome // count the attempt, or a message that also stops this process would repeat forever
			}
			return notAttempted
		}
		if secondOutcome, secondResult := s.resend(ctx, m, closing); secondResult != resultUnsent {
			return secondOutcome
		}
	}
}

// handleLastDelivery handles a message that SQS would dead-letter after a requeue. So an operator's pause does not end
// its wait for the application. Only closing does, which is closed when the consumer shuts down.
func (s *Sidecar) handleLastDelivery(
	ctx context.Context, m *redeliver.Message, closing <-chan struct{},
) redeliver.Outcome {
	for {
		outcome := s.handle(ctx, m, closing)
		if !errors.Is(outcome.Err(), consumer.ErrNotAttempted) || !s.pauseSwitch.IsOn() {
			return outcome
		}

		select {
		case <-s.whenUp():
		case <-ctx.Done():
		case <-closing:
		}
		if ctx.Err() != nil || isClosed(closing) {
			return outcome
		}
	}
}

// awaitTurn waits for a request slot from the limiter. A shutdown normally ends the wait. SQS is different: its open
// long polls still bring messages, and returning a message to the queue costs it an attempt. So on SQS, a message that
// arrives during the shutdown waits up to maxQueueWait, and a message without retries left waits until ctx ends.
func (s *Sidecar) awaitTurn(ctx context.Context, m *redeliver.Message, closing <-chan struct{}) bool {
	switch {
	case !s.policy.Load().Polls():
	case m.LastAttempt:
		closing = nil
	case isClosed(closing):
		timeoutCtx, cancel := context.WithTimeout(ctx, s.app.limiter.maxQueueWait)
		defer cancel()
		closing = timeoutCtx.Done()
	}
	s.limiterGate <- struct{}{}
	defer func() { <-s.limiterGate }()
	return s.app.limiter.acquire(ctx, closing)
}

// resend posts a message on a new connection, because the application may be closing an idle connection.
func (s *Sidecar) resend(
	ctx context.Context, m *redeliver.Message, closing <-chan struct{},
) (redeliver.Outcome, result) {
	s.app.resends.sendMu.Lock()
	defer s.app.resends.sendMu.Unlock()
	// Probe again, because another topic's resend may have crashed the application.
	if isClosed(closing) || !s.checkReady(ctx, 0) {
		return notAttempted, resultUnsent
	}
	s.app.client.closeIdle()
	return s.postThroughRotation(ctx, m, closing)
}

// resends counts the interrupted requests that are to be sent again.
type resends struct {
	// sendMu is held while a request is resent, so that resends run one at a time.
	sendMu sync.Mutex

	mu    sync.Mutex
	count int
	// done is closed when count returns to 0, and is nil at 0.
	done chan struct{}
}

// add changes the count, and returns it.
func (r *resends) add(n int) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.count += n
	if r.count == 0 {
		close(r.done)
		r.done = nil
	} else if r.done == nil {
		r.done = make(chan struct{})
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

// await waits until no resend is pending. It returns false if the handler or the consumer ends first.
func (r *resends) await(ctx context.Context, closing <-chan struct{}) bool {
	r.mu.Lock()
	done := r.done
	r.mu.Unlock()
	if done == nil {
		return true
	}
	select {
	case <-done:
		return true
	case <-ctx.Done():
	case <-closing:
	}
	return false
}

// post sends a message, unless the application is down. It pauses the consumer if the request shows that the
// application is down. It stores a complete response in last.
func (s *Sidecar) post(ctx context.Context, m *redeliver.Message, last *response) (redeliver.Outcome, result) {
	if s.downReason() != nil {
		return notAttempted, resultUnsent
	}
	s.openRequests.Add(1)
	defer s.openRequests.Add(-1)
	timeoutCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	timing := s.app.queue.add(s.cfg.Timeout, s.cfg.AdaptsConcurrency, cancel)
	sent := s.app.credentials()
	r, wasSent, err := s.app.client.do(s.request(timeoutCtx, m, sent, timing.sentAt.Add(s.cfg.Timeout)))
	duration := s.app.queue.remove(timing, err == nil)
	if wasSent {
		s.durations.Observe(duration.Seconds())
	}
	if err == nil && s.cfg.AdaptsConcurrency {
		s.app.limiter.observe(timing, duration)
	}
	switch {
	case err == nil:
		r.sent, r.sentAt = sent, timing.sentAt
		if isSuccess(r.status) {
			r.crash = phpCrash(r.body, m.Body)
		}
		*last = r
		return s.interpretResponse(ctx, r)
	case ctx.Err() != nil:
		return redeliver.Retry(context.Cause(ctx)), resultDecided
	case !wasSent:
		s.markDown(err)
		return notAttempted, resultUnsent
	case timeoutCtx.Err() != nil:
		s.timeoutCount.Add(1)
		s.checkReady(ctx, 0)
		err = &redeliver.TimeoutError{Timeout: s.cfg.Timeout}
		if r.status != 0 {
			err = fmt.Errorf("%w: the body of its %s did not end; send Content-Length", err, statusText(r.status))
		} else {
			err = fmt.Errorf("%w: raise --timeout, or lower --workers to what the server handles at once", err)
		}
		return redeliver.Retry(err), resultDecided
	case r.status != 0:
		err = fmt.Errorf("the body of its %s is incomplete: %w", statusText(r.status), s.shortenError(err, sent))
		return redeliver.Retry(err), resultDecided
	default:
		err = fmt.Errorf("the connection to the application ended without a valid answer: %w", s.shortenError(err, sent))
		s.markDown(err)
		return redeliver.Retry(err), resultLost
	}
}

// interpretResponse turns a complete response into an outcome.
func (s *Sidecar) interpretResponse(ctx context.Context, r response) (redeliver.Outcome, result) {
	outcome := s.outcome(r)
	if err := s.checkID(r, outcome); err != nil {
		outcome = redeliver.Retry(err)
	}
	mayBeDown := r.outcome == "" && (r.status == http.StatusServiceUnavailable || r.status == http.StatusBadGateway)
	if mayBeDown && !s.checkReady(ctx, 0) {
		return outcome, resultUnavailable
	}
	return outcome, resultDecided
}

// shortenError shortens an error that quotes a malformed response.
func (s *Sidecar) shortenError(err error, sent *credentials) error {
	return fmt.Errorf("%.*s", maxErrorText, s.redact(err.Error(), sent))
}
