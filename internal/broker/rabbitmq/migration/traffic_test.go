package migration

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// A consumer that requeues a message for ever would keep the queue from draining, and new messages from being consumed.
func TestRequeuedMessageIsMoved(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t), rmqtopology.Classic)
	ids := y.fill(1)
	deliveries, err := rmqtest.Channel(t, y.b, y.vhost).Consume("orders", "", false, false, false, false, nil)
	testkit.Must(t, err)
	held := <-deliveries
	o := y.options()
	o.Progress = func(p Progress) {
		if p.Waiting == "" {
			return
		}
		select {
		case held = <-deliveries:
		default:
		}
		if held.Acknowledger != nil {
			testkit.Must(t, held.Nack(false, true))
			held = amqp091.Delivery{}
		}
	}
	y.runWithin(o, time.Minute)
	y.settled(y.after())
	y.exactly(y.deliveries(), ids, 0)
}

// Messages that expire while the queue does not exist return after it is recreated.
func TestHoldQueueIsPinned(t *testing.T) {
	t.Parallel()
	for _, kind := range []topology.QueueType{rmqtopology.Classic, rmqtopology.Quorum} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			y := newYard(t, rmqtest.Shared(t), kind)
			o := y.options()
			hold := rmqtopology.Queue{Name: "hold", Type: kind, Arguments: topology.Arguments{
				rmqtopology.ArgQueueType: string(kind), rmqtopology.ArgMessageTTL: int64(200),
				rmqtopology.ArgDeadLetterExchange: "", rmqtopology.ArgDeadLetterKey: "orders",
			}}
			if kind == rmqtopology.Quorum {
				hold.Arguments[rmqtopology.ArgDeadLetterStrategy] = "at-least-once"
				hold.Arguments[rmqtopology.ArgOverflow] = "reject-publish"
			}
			testkit.Must(t, o.Client.CreateQueue(t.Context(), y.vhost, hold))
			o.Progress = func(p Progress) {
				if p.Step == StepReplace { // the queue is missing for another second
					rmqtest.Publish(t, y.b, y.vhost, "", "hold", amqp091.Publishing{MessageId: "retry"})
				}
			}
			y.runTo(o)
			rmqtest.WaitDepth(t, y.b, y.vhost, "orders", 1)
		})
	}
}

// A redirect that is killed after any request is finished by the next run, which may also go back to the old queue.
func TestRedirectKilledAnywhere(t *testing.T) {
	t.Parallel()
	b := rmqtest.Shared(t)
	total := killRedirect(t, b, 0)
	points := make([]int, total)
	for i := range points {
		points[i] = i + 1
	}
	for _, after := range testtier.Sample(t, 3, points) {
		t.Run("", func(t *testing.T) {
			t.Parallel()
			killRedirect(t, b, after)
		})
	}
}

// killRedirect returns how many requests the killed run has sent.
func killRedirect(t *testing.T, b *rmqtest.Broker, after int) int {
	t.Helper()
	y := newYard(t, b, rmqtopology.Classic)
	ids := y.fill(50)
	forward := y.options()
	forward.From, forward.Queue.Name = "orders", "sales"
	testkit.Must(t, forward.Client.CreateQueue(t.Context(), y.vhost, forward.Queue))
	ctx, kill := context.WithCancel(t.Context())
	defer kill()
	g := newGate(t, b, after, kill)
	killed := forward
	killed.Client = y.client(g.management, g.amqp)
	if _, err := Run(ctx, killed); !g.isShut() {
		testkit.Must(t, err)
	}
	y.givenBack()
	rmqtest.Publish(t, b, y.vhost, "topic", "order.made", message("meanwhile"))

	if after%2 == 0 {
		y.runTo(forward)
		if status, _ := y.request(http.MethodGet, "queues/%s/orders", nil); status != http.StatusNotFound {
			t.Errorf("the old queue is still there (%d)", status)
		}
	}
	back := y.options()
	back.Queue = y.before()
	testkit.Must(t, back.Client.CreateQueue(t.Context(), y.vhost, back.Queue))
	y.runTo(back)
	back.From = "sales"
	y.runTo(back)
	y.settled(y.before())
	duplicates := 0
	if g.isShut() {
		duplicates = len(ids)
	}
	y.exactly(inAnyOrder(y.deliveries()), slices.Concat(ids, []string{"meanwhile"}), duplicates)
	return g.passed()
}

func TestOnlyATightByteLimitRefusesABacklog(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t), rmqtopology.Classic)
	o := y.options()
	o.Queue.Arguments[rmqtopology.ArgMaxLengthBytes] = int64(1 << 20)
	y.fill(1)
	y.runTo(o)
	again := y.options()
	again.Queue = y.before()
	again.Queue.Arguments[rmqtopology.ArgMaxLengthBytes] = int64(20)
	if _, err := Run(t.Context(), again); !errors.Is(err, ErrMayOverflow) {
		t.Errorf("got %v, want %v", err, ErrMayOverflow)
	}
	y.settled(o.Queue)
}
