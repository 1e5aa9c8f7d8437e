package rmqadmin

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// sharedFixture returns a shared read that takes a second and returns its start time.
func sharedFixture(reads *atomic.Int64, fail error) *sharedRead[time.Time] {
	return newSharedRead(func(ctx context.Context, _ string) (time.Time, error) {
		reads.Add(1)
		started := time.Now()
		if err := sleep.For(ctx, time.Second); err != nil {
			return time.Time{}, err
		}
		return started, fail
	})
}

// busy starts a read, so that the callers of the next second share another.
func busy(t *testing.T, s *sharedRead[time.Time]) *sharedRead[time.Time] {
	t.Helper()
	go func() { _, _ = s.readFresh(t.Context(), "v") }()
	synctest.Wait()
	return s
}

func TestSharedReadIsNeverTooOld(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var reads atomic.Int64
		s := sharedFixture(&reads, nil)
		var wg sync.WaitGroup
		const callers = 200
		for i := range callers {
			wg.Go(func() {
				time.Sleep(time.Duration(i) * 10 * time.Millisecond)
				due := time.Now()
				started, err := s.readFresh(t.Context(), "v")
				if err != nil || started.Before(due) {
					t.Errorf("caller %d wants %s, got %s, %v", i, due, started, err)
				}
				if wait := time.Since(due); wait > 2*time.Second {
					t.Errorf("caller %d waited %s", i, wait)
				}
			})
		}
		wg.Wait()
		if n := reads.Load(); n > 3 {
			t.Errorf("%d callers made %d reads", callers, n)
		}
	})
}

func TestSharedReadAlone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var reads atomic.Int64
		s := sharedFixture(&reads, nil)
		start := time.Now()
		for range 3 {
			testkit.Must(t, second(s.readFresh(t.Context(), "v")))
		}
		if reads.Load() != 3 || time.Since(start) != 3*time.Second {
			t.Errorf("%d reads in %s", reads.Load(), time.Since(start))
		}
	})
}

// TestSharedReadSurvivesItsReader: the caller that runs the shared read is cancelled.
func TestSharedReadSurvivesItsReader(t *testing.T) {
	t.Parallel()
	for name, when := range map[string]time.Duration{
		"before reading": time.Second / 2, "while reading": 1500 * time.Millisecond,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var reads atomic.Int64
				s := busy(t, sharedFixture(&reads, nil))
				due := time.Now().Add(time.Second)
				ctx, cancel := context.WithTimeout(t.Context(), when)
				defer cancel()
				var wg sync.WaitGroup
				wg.Go(func() {
					if _, err := s.readFresh(ctx, "v"); !errors.Is(err, context.DeadlineExceeded) {
						t.Errorf("the reader: %v", err)
					}
				})
				synctest.Wait()
				for range 5 {
					wg.Go(func() {
						if started, err := s.readFresh(t.Context(), "v"); err != nil || started.Before(due) {
							t.Errorf("another: %s, %v", started, err)
						}
					})
				}
				wg.Wait()
				if n := reads.Load(); n > 3 {
					t.Errorf("%d reads", n)
				}
			})
		})
	}
}

func TestSharedReadFailsForAll(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var reads atomic.Int64
		broken := errors.New("broken")
		s := busy(t, sharedFixture(&reads, broken))
		var wg sync.WaitGroup
		for range 5 {
			wg.Go(func() {
				if _, err := s.readFresh(t.Context(), "v"); !errors.Is(err, broken) {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		if reads.Load() != 2 {
			t.Errorf("%d reads", reads.Load())
		}
	})
}

func TestSharedReadWaitersStop(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var reads atomic.Int64
		s := busy(t, sharedFixture(&reads, nil))
		var wg sync.WaitGroup
		wg.Go(func() { testkit.Must(t, second(s.readFresh(t.Context(), "v"))) })
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		start := time.Now()
		if _, err := s.readFresh(ctx, "v"); !errors.Is(err, context.DeadlineExceeded) ||
			time.Since(start) != time.Second {
			t.Errorf("after %s: %v", time.Since(start), err)
		}
		wg.Wait()
	})
}

func TestSharedReadOfAMomentAgo(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var reads atomic.Int64
		s := sharedFixture(&reads, nil) // a read takes a second, so that its value is good for five
		want := func(wantAged bool, wantReads int64) {
			t.Helper()
			if _, cached, err := s.readRecent(t.Context(), "v"); err != nil || cached != wantAged || reads.Load() != wantReads {
				t.Errorf("aged %t after %d reads (%v), want %t after %d", cached, reads.Load(), err, wantAged, wantReads)
			}
		}
		want(false, 1)
		want(true, 1)
		time.Sleep(3 * time.Second)
		want(true, 1)
		time.Sleep(time.Second)
		want(false, 2)
		s.invalidate("v")
		want(false, 3)
		done := make(chan struct{})
		go func() {
			defer close(done)
			time.Sleep(500 * time.Millisecond)
			s.invalidate("v") // during the read: its callers get the result, but it is not cached
		}()
		if _, err := s.readFresh(t.Context(), "v"); err != nil {
			t.Error(err)
		}
		<-done
		want(false, 5)
	})
}

func TestSharedReadThatIsQuickIsNotKept(t *testing.T) {
	t.Parallel()
	reads := 0
	s := newSharedRead(func(context.Context, string) (int, error) { reads++; return reads, nil })
	for i := range 3 {
		if value, cached, err := s.readRecent(t.Context(), "v"); value != i+1 || cached || err != nil {
			t.Errorf("%d, %t, %v", value, cached, err)
		}
	}
}
