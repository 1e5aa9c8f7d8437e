package main

import (
	"testing"
	"time"
)

func TestLedgerCountsEachRepeatedMessageOnce(t *testing.T) {
	t.Parallel()
	now := time.Now()
	l := newLedger(2, 5)
	probe := l.newProbe(now)

	for _, number := range []int{0, 1, 1, 2, 3, 3, 3, probe, probe} {
		l.called(number, now)
	}

	want := tally{failed: 2, succeeded: 2, retried: 1, repeated: 2, probes: 1}
	if got := l.tally(now); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestLongestWaitIncludesUnhandledProbes(t *testing.T) {
	t.Parallel()
	start := time.Now()
	at := func(seconds time.Duration) time.Time { return start.Add(seconds * time.Second) }
	l := newLedger(0, 0)

	first := l.newProbe(at(0))
	l.newProbe(at(2))
	l.called(first, at(3))

	if got := l.tally(at(4)); got.longestWait != 3*time.Second || got.unhandledProbes != 1 {
		t.Errorf("got %+v, want the 3 s of the handled probe", got)
	}
	if got := l.tally(at(9)); got.longestWait != 7*time.Second || got.silence != 6*time.Second {
		t.Errorf("got %+v, want the 7 s of the unhandled probe, and 6 s of silence", got)
	}
}
