package rmqtransfer

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

var (
	toWork = transfer.Target{Replay: true}
	// limitOf4 are the arguments of a queue with a low delivery limit on every version.
	limitOf4 = topology.Arguments{rmqtopology.ArgQueueType: "quorum", rmqtopology.ArgDeliveryLimit: int64(4)}
)

// open opens a queue of a topic whose work queue is "to". The manifest states these arguments.
func (y *yard) open(name string, source, work topology.Arguments) Queue {
	queue := topology.ManifestQueue{Name: name, Type: rmqtopology.Classic, Arguments: source}
	if source != nil {
		queue.Type = rmqtopology.Quorum
	}
	m := topology.Manifest{WorkQueue: topology.ManifestQueue{Name: "to", Type: rmqtopology.Classic, Arguments: work}}
	return Open(Config{Dial: y.options(name, "").Dial}, m, queue)
}

// exhaust has a work queue dead-letter messages to "from" at its delivery limit. On 4.x they keep their count.
func (y *yard) exhaust(msgs ...amqp091.Publishing) {
	y.t.Helper()
	y.declare("work", amqp091.Table{
		"x-queue-type": "quorum", "x-delivery-limit": 4, "x-dead-letter-exchange": "amq.fanout",
	})
	ch := rmqtest.Channel(y.t, y.b, y.vhost)
	if err := ch.QueueBind("from", "", "amq.fanout", false, nil); err != nil {
		y.t.Fatal(err)
	}
	want := rmqtest.Depth(y.t, y.b, y.vhost, "from") + len(msgs)
	rmqtest.Publish(y.t, y.b, y.vhost, "", "work", msgs...)
	deliveries, err := ch.Consume("work", "", false, false, false, false, nil)
	if err != nil {
		y.t.Fatal(err)
	}
	for range 5 * len(msgs) {
		if err := (<-deliveries).Reject(true); err != nil {
			y.t.Fatal(err)
		}
	}
	rmqtest.WaitDepth(y.t, y.b, y.vhost, "from", want)
	_ = ch.Close()
}

// lowLimitYard has 30 new messages in "from", and then 20 exhausted ones of two priorities.
func lowLimitYard(t *testing.T) (*yard, []string) {
	t.Helper()
	y := newYard(t, rmqtest.Shared(t))
	y.declare("from", amqp091.Table(limitOf4))
	y.declare("to", nil)
	ids := y.fill("from", 30)
	var msgs []amqp091.Publishing
	for i := range uint8(20) {
		ids = append(ids, "x"+string(rune('a'+i)))
		msgs = append(msgs, amqp091.Publishing{MessageId: ids[len(ids)-1], Priority: 9 * (i % 2)})
	}
	y.exhaust(msgs...)
	return y, ids
}

// has checks that the queues have each id exactly once.
func (y *yard) has(ids []string, moved int) {
	y.t.Helper()
	got := append(y.ids("from", len(ids)-moved), y.ids("to", moved)...)
	slices.Sort(got)
	same(y.t, "messages", got, ids)
}

func TestLowLimitLosesNothing(t *testing.T) {
	t.Parallel()
	some := func(d *amqp091.Delivery) bool { return d.MessageId == "m00003" || d.MessageId == "xe" }
	for name, c := range map[string]struct {
		to   transfer.Target
		s    Selection
		runs int
		want int // Moved of each run
	}{
		"scans":        {transfer.Target{}, Selection{DryRun: true}, 7, 50},
		"dry run":      {toWork, Selection{DryRun: true, Limit: 7}, 2, 7},
		"filter":       {toWork, Selection{Filter: some}, 1, 2},
		"filter limit": {toWork, Selection{Filter: some, Limit: 1}, 2, 1},
		"own limit":    {toWork, Selection{Own: some, Limit: 2}, 1, 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			y, ids := lowLimitYard(t)
			moved := 0
			for range c.runs {
				r, err := y.open("from", limitOf4, nil).Run(t.Context(), c.to, c.s)
				if !c.s.DryRun {
					moved += r.Moved
				}
				if err != nil || r.Moved != c.want || r.Missed+r.Lost != 0 || r.Left != len(ids)-moved {
					t.Fatalf("%+v, %v", r, err)
				}
			}
			y.has(ids, moved)
		})
	}
}

// TestLowLimitEndsEarly stops a run in three ways, at messages that a requeue would drop.
func TestLowLimitEndsEarly(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"interrupt", "panic", "full target"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			y, ids := lowLimitYard(t)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			to := transfer.Target{Queue: "to"}
			if how == "full target" {
				to.Queue = "full"
				y.declare("full", amqp091.Table{"x-queue-type": "classic", "x-max-length": 0, "x-overflow": "reject-publish"})
			}
			r, err := y.open("from", limitOf4, nil).Run(ctx, to, Selection{Filter: func(d *amqp091.Delivery) bool {
				switch {
				case d.MessageId != "m00029":
				case how == "interrupt":
					cancel()
				case how == "panic":
					panic("boom")
				}
				return how == "full target"
			}})
			if err == nil && r.Failed != len(ids) || r.Moved+r.Lost != 0 {
				t.Errorf("%+v, %v", r, err)
			}
			y.has(ids, 0)
		})
	}
}

// TestCopyLooksLikeItsOriginal also checks that the CC header delivers no second copy.
func TestCopyLooksLikeItsOriginal(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t))
	limitOf1 := topology.Arguments{rmqtopology.ArgQueueType: "quorum", rmqtopology.ArgDeliveryLimit: int64(1)}
	y.declare("from", amqp091.Table(limitOf1))
	y.declare("cc", nil)
	msg := amqp091.Publishing{
		Headers: amqp091.Table{"CC": []any{"cc"}, "deep": amqp091.Table{"a": []any{int16(1), []byte{0}}}},
		UserId:  y.b.Username(), ContentType: "ct", ContentEncoding: "ce", Priority: 3, CorrelationId: "c", ReplyTo: "r",
		Expiration: "600000", MessageId: "dead", Timestamp: time.Unix(1700000000, 0), Type: "t", AppId: "a", Body: []byte("b"),
	}
	y.exhaust(msg)
	msg.MessageId = "published"
	rmqtest.Publish(t, y.b, y.vhost, "", "from", msg)
	var first []amqp091.Delivery
	for run := range 3 {
		var seen []amqp091.Delivery
		r, err := y.open("from", limitOf1, nil).Run(t.Context(), transfer.Target{}, Selection{
			DryRun: true,
			Filter: func(d *amqp091.Delivery) bool {
				c := *d
				c.Acknowledger, c.ConsumerTag, c.DeliveryTag, c.Redelivered, c.Headers = nil, "", 0, false, maps.Clone(d.Headers)
				delete(c.Headers, topology.HeaderDeliveryCount)
				delete(c.Headers, topology.HeaderAcquiredCount)
				seen = append(seen, c)
				return true
			},
		})
		if err != nil || r.Left != 2 || !strings.HasPrefix(r.Warnings[0], "2 messages were copied") {
			t.Fatalf("%+v, %v", r, err)
		}
		if run == 0 {
			first = seen
		} else if !reflect.DeepEqual(seen, first) {
			t.Errorf("run %d saw\n%+v, want\n%+v", run, seen, first)
		}
	}
	rmqtest.WaitDepth(t, y.b, y.vhost, "cc", 2)
}

func TestLowLimitRefusesIfCopiesCouldFail(t *testing.T) {
	t.Parallel()
	for want, more := range map[string]topology.Arguments{
		"nearly full":        {rmqtopology.ArgMaxLength: int64(5), rmqtopology.ArgOverflow: "reject-publish"},
		"x-max-length-bytes": {rmqtopology.ArgMaxLengthBytes: int64(1 << 20)},
		"after 0 deliveries": {rmqtopology.ArgDeliveryLimit: int64(0)},
		"":                   {rmqtopology.ArgMaxLength: int64(5), rmqtopology.ArgDeliveryLimit: int64(1)}, // a copy takes its original's place
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			y := newYard(t, rmqtest.Shared(t))
			args := limitOf4.Clone()
			maps.Copy(args, more)
			y.declare("from", amqp091.Table(args))
			ids := y.fill("from", 5)
			_, err := y.open("from", args, nil).Run(t.Context(), transfer.Target{}, Selection{DryRun: true})
			if errors.Is(err, rmqtopology.ErrMayLose) != (want != "") || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("the error is %v", err)
			}
			same(t, "left", y.ids("from", 5), ids)
		})
	}
}
