package fake

import (
	"errors"
	"maps"
)

// ErrLost is the error that a client gets if a response is lost.
var ErrLost = errors.New("connection reset by peer")

// script holds the injected failures and the request counts. It is guarded by the service's lock.
type script struct {
	failures []failure
	lost     map[string]int
	entries  map[string]func(body string) *Error
	requests map[string]int
	handled  map[string]int
	// full counts the receives that still work, and empty counts the following receives that return nothing.
	full, empty int
	taskRate    int
}

// failure makes the next requests for an action fail.
type failure struct {
	action string
	left   int // negative is for ever
	err    *Error
}

// Fail rejects the next requests for an action, such as "ReceiveMessage", with err. times is the number of requests, or
// negative for all of them.
func (s *Service) Fail(action string, times int, err *Error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.script.failures = append(s.script.failures, failure{action, times, err})
}

// ReceiveNothing schedules empty receives. full is the number of receives that work first, and empty is the number that
// then return no messages.
func (s *Service) ReceiveNothing(full, empty int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.script.full, s.script.empty = full, empty
}

// receivesNothing counts a receive, and reports whether it is one of the empty ones. s.mu is held.
func (s *Service) receivesNothing() bool {
	if s.script.full--; s.script.full >= 0 {
		return false
	}
	s.script.empty--
	return s.script.empty >= 0
}

// SlowTasks sets how many messages a second a move task without a rate moves.
func (s *Service) SlowTasks(rate int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.script.taskRate = rate
}

// Mend removes the failures that Fail, Lose and FailEntries injected.
func (s *Service) Mend() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.script.failures, s.script.lost, s.script.entries = nil, nil, nil
}

// Lose carries out the next requests for an action, but drops their responses: see [ErrLost].
func (s *Service) Lose(action string, times int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.script.lost == nil {
		s.script.lost = make(map[string]int)
	}
	s.script.lost[action] += times
}

// FailEntries makes entries of batches fail. fail gets the body of each entry's message, or "" if there is no message,
// and returns the entry's error or nil. It must not call the service.
func (s *Service) FailEntries(action string, fail func(body string) *Error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.script.entries == nil {
		s.script.entries = make(map[string]func(string) *Error)
	}
	s.script.entries[action] = fail
}

// Requests returns the number of requests by action, including failed requests.
func (s *Service) Requests() map[string]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.script.requests)
}

// Entries returns the number of messages by action: the messages that ReceiveMessage returned, and the entries of
// batches.
func (s *Service) Entries() map[string]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.script.handled)
}

// begin counts a request, and says whether it fails. s.mu is held.
func (s *Service) begin(action string) *Error {
	s.script.requests[action]++
	for i := range s.script.failures {
		f := &s.script.failures[i]
		if f.action != action || f.left == 0 {
			continue
		}
		f.left--
		return f.err
	}
	return nil
}

// isLost says whether an answer is lost. s.mu is held.
func (s *Service) isLost(action string) bool {
	if s.script.lost[action] == 0 {
		return false
	}
	s.script.lost[action]--
	return true
}

// entryFails says whether an entry fails. s.mu is held.
func (s *Service) entryFails(action, body string) *Error {
	if fail := s.script.entries[action]; fail != nil {
		return fail(body)
	}
	return nil
}
