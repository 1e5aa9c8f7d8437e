package fake

import (
	"errors"
	"maps"
)

// ErrLost is the error that a client gets if a response is lost.
var ErrLost = errors.New("connection reset by peer")

// script holds the injected failures and the request counts. It is guarded by the service's lock.
type script struct {
	failures        []failure
	responsesToDrop map[string]int
	entryFailures   map[string]func(body string) *Error
	requests        map[string]int
	entryCounts     map[string]int
	// normalReceives is how many more ReceiveMessage calls work normally. emptyReceives is how many calls after those
	// return nothing.
	normalReceives, emptyReceives int
	taskRate                      int
}

// failure makes the next requests for an action fail.
type failure struct {
	action    string
	remaining int // negative means no limit
	err       *Error
}

// Fail rejects the next requests for an action, such as "ReceiveMessage", with err. The parameter times is the number
// of requests, or negative for all of them.
func (s *Service) Fail(action string, times int, err *Error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.script.failures = append(s.script.failures, failure{action, times, err})
}

// ReceiveNothing schedules empty receives. normalReceives is the number of receives that work first, and emptyReceives
// is the number that then return no messages.
func (s *Service) ReceiveNothing(normalReceives, emptyReceives int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.script.normalReceives, s.script.emptyReceives = normalReceives, emptyReceives
}

// consumeEmptyReceive advances the schedule of [Service.ReceiveNothing] by one receive, and reports whether that
// receive must return no messages. s.mu is held.
func (s *Service) consumeEmptyReceive() bool {
	s.script.normalReceives--
	if s.script.normalReceives >= 0 {
		return false
	}
	s.script.emptyReceives--
	return s.script.emptyReceives >= 0
}

// SlowTasks sets the default rate of move tasks, in messages per second.
func (s *Service) SlowTasks(rate int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.script.taskRate = rate
}

// ClearFailures removes the failures that Fail, DropResponses and FailEntries injected.
func (s *Service) ClearFailures() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.script.failures, s.script.responsesToDrop, s.script.entryFailures = nil, nil, nil
}

// DropResponses carries out the next requests for an action, but drops their responses: see [ErrLost].
func (s *Service) DropResponses(action string, times int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.script.responsesToDrop == nil {
		s.script.responsesToDrop = make(map[string]int)
	}
	s.script.responsesToDrop[action] += times
}

// FailEntries makes entries of batches fail. The callback gets the body of each entry's message, or "" if there is no
// message, and returns the entry's error or nil. It must not call the service.
func (s *Service) FailEntries(action string, fail func(body string) *Error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.script.entryFailures == nil {
		s.script.entryFailures = make(map[string]func(string) *Error)
	}
	s.script.entryFailures[action] = fail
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
	return maps.Clone(s.script.entryCounts)
}

// beginRequest counts a request, and returns its injected error, if any. s.mu is held.
func (s *Service) beginRequest(action string) *Error {
	s.script.requests[action]++
	for i := range s.script.failures {
		f := &s.script.failures[i]
		if f.action != action || f.remaining == 0 {
			continue
		}
		f.remaining--
		return f.err
	}
	return nil
}

// consumeResponseDrop uses up one of the drops that [Service.DropResponses] scheduled for an action, and reports
// whether any was left. s.mu is held.
func (s *Service) consumeResponseDrop(action string) bool {
	if s.script.responsesToDrop[action] == 0 {
		return false
	}
	s.script.responsesToDrop[action]--
	return true
}

// injectedEntryError returns the injected error of a batch entry, if any. s.mu is held.
func (s *Service) injectedEntryError(action, body string) *Error {
	if fail := s.script.entryFailures[action]; fail != nil {
		return fail(body)
	}
	return nil
}
