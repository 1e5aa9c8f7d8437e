package consumer

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// requeuedBacklog returns a queue whose messages another instance has requeued.
func requeuedBacklog(n int, priority uint8) *fakeBroker {
	b := backlog(n)
	for _, m := range b.ready {
		m.deliveries = 1
		m.Priority = priority
	}
	return b
}

// callOrder is a handler that acks after 100 ms, and records the order of its calls.
type callOrder struct {
	mu  sync.Mutex
	ids []string
}

func (o *callOrder) handle(_ context.Context, m *redeliver.Message) redeliver.Outcome {
	o.mu.Lock()
	o.ids = append(o.ids, m.ID)
	o.mu.Unlock()

	time.Sleep(100 * time.Millisecond)
	return redeliver.Ack()
}

func TestWhichRedeliveriesANewMessageOvertakes(t *testing.T) {
	t.Parallel()
	const inherited = 1000

	for name, tt := range map[string]struct {
		priority  uint8
		config    redeliver.Config
		sequenced bool
		overtakes bool
	}{
		"default":        {overtakes: true},
		"one worker":     {config: redeliver.Config{Workers: 1}, overtakes: true},
		"a rate limit":   {config: redeliver.Config{RateLimit: 20}, overtakes: true},
		"a priority":     {priority: 5},
		"no prefetch":    {config: redeliver.Config{NoPrefetch: true}},
		"a fixed window": {config: redeliver.Config{Prefetch: 100}},
		"sequenced":      {sequenced: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b := requeuedBacklog(inherited, tt.priority)
				b.publish(message("new"))

				var order callOrder
				spec := func(s *rmqtopology.Spec) { s.Sequenced = tt.sequenced }
				r := run(t, setup{broker: b, spec: spec, config: tt.config, handler: order.handle})
				pass(5 * time.Minute)
				r.mustStop(t)

				place := slices.Index(order.ids, "new")
				isInPlace := place > inherited-redeliver.DefaultWorkers
				hasOvertaken := place >= 0 && place < 100
				if len(order.ids) != inherited+1 || tt.overtakes && !hasOvertaken || !tt.overtakes && !isInPlace {
					t.Errorf("the new message had call %d of %d", place, len(order.ids))
				}
			})
		})
	}
}

func TestInheritedRetriesKeepTheirShareUnderABacklog(t *testing.T) {
	t.Parallel()
	for _, workers := range []int{1, 8} {
		synctest.Test(t, func(t *testing.T) {
			b := requeuedBacklog(100, 0)
			for i := range 2000 {
				b.publish(message(fmt.Sprint("new-", i)))
			}

			var order callOrder
			r := run(t, setup{broker: b, config: redeliver.Config{Workers: workers}, handler: order.handle})
			pass(5 * time.Minute)
			r.mustStop(t)

			for i := range 100 {
				if place := slices.Index(order.ids, fmt.Sprint(i)); place < 0 || place > 100*inheritedShare+50 {
					t.Fatalf("with %d workers, retry %d had call %d", workers, i, place)
				}
			}
		})
	}
}

func TestBatchesDoNotMixInheritedRetriesWithNewMessages(t *testing.T) {
	t.Parallel()
	in := &testScheduler().in
	in.requeuesFreely = true
	in.batchWait = redeliver.DefaultBatchWait

	if in.mayReadPast(testTask(0)) {
		t.Error("a new message may overtake the retries, and fail in their batch")
	}
}

func TestTheListOfRetriesCountsThoseItLacks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fail := func(context.Context, *redeliver.Message) redeliver.Outcome {
			time.Sleep(100 * time.Millisecond)
			return redeliver.RetryAfter(10*time.Minute, errBoom)
		}
		r := run(t, setup{broker: requeuedBacklog(1000, 0), handler: fail})

		pass(2050 * time.Millisecond)
		queue, listed := r.Failing()
		if queue.Total != 1000-redeliver.DefaultWorkers || queue.Unlisted != queue.Total-len(listed) {
			t.Errorf("%d are listed: %+v", len(listed), queue)
		}
		r.mustStop(t)
	})
}

func TestAPauseRequeuesWhatWasReadAhead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var order callOrder
		classic := func(s *rmqtopology.Spec) {
			s.Convention = topology.RabbitKit
			s.QueueType = rmqtopology.Classic
		}
		r := run(t, setup{broker: requeuedBacklog(1000, 0), spec: classic, handler: order.handle})
		if pass(2 * time.Second); r.Stats().Held < 700 {
			t.Errorf("before the pause: %+v", r.Stats())
		}

		r.Pause()
		pass(5 * time.Second)
		if s := r.Stats(); s.Held+s.Prefetched > 1 {
			t.Errorf("in the pause: %+v", s)
		}

		r.Resume()
		if pass(time.Minute); r.Stats().Acked != 1000 {
			t.Errorf("after the pause: %+v", r.Stats())
		}
		r.mustStop(t)
	})
}
