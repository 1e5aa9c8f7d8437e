package transfer

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// crowd records how many visits are at work.
type crowd struct {
	mu        sync.Mutex
	now, most int
	visited   []int
}

// enter reports whether the visit is one of at most limit.
func (c *crowd) enter(index, limit int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.now == limit {
		return false
	}
	c.now++
	c.most = max(c.most, c.now)
	c.visited = append(c.visited, index)
	return true
}

func (c *crowd) leave() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now--
}

func TestVisitsShareOneBudget(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var c crowd
		VisitEach(t.Context(), 16, 8, func(ctx context.Context, i int) {
			c.enter(i, 16)
			defer c.leave()

			time.Sleep(time.Second)
			if share := VisitOf(ctx).Share(256); share != 32 {
				t.Errorf("visit %d has a share of %d", i, share)
			}
			time.Sleep(time.Second)
		})

		if c.most != 8 || len(c.visited) != 16 {
			t.Errorf("%d visits, and %d at once", len(c.visited), c.most)
		}
	})
}

func TestVisitsBecomeFewerAtALimit(t *testing.T) {
	t.Parallel()
	for _, limit := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			var c crowd
			VisitEach(t.Context(), 20, 8, func(ctx context.Context, i int) {
				for v := VisitOf(ctx); !c.enter(i, limit); v.Yield() {
					if v.IsAlone() {
						t.Errorf("visit %d counts as alone beside others", i)
					}
				}
				defer c.leave()
				time.Sleep(time.Second)
			})

			slices.Sort(c.visited)
			if len(c.visited) != 20 || len(slices.Compact(c.visited)) != 20 {
				t.Errorf("at a limit of %d, the visits were %v", limit, c.visited)
			}
		})
	}
}

func TestNoVisitStartsAfterAnInterruption(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()

		var c crowd
		VisitEach(ctx, 20, 8, func(ctx context.Context, i int) {
			c.enter(i, 20)
			<-ctx.Done()
		})

		if len(c.visited) != 8 {
			t.Errorf("the visits were %v", c.visited)
		}
	})
}
