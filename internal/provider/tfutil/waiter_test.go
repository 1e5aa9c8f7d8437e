package tfutil

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/types"
)

// terraform plans resources on a number of workers, in the order of their calls.
type terraform struct {
	t       *testing.T
	run     *Run
	claims  Claims
	workers chan struct{}
	plans   sync.WaitGroup

	mu    sync.Mutex
	diags diag.Diagnostics
}

func withWorkers(t *testing.T, n int, test func(*terraform)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		test(&terraform{t: t, run: NewRun(types.StringNull(), types.StringNull()), workers: make(chan struct{}, n)})
	})
}

// plan plans a resource once a worker is free. The channel closes when its plan has ended.
func (tf *terraform) plan(resourceType string, do func(context.Context, *diag.Diagnostics)) <-chan struct{} {
	tf.workers <- struct{}{}
	ctx, done := tf.run.waiter.Request(tf.t.Context(), resourceType, nil)
	ended := make(chan struct{})

	tf.plans.Go(func() {
		var diags diag.Diagnostics
		do(ctx, &diags)

		tf.mu.Lock()
		defer tf.mu.Unlock()
		tf.diags.Append(diags...)

		done()
		close(ended)
		<-tf.workers
	})
	synctest.Wait()
	return ended
}

// need plans a resource that needs another one to provide this name.
func (tf *terraform) need(resourceType, name string) <-chan struct{} {
	return tf.plan(resourceType, func(ctx context.Context, diags *diag.Diagnostics) {
		isPlanned := func() bool { return tf.claims.Has(name, Creates) }
		tf.run.Expect(ctx, diags, "user of "+name, isPlanned, func(_ context.Context, diags *diag.Diagnostics) {
			diags.AddError(name, "It is missing.")
		})
	})
}

func (tf *terraform) provide(name string, refresh time.Duration) {
	tf.plan("provider", func(context.Context, *diag.Diagnostics) {
		time.Sleep(refresh)
		tf.claims.Add(name, Creates)
	})
}

// expectMissing ends the plan.
func (tf *terraform) expectMissing(want ...string) {
	tf.t.Helper()
	tf.plans.Wait()

	var got []string
	for _, d := range tf.diags {
		got = append(got, d.Summary())
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		tf.t.Errorf("the plan misses %q, want %q", got, want)
	}
}

func TestWaitingResourcesLeaveWorkersFree(t *testing.T) {
	t.Parallel()
	for _, workers := range []int{2, 3, 10, 50} {
		for _, resourceTypes := range []int{1, 5} {
			withWorkers(t, workers, func(tf *terraform) {
				start := time.Now()
				for i := range 40 {
					tf.need(fmt.Sprint("type", i%resourceTypes), fmt.Sprint(i))
				}
				for i := range 40 {
					if i != 7 && i != 33 {
						tf.provide(fmt.Sprint(i), 0)
					}
				}

				tf.expectMissing("33", "7")
				if took := time.Since(start); workers > resourceTypes && took > quietPeriod+2*pollPeriod {
					t.Errorf("%d workers took %s for %d types", workers, took, resourceTypes)
				}
			})
		}
	}
}

func TestASoundPlanDoesNotWaitForQuiet(t *testing.T) {
	t.Parallel()
	withWorkers(t, 10, func(tf *terraform) {
		start := time.Now()
		for i := range 40 {
			tf.need("topic", fmt.Sprint(i))
		}
		for i := range 40 {
			tf.provide(fmt.Sprint(i), 0)
		}

		tf.expectMissing()
		if took := time.Since(start); took > pollPeriod {
			t.Errorf("the plan took %s", took)
		}
	})
}

func TestASlowRefreshIsWaitedFor(t *testing.T) {
	t.Parallel()
	withWorkers(t, 10, func(tf *terraform) {
		tf.need("topic", "slow")
		tf.provide("slow", time.Minute)
		tf.expectMissing()
	})
}

// A policy needs a resource that depends on a dead-letter queue, which waits in vain.
func TestAWaitingQueueHidesNothingFromAPolicy(t *testing.T) {
	t.Parallel()
	withWorkers(t, 10, func(tf *terraform) {
		queue := tf.need("dead_letter_queue", "foreign")
		tf.need("policy", "topic")

		<-queue
		tf.provide("topic", 0)
		tf.expectMissing("foreign")
	})
}

func TestAReportNamesAnotherResource(t *testing.T) {
	t.Parallel()
	withWorkers(t, 10, func(tf *terraform) {
		tf.need("topic", "first")
		tf.need("topic", "second")
		tf.expectMissing("first", "second")

		for _, d := range tf.diags {
			if isElsewhere := d.Summary() == "second"; strings.Contains(d.Detail(), "This is about user of") != isElsewhere {
				t.Errorf("%s says: %s", d.Summary(), d.Detail())
			}
		}
	})
}

func TestAnApplyDropsOpenQuestions(t *testing.T) {
	t.Parallel()
	withWorkers(t, 10, func(tf *terraform) {
		tf.need("topic", "unchanged")
		tf.need("topic", "also unchanged")
		tf.run.Applying.Store(true)
		tf.expectMissing()
	})
}
