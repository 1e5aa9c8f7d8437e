package shared

import (
	"cmp"
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

type roomy struct{}

func (roomy) Fits(int) bool { return true }

// A caller that gives up while it dials does not fail those that wait for its connection.
func TestInterruptedDial(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var pool Pool[roomy]
		errDown, results := errors.New("down"), make(chan error)
		get := func(timeout time.Duration) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			_, _, err := pool.Get(ctx, &Key{}, func(ctx context.Context) (roomy, error) {
				time.Sleep(time.Minute)
				return roomy{}, cmp.Or(ctx.Err(), errDown)
			})
			results <- err
		}
		begun := time.Now()
		for _, timeout := range []time.Duration{time.Second, time.Hour, time.Hour} {
			go get(timeout)
			synctest.Wait()
		}
		for _, want := range []error{context.DeadlineExceeded, errDown, errDown} {
			if err := <-results; !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		}
		if took := time.Since(begun); took != 2*time.Minute || len(pool.entries) > 0 {
			t.Errorf("dialed for %s, and kept %d entries", took, len(pool.entries))
		}
	})
}
