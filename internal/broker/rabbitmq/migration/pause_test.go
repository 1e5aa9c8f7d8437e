package migration

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// Another client keeps a message until it has received a newer one, which it would never do while traffic is diverted.
func TestMessagesFlowWhileAnotherClientWaits(t *testing.T) {
	t.Parallel()
	for _, kind := range []topology.QueueType{rmqtopology.Classic, rmqtopology.Quorum} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			y := newYard(t, rmqtest.Shared(t), kind)
			y.fill(1)
			deliveries, err := rmqtest.Channel(t, y.b, y.vhost).Consume("orders", "", false, false, false, false, nil)
			testkit.Must(t, err)
			<-deliveries
			go func() {
				if d, ok := <-deliveries; ok {
					_ = d.Ack(true) // the run times out without it
				}
			}()
			publish := sync.OnceFunc(func() { rmqtest.Publish(t, y.b, y.vhost, "topic", "order.made", message("new")) })
			o, rested := y.options(), false
			o.Progress = func(p Progress) {
				rested = rested || p.Step == StepRest
				if p.Waiting != "" {
					publish()
				}
			}
			y.runTo(o)
			y.settled(y.after())
			y.exactly(y.deliveries(), nil, 0)
			if !rested {
				t.Error("the run made only one attempt")
			}
		})
	}
}

// The rollback's messages reach the queue, and must not look like those of a publisher that uses its name.
func TestSecondAttemptIgnoresItsOwnArrivals(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t), rmqtopology.Classic)
	y.fill(1)
	consumer := y.holdUnacked(1)
	publish := sync.OnceFunc(func() { rmqtest.Publish(t, y.b, y.vhost, "topic", "order.made", message("new")) })
	rest := sync.OnceFunc(func() {
		y.replyByName()
		testkit.Must(t, consumer.Close())
	})

	o := y.optionsOfAnEdit()
	o.Progress = func(p Progress) {
		switch {
		case p.Step == StepRest:
			rest()
		case p.Waiting != "":
			publish()
		}
	}
	y.runTo(o)

	y.settled(y.after())
	y.exactly(inAnyOrder(y.deliveries()), []string{"m00000", "new"}, 0)
}

func TestStallDetector(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		// counts has the total and the followed messages, every 5 s.
		counts [][2]int64
		want   bool
	}{
		"one retry waits":                 {[][2]int64{{4, 0}, {1, 0}, {1, 0}, {1, 0}}, true},
		"retries end one after another":   {[][2]int64{{90, 0}, {80, 10}, {70, 20}}, true},
		"a large prefetch is worked off":  {[][2]int64{{250, 0}, {225, 0}, {200, 1}, {175, 1}}, false},
		"the first count was out of date": {[][2]int64{{0, 0}, {5, 0}, {5, 0}}, false},
	} {
		var d stallDetector
		var got bool
		for i, n := range tc.counts {
			got = d.observe(n[0], n[1], time.Unix(int64(5*i), 0)) >= initialStallTimeout
		}
		if got != tc.want {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
}

// Another client always has a job that takes longer than the first attempt waits.
func TestSlowHandlersOfAnotherClientAreAwaited(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t), rmqtopology.Classic)
	y.fill(100)
	ch := rmqtest.Channel(t, y.b, y.vhost)
	testkit.Must(t, ch.Qos(2, 0, false))
	deliveries, err := ch.Consume("orders", "", false, false, false, false, nil)
	testkit.Must(t, err)
	var acked atomic.Int64
	go func() {
		for d := range deliveries {
			if sleep.For(t.Context(), initialStallTimeout*3/2) == nil && d.Ack(false) == nil {
				acked.Add(1)
			}
		}
	}()
	o, rests := y.options(), 0
	o.Progress = func(p Progress) {
		if p.Step == StepRest {
			rests++
		}
	}
	y.runWithin(o, 20*time.Minute)
	rmqtest.WaitDepth(t, y.b, y.vhost, "orders", 100-int(acked.Load()))
	if rests > 2 {
		t.Errorf("the run rolled back %d times", rests)
	}
}
