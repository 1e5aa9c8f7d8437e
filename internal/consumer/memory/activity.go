package memory

import (
	"sync"
	"time"
)

// activity counts the work in progress in a broker and its clients. It is zero only if all of them are idle, because
// new work is added before the work that caused it is subtracted.
type activity struct {
	mu sync.Mutex
	n  int
	// idle is closed when n becomes zero; nil if no goroutine waits.
	idle chan struct{}
}

func (a *activity) add(change int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.n += change
	if a.n == 0 && a.idle != nil {
		close(a.idle)
		a.idle = nil
	}
}

// wait blocks until the count is zero. It returns false if that takes longer than timeout, in real time.
func (a *activity) wait(timeout time.Duration) bool {
	a.mu.Lock()
	if a.n == 0 {
		a.mu.Unlock()
		return true
	}
	if a.idle == nil {
		a.idle = make(chan struct{})
	}
	idle := a.idle
	a.mu.Unlock()
	select {
	case <-idle:
		return true
	case <-time.After(timeout):
		return false
	}
}

// activityShare is one participant's part of the activity. leave subtracts whatever remains of that part.
type activityShare struct {
	total *activity

	mu      sync.Mutex
	n       int
	hasLeft bool
}

func (s *activityShare) add(change int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hasLeft {
		return
	}
	s.n += change
	s.total.add(change)
}

func (s *activityShare) leave() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hasLeft {
		return
	}
	s.hasLeft = true
	s.total.add(-s.n)
}
