package consumer

import "time"

// Clock tells the time and runs timers. The public test kit replaces the system clock, so that its tests need not run
// in testing/synctest. A simulation replaces it to order the timers of one instant.
type Clock interface {
	Now() time.Time
	// AfterFunc is time.AfterFunc. stop reports whether it prevented the call.
	AfterFunc(d time.Duration, f func()) (stop func() bool)
}

type systemClock struct{}

func (systemClock) Now() time.Time { return time.Now() }

func (systemClock) AfterFunc(d time.Duration, f func()) func() bool { return time.AfterFunc(d, f).Stop }

// activity is [Options].OnActivity. It counts the goroutines that can progress without the clock: each busy worker, and
// the goroutine that subscribes. A goroutine is counted before it is woken, so the sum is zero only if all are idle.
type activity func(change int)

func (a activity) add(change int) {
	if a != nil {
		a(change)
	}
}
