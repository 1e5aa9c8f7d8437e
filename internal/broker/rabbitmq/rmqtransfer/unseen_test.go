package rmqtransfer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

var (
	// highLimit is what the manifest says about the dead-letter queue.
	highLimit = topology.Arguments{rmqtopology.ArgQueueType: "quorum", rmqtopology.ArgDeliveryLimit: int64(1_000_000)}
	dryRun    = Selection{DryRun: true}
)

// hostedYard has an operator policy that gives every queue a delivery limit. The queue "work" dead-letters to "from".
func hostedYard(t *testing.T, limit int) *yard {
	t.Helper()
	y := newYard(t, rmqtest.Shared(t))

	path := "/api/operator-policies/" + url.PathEscape(y.vhost) + "/host"
	policy := map[string]any{"pattern": ".*", "apply-to": "queues", "definition": map[string]int{"delivery-limit": limit}}
	if status, answer := rmqtest.Request(t, y.b, http.MethodPut, path, policy); status >= http.StatusBadRequest {
		t.Fatalf("%s", answer)
	}

	y.declare("from", amqp091.Table(highLimit))
	y.declare("to", nil)
	y.declare("work", amqp091.Table{
		"x-queue-type": "quorum", "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "from",
	})
	return y
}

// fail has "work" dead-letter n messages after that many deliveries each. If requeuesLast is set, its limit must do so.
func (y *yard) fail(prefix string, n, deliveries int, requeuesLast bool) (ids []string) {
	y.t.Helper()
	want := rmqtest.Depth(y.t, y.b, y.vhost, "from") + n

	var msgs []amqp091.Publishing
	for i := range n {
		ids = append(ids, fmt.Sprintf("%s%05d", prefix, i))
		msgs = append(msgs, amqp091.Publishing{MessageId: ids[i]})
	}
	rmqtest.Publish(y.t, y.b, y.vhost, "", "work", msgs...)

	ch := rmqtest.Channel(y.t, y.b, y.vhost)
	defer ch.Close()
	arrivals, err := ch.Consume("work", "", false, false, false, false, nil)
	testkit.Must(y.t, err)

	seen := map[string]int{}
	for range n * deliveries {
		d := <-arrivals
		seen[d.MessageId]++
		testkit.Must(y.t, d.Reject(requeuesLast || seen[d.MessageId] < deliveries))
	}
	rmqtest.WaitDepth(y.t, y.b, y.vhost, "from", want)
	return ids
}

// wearOut stores n messages in "from" that a requeue drops, on every version.
func (y *yard) wearOut(n, limit int) []string {
	y.t.Helper()
	ids := y.fail("x", n, limit+1, true)
	if rmqtest.HasVersion(y.b, "4.0") {
		return ids
	}

	// On RabbitMQ 3 the count starts again in the dead-letter queue.
	depth := rmqtest.Depth(y.t, y.b, y.vhost, "from")
	ch := rmqtest.Channel(y.t, y.b, y.vhost)
	defer ch.Close()
	var others []amqp091.Delivery
	for range depth - n {
		d, _, err := ch.Get("from", false)
		testkit.Must(y.t, err)
		others = append(others, d)
	}
	for range limit {
		var last amqp091.Delivery
		for range n {
			var err error
			last, _, err = ch.Get("from", false)
			testkit.Must(y.t, err)
		}
		for tag := last.DeliveryTag - uint64(n) + 1; tag <= last.DeliveryTag; tag++ {
			testkit.Must(y.t, ch.Reject(tag, true))
		}
		rmqtest.WaitDepth(y.t, y.b, y.vhost, "from", n)
	}
	for _, d := range others {
		testkit.Must(y.t, d.Reject(true))
	}
	rmqtest.WaitDepth(y.t, y.b, y.vhost, "from", depth)
	return ids
}

func (y *yard) readOnly() {
	user, password := rmqtest.User(y.t, y.b, y.vhost, "^$", "^$", ".*")
	y.url = y.b.AMQPURLAs(y.vhost, user, password)
}

func TestAnUnseenLimitLosesNothing(t *testing.T) {
	t.Parallel()
	isNone := func(*amqp091.Delivery) bool { return false }
	isFirst := func(d *amqp091.Delivery) bool { return d.MessageId == "m00000" }
	for name, c := range map[string]struct {
		limit    int
		manifest topology.Arguments
		to       transfer.Target
		s        Selection
	}{
		"dry run":                 {20, highLimit, toWork, dryRun},
		"scan":                    {3, highLimit, transfer.Target{AcceptLoss: true}, dryRun},
		"filter":                  {3, highLimit, toWork, Selection{Filter: isFirst}},
		"other topics":            {3, highLimit, toWork, Selection{Own: isFirst}},
		"filtered purge":          {3, highLimit, transfer.Target{}, Selection{Discard: true, Own: isNone}},
		"below the manifest's":    {3, topology.Arguments{rmqtopology.ArgDeliveryLimit: int64(50)}, toWork, dryRun},
		"classic in the manifest": {3, nil, toWork, dryRun},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			y := hostedYard(t, c.limit)
			ids := append(y.fail("m", 10, 1, false), y.wearOut(5, c.limit)...)

			r, err := y.open("from", c.manifest, nil).Run(t.Context(), c.to, c.s)

			moved := r.Moved
			if c.s.DryRun {
				moved = 0
			}
			if err != nil || r.Scanned() != len(ids) || r.Left != len(ids)-moved {
				t.Fatalf("%+v, %v", r, err)
			}
			y.has(ids, moved)
		})
	}
}

// The run ends at an ordinary message, when the worn ones are already on their way to it.
func TestAnUnseenLimitLosesNothingIfTheRunEndsEarly(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"interrupt", "panic", "limit", "full target"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			y := hostedYard(t, 3)
			ids := append(y.fill("from", 20), y.wearOut(8, 3)...)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()

			to := transfer.Target{Queue: "to"}
			if how == "full target" {
				to.Queue = "full"
				y.declare("full", amqp091.Table{"x-queue-type": "classic", "x-max-length": 0, "x-overflow": "reject-publish"})
			}
			filter := func(d *amqp091.Delivery) bool {
				isLast := d.MessageId == "m00018"
				if isLast && how == "interrupt" {
					cancel()
				}
				if isLast && how == "panic" {
					panic("boom")
				}
				return how == "full target" || isLast && how == "limit"
			}
			s := Selection{Filter: filter}
			if how == "limit" {
				s.Limit = 1
			}

			r, err := y.open("from", highLimit, nil).Run(ctx, to, s)

			if r.Left != len(ids)-r.Moved {
				t.Fatalf("%+v, %v", r, err)
			}
			y.has(ids, r.Moved)
		})
	}
}

// Before 4.3 each scan uses a delivery. The later messages have used fewer, and must stay behind the earlier ones.
func TestScansDoNotUseUpAnUnseenLimit(t *testing.T) {
	t.Parallel()
	y := hostedYard(t, 10)
	ids := y.fail("m", 3, 1, false)
	for scan := range 13 {
		if scan == 5 {
			ids = append(ids, y.fail("n", 3, 1, false)...)
		}
		if r, err := y.open("from", highLimit, nil).Run(t.Context(), toWork, dryRun); err != nil || r.Left != len(ids) {
			t.Fatalf("scan %d: %+v, %v", scan, r, err)
		}
	}
	same(t, "messages", y.ids("from", len(ids)), ids)
}

func TestOrdinaryDeadLettersAreOnlyRequeued(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		retries, scans int
		isReadOnly     bool
	}{
		"few retries":  {retries: 3, scans: 3},
		"many retries": {retries: 15, scans: 1},
		"read only":    {retries: 15, scans: 3, isReadOnly: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			y := hostedYard(t, 20)
			ids := slices.Concat(y.fail("a", 1, c.retries+1, false), y.fail("b", 1, 1, false), y.fail("c", 1, 2, false))
			if c.isReadOnly {
				y.readOnly()
			}
			q := y.open("from", highLimit, nil)
			q.manifest.Retry.MaxRetries = c.retries

			for range c.scans {
				r, err := q.Run(t.Context(), transfer.Target{}, dryRun)
				if err != nil || r.Moved != len(ids) || strings.Contains(fmt.Sprint(r.Warnings), "copied") {
					t.Fatalf("%+v, %v", r, err)
				}
			}
			same(t, "messages", y.ids("from", len(ids)), ids)
		})
	}
}

// Nothing can save a delivered message without write permission, but the run can leave the others unread.
func TestAReaderThatMayNotCopyStopsAtTheFirstWornMessage(t *testing.T) {
	t.Parallel()
	y := hostedYard(t, 20)
	y.wearOut(5, 20)
	y.readOnly()

	r, err := y.open("from", highLimit, nil).Run(t.Context(), transfer.Target{}, dryRun)

	if err == nil || !strings.Contains(err.Error(), "amq.default") || errors.Is(err, rmqtopology.ErrMayLose) {
		t.Errorf("the error is %v", err)
	}
	if r.Lost != 1 || r.Left != 4 {
		t.Errorf("%+v", r)
	}
}

// A hold queue dead-letters a retry at the limit, which only ends its wait. A copy would restart the wait.
func TestAnUnseenLimitOfAHoldQueueLosesNothing(t *testing.T) {
	t.Parallel()
	y := hostedYard(t, 1)
	args := topology.Arguments{
		rmqtopology.ArgQueueType: "quorum", rmqtopology.ArgDeliveryLimit: int64(1_000_000),
		rmqtopology.ArgDeadLetterExchange: "", rmqtopology.ArgDeadLetterKey: "to",
	}
	y.declare("hold", amqp091.Table(args))
	ids := y.fill("hold", 3)
	q := y.open("hold", args, nil)
	q.isHold = true

	for range 3 {
		r, err := q.Run(t.Context(), transfer.Target{}, dryRun)
		if err != nil || strings.Contains(fmt.Sprint(r.Warnings), "copied") {
			t.Fatalf("%+v, %v", r, err)
		}
	}

	waiting := y.drain("hold")
	got := slices.Concat(waiting, y.ids("to", len(ids)-len(waiting)))
	slices.Sort(got)
	same(t, "messages", got, ids)
}
