package sidecar

import (
	"errors"
	"strings"
	"sync"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// requestID is the header that matches an answer to its request. HTTP/1.1 does that by order alone, so a server that
// answers twice would ack the next message. A proxy can pass that answer on even as the first on a new connection.
// X-Request-Id would prove nothing, because proxies copy it into answers themselves.
const requestID = "Redeliver-Request-Id"

var (
	errMissingID = errors.New("the answer has no " + requestID + ": check --url, and copy that header from each " +
		"request into its answer; if the application cannot, pass --allow-missing-id")
	errWrongID = errors.New("the answer has the wrong " + requestID + ": copy it unchanged, read the whole body, " +
		"and answer once")
)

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

// mismatch returns why an answer's outcome does not apply, or nil. Error pages have no id, so an outcome that keeps the
// message needs none.
func (s *Sidecar) mismatch(m match, o redeliver.Outcome) error {
	keeps := o.Kind() == redeliver.OutcomeRetry || o.Kind() == redeliver.OutcomeDefer
	switch {
	case m == echoed, m == firstWithoutID && (keeps || s.cfg.AllowMissingID):
		return nil
	case m == wrongID:
		return errWrongID
	default:
		return errMissingID
	}
}

// maxMismatches is how many mismatches may follow an ack before the application is blamed, and not their messages.
const maxMismatches = 32

// mismatches stops workers while the application does not echo ids. It would do a whole backlog's work in vain.
type mismatches struct {
	mu sync.Mutex
	// spare is how many more may pass. It is 0 until the first ack.
	spare int
	// reason is why workers wait, and over is closed when they may go on. Both are nil otherwise.
	reason error
	over   chan struct{}
}

// add counts a mismatch. over is nil unless its worker must wait, and first is true for the first that must.
func (m *mismatches) add(reason error) (over <-chan struct{}, first bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.spare > 0 {
		m.spare--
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
