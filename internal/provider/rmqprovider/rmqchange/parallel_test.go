package rmqchange

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// TestForEachParallel checks that exactly maxParallel calls run at a time, and that an error stops no other call.
func TestForEachParallel(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const items = 3*maxParallel + 1
		var running, done atomic.Int64
		goOn := make(chan struct{})
		failed := errors.New("the first")
		result := make(chan error)
		go func() {
			result <- forEachParallel(make([]struct{}, items), func(i int, _ struct{}) error {
				running.Add(1)
				<-goOn
				running.Add(-1)
				done.Add(1)
				if i == 0 {
					return failed
				}
				return nil
			})
		}()
		for left := items; left > 0; left-- {
			synctest.Wait() // until every goroutine is blocked
			if want := int64(min(left, maxParallel)); running.Load() != want {
				t.Errorf("%d run at a time while %d are left, want %d", running.Load(), left, want)
			}
			goOn <- struct{}{}
		}
		if err := <-result; !errors.Is(err, failed) || done.Load() != items {
			t.Errorf("%d of %d were done, and the error is %v", done.Load(), items, err)
		}
	})
}
