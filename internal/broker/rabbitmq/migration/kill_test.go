package migration

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqtransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

const killMessages = 300

// afterKill is what the run after a killed one wants.
type afterKill int

const (
	same      afterKill = iota // what the killed one wanted
	takenBack                  // the queue as it was
	kept                       // the queue as it is, which is to be deleted
)

// TestKilledAnywhere kills a run after its first request, its second and so on, until one is through before that. The next
// run finishes what that left, undoes it where the configuration was taken back, or does either where the queue is to be
// deleted after it: each after every third request, and after others with the other type of queue. The quick tests have one
// request of each.
func TestKilledAnywhere(t *testing.T) {
	t.Parallel()
	b := rmqtest.Shared(t)
	for _, kind := range []topology.QueueType{rmqtopology.Classic, rmqtopology.Quorum} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			total := newKill(t, b, kind, 0).run()
			t.Logf("a run that is not killed sends %d requests and pieces", total)
			var mu sync.Mutex
			killed, doubled := 0, 0
			t.Run("at", func(t *testing.T) {
				points := map[afterKill][]int{}
				for after := 1; after <= total+5; after++ {
					turn := after
					if kind == rmqtopology.Quorum {
						turn++
					}
					next := afterKill(turn % 3)
					points[next] = append(points[next], after)
				}
				for next, all := range points {
					for _, after := range testtier.Sample(t, 1, all) {
						killed++
						t.Run(strconv.Itoa(after), func(t *testing.T) {
							t.Parallel()
							k := newKill(t, b, kind, after)
							k.next = next
							k.run()
							mu.Lock()
							defer mu.Unlock()
							doubled += k.doubled
						})
					}
				}
			})
			t.Logf("%d messages were there twice, of %d", doubled, killed*killMessages)
		})
	}
}

type kill struct {
	*yard
	gate    *gate
	ctx     context.Context //nolint:containedctx // it ends with what is killed
	next    afterKill
	doubled int
}

func newKill(t *testing.T, b *rmqtest.Broker, kind topology.QueueType, after int) *kill {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	k := &kill{yard: newYard(t, b, kind), ctx: ctx}
	k.gate = newGate(t, b, after, cancel)
	return k
}

// run returns how much the run that was killed had sent.
func (k *kill) run() int {
	k.t.Helper()
	ids := k.fill(killMessages)
	o := k.options()
	o.Client = k.client(k.gate.management, k.gate.amqp)
	o.AllowDefaultExchangeLoss = true
	_, err := Run(k.ctx, o)
	want := k.after()
	killed := k.gate.isShut() // the context ends a moment after the connections
	if !killed {
		testkit.Must(k.t, err)
	} else {
		k.givenBack() // what comes back later comes behind what the next run has taken by then
		again := k.options()
		again.AllowDefaultExchangeLoss = true
		switch k.next {
		case takenBack:
			want = k.before()
			again.Queue = want
		case kept:
			again.Queue, again.ResumeOnly = rmqtopology.Queue{Name: want.Name}, true
		}
		k.runTo(again)
		if k.next == kept {
			live, err := again.Client.Queue(k.t.Context(), k.vhost, want.Name)
			testkit.Must(k.t, err)
			if topology.CanonicalJSON(live.Arguments) == topology.CanonicalJSON(k.before().Arguments) {
				want = k.before()
			}
		}
	}
	k.settled(want)
	got := k.deliveries()
	doubles := 0
	if killed {
		doubles = rmqtransfer.DefaultPrefetch
	}
	if k.next != same {
		got = inAnyOrder(got)
	}
	k.doubled = k.exactly(got, ids, doubles)
	for _, d := range got {
		k.untouched(d)
		if k.t.Failed() {
			break
		}
	}
	return k.gate.passed()
}

// A consumer requeues more retries than the run prefetches, and the run is killed while it forwards them.
func TestKilledWhileRetriesMove(t *testing.T) {
	t.Parallel()
	testtier.Full(t)
	const retries = 30000
	for _, kind := range []topology.QueueType{rmqtopology.Classic, rmqtopology.Quorum} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			k := newKill(t, rmqtest.Shared(t), kind, 0)
			ids := k.fill(retries)
			consumer := k.holdUnacked(retries)

			o := k.options()
			o.Client = k.client(k.gate.management, k.gate.amqp)
			ended := make(chan error, 1)
			go func() {
				_, err := Run(k.ctx, o)
				ended <- err
			}()

			k.awaitQueue("orders", func(q amqp091.Queue) bool { return q.Consumers > 1 })
			testkit.Must(t, consumer.Close())
			k.awaitQueue(o.Queue.Migrating().TempQueue.Name, func(q amqp091.Queue) bool { return q.Messages > retries/6 })
			k.gate.shutNow()
			if err := <-ended; err == nil {
				t.Fatal("the run has ended before the kill")
			}

			k.givenBack()
			k.runTo(k.options())
			duplicates := k.exactly(inAnyOrder(k.deliveries()), ids, rmqtransfer.DefaultPrefetch)
			t.Logf("%d duplicates", duplicates)
		})
	}
}

// holdUnacked receives messages on a new channel, and settles none.
func (y *yard) holdUnacked(count int) *amqp091.Channel {
	y.t.Helper()
	ch := rmqtest.Channel(y.t, y.b, y.vhost)
	testkit.Must(y.t, ch.Qos(count, 0, false))
	deliveries, err := ch.Consume("orders", "", false, false, false, false, nil)
	testkit.Must(y.t, err)

	for range count {
		<-deliveries
	}
	return ch
}

// awaitQueue reads a queue's counts without a pause, because a move passes them quickly.
func (y *yard) awaitQueue(name string, isReached func(amqp091.Queue) bool) {
	y.t.Helper()
	ch := rmqtest.Channel(y.t, y.b, y.vhost)
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); {
		q, err := ch.QueueDeclarePassive(name, true, false, false, false, nil)
		testkit.Must(y.t, err)
		if isReached(q) {
			return
		}
	}
	y.t.Fatalf("queue %q has not reached its counts", name)
}
