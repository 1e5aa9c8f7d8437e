package rmqadmin

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

func TestExchangeLocks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var locks exchangeLocks
		var writers, binders [3]atomic.Int64
		names := []string{"a", "b", "c"}
		var wg sync.WaitGroup
		for range 300 {
			wg.Go(func() {
				time.Sleep(rand.N(50 * time.Millisecond))
				i, j := rand.IntN(3), rand.IntN(3)
				if rand.IntN(3) == 0 {
					unlock, err := locks.lockExclusive(t.Context(), "v", names[i])
					testkit.Must(t, err)
					defer unlock()
					if writers[i].Add(1) != 1 || binders[i].Load() != 0 {
						t.Error("a writer is not alone")
					}
					time.Sleep(time.Millisecond)
					writers[i].Add(-1)
					return
				}
				// Either direction, and an exchange bound to itself.
				unlock, err := locks.lockShared(t.Context(), "v", names[i], names[j])
				testkit.Must(t, err)
				defer unlock()
				binders[i].Add(1)
				if writers[i].Load()+writers[j].Load() != 0 {
					t.Error("a binding beside a writer")
				}
				time.Sleep(time.Millisecond)
				binders[i].Add(-1)
			})
		}
		wg.Wait()
	})
}

func TestExchangeLocksEndWithTheContext(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var locks exchangeLocks
		unlock, err := locks.lockShared(t.Context(), "v", "a")
		testkit.Must(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := locks.lockExclusive(ctx, "v", "a"); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
		unlock()
		// The cancelled caller holds no part of the lock.
		unlock, err = locks.lockExclusive(t.Context(), "v", "a")
		testkit.Must(t, err)
		ctx, cancel = context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := locks.lockShared(ctx, "v", "b", "a"); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
		unlock()
		for _, name := range []string{"a", "b"} {
			unlock, err := locks.lockExclusive(t.Context(), "v", name)
			testkit.Must(t, err)
			unlock()
		}
		other, err := locks.lockExclusive(t.Context(), "another vhost", "a")
		testkit.Must(t, err)
		other()
	})
}
