package consumer

import "time"

// Clock tells the time and runs timers. Only the public test kit has another one than the system's, because its tests
// need not run in testing/synctest.
type Clock interface {
	Now() time.Time
	// AfterFunc is time.AfterFunc. stop reports whether it prevented the call.
	AfterFunc(d time.Duration, f func()) (stop func() bool)
}

type systemClock struct{}

func (systemClock) Now() time.Time { return time.Now() }

func (systemClock) AfterFunc(d time.Duration, f func()) func() bool { return time.AfterFunc(d, f).Stop }

// activity is [Options].Moving. It counts the goroutines that can go on without the clock: each worker that is not
// idle, and the one that subscribes. A goroutine is counted before it is woken, so the sum is zero only at rest.
type activity func(change int)

func (a activity) add(change int) {
	if a != nil {
		a(change)
	}
}
