package sidecar

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// requestID is the header that matches an answer to its request. HTTP/1.1 does that by order alone, so a server that
// answers twice would ack the next message. A proxy can pass that answer on even as the first on a new connection.
// X-Request-Id would prove nothing, because proxies copy it into answers themselves.
const requestID = "Redeliver-Request-Id"

// match says how an answer relates to its request.
type match uint8

const (
	// wrongID: it has another id.
	wrongID match = iota
	// reusedWithoutID: it has no id, and its connection has carried an earlier request.
	reusedWithoutID
	// firstWithoutID: it has no id, and is the first on its connection.
	firstWithoutID
	// echoed: it has the request's id.
	echoed
)

func matchID(sent, got string, reused bool) match {
	switch {
	case strings.Contains(got, sent): // servers join a header that was set twice
		return echoed
	case got != "":
		return wrongID
	case reused:
		return reusedWithoutID
	default:
		return firstWithoutID
	}
}

// trust returns decided if an answer's outcome applies. Error pages have no id, so a status that keeps the message
// needs none.
//
// A 502 may mean that another message has closed a proxy's connection. Only a last attempt is repeated for that,
// because a resend makes every worker wait.
func (s *Sidecar) trust(r response, o redeliver.Outcome, lastAttempt bool) result {
	ack := o.Kind() == redeliver.OutcomeAck
	final := o.Kind() == redeliver.OutcomeReject || o.Kind() == redeliver.OutcomePark
	needsID := ack || final && (r.outcome != "" || s.policy.DeadLetter == nil)
	switch {
	case r.match == echoed:
		return decided
	case r.match == wrongID, needsID && !s.cfg.AllowMissingID:
		if ack {
			return unmatchedAck
		}
		return unmatched
	case o.Kind() == redeliver.OutcomeDefer, o.Delay() > 0: // a second request would be early
		return decided
	case r.status == http.StatusBadGateway && r.outcome == "" && lastAttempt:
		return unmatched
	case r.match == reusedWithoutID:
		return unmatchedOnReuse
	default:
		return decided
	}
}

func (s *Sidecar) mismatchError(r response) error {
	switch {
	case r.match == wrongID:
		return fmt.Errorf("%w (wrong %s: copy it unchanged, read the whole body, and answer once)", s.failure(r), requestID)
	case isSuccess(r.status) || r.outcome != "":
		return fmt.Errorf("%w (no %s: check --url, and copy that header from the request into every answer)",
			s.failure(r), requestID)
	default:
		return fmt.Errorf("%w (no %s)", s.failure(r), requestID)
	}
}

// awaitEcho delays a worker while the application seems to echo no ids, or it would do a whole backlog's work in vain.
// It returns false if the consumer begins to shut down.
func (s *Sidecar) awaitEcho(ctx context.Context, m *redeliver.Message, reason error, closing <-chan struct{}) bool {
	over, first := s.mismatches.add(reason, m.RetryCount > 0)
	if over == nil {
		return true
	}
	if first {
		text := "answers lack their request's id, so they ack nothing; each worker waits up to --timeout"
		if s.Stats().Acked == 0 && !s.cfg.AllowMissingID {
			text += "; only if the application cannot be changed, pass --allow-missing-id, which can lose messages"
		}
		s.log.Error(text, "error", reason)
	}
	select {
	case <-over:
	case <-time.After(s.cfg.Timeout):
	case <-ctx.Done():
	case <-closing:
		return false
	}
	return true
}

// maxMismatches is how many messages in a row may get an unmatched ack before the application is blamed for it.
const maxMismatches = 32

// mismatches counts the messages that got an unmatched ack since the last ack.
type mismatches struct {
	mu sync.Mutex
	// spare is how many more may pass. It is 0 until the first ack.
	spare int
	// reason is why workers wait, and over is closed when they may go on. Both are nil otherwise.
	reason error
	over   chan struct{}
}

// add counts a message. over is nil unless its worker must wait, and first is true for the first that must.
func (m *mismatches) add(reason error, isRetry bool) (over <-chan struct{}, first bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.spare > 0 {
		if !isRetry {
			m.spare--
		}
		return nil, false
	}
	if first = m.over == nil; first {
		m.reason, m.over = reason, make(chan struct{})
	}
	return m.over, first
}

// reset lets the workers go on, and spare more mismatches pass.
func (m *mismatches) reset(spare int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.over != nil {
		close(m.over)
	}
	m.spare, m.reason, m.over = spare, nil, nil
}

func (m *mismatches) err() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.reason
}
