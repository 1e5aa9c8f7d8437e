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
	// rest is closed when n becomes zero; nil if no goroutine waits.
	rest chan struct{}
}

func (a *activity) add(change int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.n += change
	if a.n == 0 && a.rest != nil {
		close(a.rest)
		a.rest = nil
	}
}

// wait blocks until the count is zero. It returns false if that takes longer than patience, in real time.
func (a *activity) wait(patience time.Duration) bool {
	a.mu.Lock()
	if a.n == 0 {
		a.mu.Unlock()
		return true
	}
	if a.rest == nil {
		a.rest = make(chan struct{})
	}
	rest := a.rest
	a.mu.Unlock()
	timer := time.NewTimer(patience)
	defer timer.Stop()
	select {
	case <-rest:
		return true
	case <-timer.C:
		return false
	}
}

// share is one participant's part of the activity. leave subtracts whatever remains of that part.
type share struct {
	all *activity

	mu   sync.Mutex
	n    int
	left bool
}

func (s *share) add(change int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.left {
		return
	}
	s.n += change
	s.all.add(change)
}

func (s *share) leave() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.left {
		return
	}
	s.left = true
	s.all.add(-s.n)
}
