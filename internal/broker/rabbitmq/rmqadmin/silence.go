package rmqadmin

import (
	"sync"
	"time"
)

// startupCalls is how many calls in a row use all their retries if the broker has never answered, because it may be
// starting. They are the provider's ping, and the two requests that the create of a queue begins with.
const startupCalls = 3

// silence records calls that no endpoint has answered. Once the broker seems to stay away, calls try only once, so that
// a run does not wait again for each of its resources. Any answer ends the silence.
type silence struct {
	mu sync.Mutex
	// hasAnswered is true if an endpoint has ever answered.
	hasAnswered bool
	// failedCalls counts the calls that have used all their retries since the last answer. Calls that overlap count
	// once.
	failedCalls int
	// firstFailure and lastFailure are when the first and the last of those calls ended.
	firstFailure, lastFailure time.Time
}

// end records an answer, whatever its status.
func (s *silence) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hasAnswered = true
	s.failedCalls = 0
}

// noteFailure records a call that has used all its retries without an answer.
func (s *silence) noteFailure(callStart time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if callStart.Before(s.lastFailure) {
		return
	}

	s.lastFailure = time.Now()
	if s.failedCalls == 0 {
		s.firstFailure = s.lastFailure
	}
	s.failedCalls++
}

// isLasting reports whether the broker has been silent for longer than a start or a restart explains.
func (s *silence) isLasting(restartTimeout time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.hasAnswered {
		return s.failedCalls >= startupCalls
	}
	return s.failedCalls > 0 && time.Since(s.firstFailure) >= restartTimeout
}
