package fake

import (
	"slices"
	"time"
)

// abandonedPoll is a long poll whose client has gone. It still receives messages, which then stay in flight.
type abandonedPoll struct {
	in    *receiving
	until time.Time
}

// serveAbandoned lets the abandoned polls receive. It uses a timer, because synctest takes a goroutine that outlasts
// its test for a deadlock. s.mu is held.
func (s *Service) serveAbandoned() {
	now := time.Now()
	next := now.Add(maxWait)
	s.abandoned = slices.DeleteFunc(s.abandoned, func(p abandonedPoll) bool {
		q, err := s.find(p.in.QueueURL)
		if err != nil || !now.Before(p.until) {
			return true
		}
		got, _ := s.pick(q, p.in, now)
		next = q.next(now, next)
		return len(got) > 0
	})
	if s.abandonedTimer != nil {
		s.abandonedTimer.Stop()
	}
	if len(s.abandoned) > 0 {
		s.abandonedTimer = time.AfterFunc(next.Sub(now), func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.serveAbandoned()
		})
	}
}
