package tfutil

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAwaitWaitsWhileOtherResourcesArePlanned(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var c Claims
		go func() {
			for _, key := range []string{"a", "b", "c", "dlq"} {
				time.Sleep(time.Second)
				c.Add(key, Creates)
			}
		}()
		if !c.Await(t.Context(), func() bool { return c.Has("dlq", Creates) }) {
			t.Error("Await gave up while claims were arriving")
		}
		start := time.Now()
		if c.Await(t.Context(), func() bool { return false }) || time.Since(start).Round(time.Second) != 2*time.Second {
			t.Errorf("Await took %v, want false after 2s", time.Since(start))
		}
	})
}

func TestPersistsOccupiesOneWorker(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var c Claims
		inUse := func() bool { return !c.Has("topic", Destroys) }
		first := make(chan bool)
		go func() { first <- c.Persists(t.Context(), inUse) }()
		synctest.Wait()
		if start := time.Now(); c.Persists(t.Context(), inUse) || time.Since(start) > 0 {
			t.Error("a second caller waited")
		}
		if !<-first {
			t.Error("a lasting condition was not reported")
		}
		time.AfterFunc(time.Second, func() { c.Add("topic", Destroys) })
		if c.Persists(t.Context(), inUse) {
			t.Error("a condition that ended was reported")
		}
	})
}
