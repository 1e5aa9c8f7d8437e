package migration

import (
	"context"
	"errors"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// overfull is a run that was killed when the new queue, which holds 10 messages, was there; 35 have come since.
func overfull(t *testing.T, kind topology.QueueType, overflow string) (y *yard, o Options, ids []string) {
	t.Helper()
	y = newYard(t, rmqtest.Shared(t), kind)
	l := y.left(y.before())
	ids = l.diverted(35)
	l.deleted()
	o = y.options()
	o.Queue.Arguments[rmqtopology.ArgMaxLength], o.Queue.Arguments[rmqtopology.ArgOverflow] = int64(10), overflow
	testkit.Must(t, l.admin.CreateQueue(t.Context(), y.vhost, o.Queue))
	return y, o, ids
}

func TestMessagesWaitForRoom(t *testing.T) {
	t.Parallel()
	for overflow, kind := range map[string]topology.QueueType{"drop-head": rmqtopology.Classic, "reject-publish": rmqtopology.Quorum} {
		t.Run(overflow, func(t *testing.T) {
			t.Parallel()
			y, o, ids := overfull(t, kind, overflow)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			o.Progress = func(p Progress) {
				if p.Waiting != "" {
					cancel()
				}
			}
			var full *FullError
			if _, err := Run(ctx, o); !errors.As(err, &full) || full.Left != 25 {
				t.Fatalf("without consumers: %v", err)
			}
			var got []amqp091.Delivery
			o.Progress = func(p Progress) {
				if p.Step == StepReturn && p.Waiting != "" {
					got = append(got, y.deliveries()...)
				}
			}
			y.runTo(o)
			y.settled(o.Queue)
			y.exactly(append(got, y.deliveries()...), ids, 0)
		})
	}
}

func TestOverflowIsAccepted(t *testing.T) {
	t.Parallel()
	y, o, ids := overfull(t, rmqtopology.Classic, "drop-head")
	o.AllowOverflow = true
	y.runTo(o)
	y.exactly(y.deliveries(), ids[25:], 0)
}

// TestCheckRefusesAFullQueue: a plan says what the run will, and whose limit it is.
func TestCheckRefusesAFullQueue(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t), rmqtopology.Classic)
	y.fill(3)
	o := y.options()
	testkit.Must(t, o.Client.PutPolicy(t.Context(), y.vhost, rmqtopology.Policy{
		Name: "short", Pattern: "^orders$", ApplyTo: "queues", Definition: topology.Arguments{"max-length": int64(3)},
	}))
	live, err := o.Client.Queue(t.Context(), y.vhost, o.Queue.Name)
	testkit.Must(t, err)
	err = Check(t.Context(), o, live)
	if err == nil {
		t.Fatal("the check passed")
	}
	y.refused(o, err.Error(), "it is full", `x-max-length = 3 comes from policy "short"`)
}

// TestUndoneMigrationOverflowsNothing: the queue that stays drops its oldest messages at a limit in bytes, which is not asked of
// the one that was wanted.
func TestUndoneMigrationOverflowsNothing(t *testing.T) {
	t.Parallel()
	for _, kind := range testtier.Sample(t, 1, []topology.QueueType{rmqtopology.Classic, rmqtopology.Quorum}) {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			const messages, size, most = 10, 10_000, 2
			y := newYard(t, rmqtest.Shared(t), kind)
			l := y.left(y.before())
			l.diverted(0)
			l.deleted()
			o := y.options()
			o.Queue, o.ResumeOnly = y.queue(topology.Arguments{rmqtopology.ArgMaxLengthBytes: int64(most*size + size/2)}), true
			testkit.Must(t, l.admin.CreateQueue(t.Context(), y.vhost, o.Queue))
			temp := o.Queue.Migrating().TempQueue.Name
			for range messages {
				rmqtest.Publish(t, y.b, y.vhost, "", temp, amqp091.Publishing{Body: make([]byte, size)})
			}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			o.Progress = func(p Progress) {
				if p.Waiting != "" {
					cancel()
				}
			}
			var full *FullError
			if r, err := Run(ctx, o); !errors.As(err, &full) {
				t.Fatalf("%+v, %v", r, err)
			}
			y.givenBack()
			if back, waits := rmqtest.Depth(t, y.b, y.vhost, "orders"), rmqtest.Depth(t, y.b, y.vhost, temp); back != most || waits != messages-most {
				t.Errorf("%d messages are back and %d wait, of %d", back, waits, messages)
			}
		})
	}
}
