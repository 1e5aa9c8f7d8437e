package fake

import (
	"slices"
	"time"
)

// abandonedPoll is a long poll whose client has gone. It still receives messages, which then stay in flight.
type abandonedPoll struct {
	request  *receiveRequest
	deadline time.Time
}

// serveAbandoned delivers available messages to the abandoned polls, and removes the polls that are finished. While any
// remain, it reschedules itself. It uses a timer for that, because synctest reports a goroutine that outlasts its test
// as a deadlock. s.mu is held.
func (s *Service) serveAbandoned() {
	now := time.Now()
	next := now.Add(maxWait)
	s.abandoned = slices.DeleteFunc(s.abandoned, func(p abandonedPoll) bool {
		q, err := s.find(p.request.QueueURL)
		if err != nil || !now.Before(p.deadline) {
			return true
		}
		got, _ := s.receiveAvailable(q, p.request, now)
		next = q.nextVisibleAt(now, next)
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
