package rmqtransfer

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

var priorityKinds = map[string]amqp091.Table{
	"classic": {"x-queue-type": "classic", "x-max-priority": 9},
	"quorum":  queueKinds["quorum"],
}

// onFirst selects every message, and calls do at the first one. No other message is in flight then.
func onFirst(do func()) func(*amqp091.Delivery) bool {
	do = sync.OnceFunc(do)
	return func(*amqp091.Delivery) bool { do(); return true }
}

func (y *yard) arrive(id string, priority uint8) {
	rmqtest.Publish(y.t, y.b, y.vhost, "", "dlq", amqp091.Publishing{MessageId: id, Priority: priority})
}

// openUnknown opens the queue "dlq" without knowing its type.
func (y *yard) openUnknown() Queue {
	return Open(Config{Dial: y.options("dlq", "").Dial}, topology.Manifest{}, topology.ManifestQueue{Name: "dlq"})
}

// rest takes all messages out of the queue "dlq".
func (y *yard) rest() (ids []string) {
	for _, d := range rmqtest.Drain(y.t, y.b, y.vhost, "dlq") {
		ids = append(ids, d.MessageId)
	}
	return ids
}

// record runs the scan of a purge. It returns the ids of the selected messages that are known not to be late.
func record(y *yard, q Queue, s Selection) (ids []string, r transfer.Report, err error) {
	s.DryRun = true
	s.Records = true
	matches := s.Filter
	var selected []string
	s.Filter = func(d *amqp091.Delivery) bool {
		if matches != nil && !matches(d) {
			return false
		}
		selected = append(selected, d.MessageId)
		return true
	}
	r, err = q.Run(y.t.Context(), transfer.Target{}, s)

	for i, id := range selected {
		if !slices.Contains(r.MayBeLate, i) {
			ids = append(ids, id)
		}
	}
	return ids, r, err
}

func TestPurgeSparesLateArrival(t *testing.T) {
	t.Parallel()
	for kind, args := range priorityKinds {
		for _, priority := range []uint8{0, 9} {
			t.Run(fmt.Sprint(kind, priority), func(t *testing.T) {
				t.Parallel()
				y := newYard(t, rmqtest.Shared(t))
				y.declare("dlq", args)
				y.fill("dlq", 10)
				ids, r, err := record(y, y.openUnknown(), Selection{Own: onFirst(func() { y.arrive("late", priority) })})
				if err != nil || slices.Contains(ids, "late") || len(ids)+r.Missed != 10 || priority == 0 && r.Missed > 0 {
					t.Errorf("recorded %q: %+v, %v", ids, r, err)
				}
				y.ids("dlq", 11)
			})
		}
	}
}

func TestPurgeDeletesPrioritiesIfNothingArrives(t *testing.T) {
	t.Parallel()
	for kind, args := range priorityKinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			y := newYard(t, rmqtest.Shared(t))
			y.declare("dlq", args)
			msgs := slices.Repeat([]amqp091.Publishing{{Priority: 9}, {}}, 300)
			msgs[2].MessageId = "stays"
			rmqtest.Publish(t, y.b, y.vhost, "", "dlq", msgs...)
			rmqtest.WaitDepth(t, y.b, y.vhost, "dlq", 600)
			s := Selection{Own: func(d *amqp091.Delivery) bool { return d.MessageId == "" }}
			ids, r, err := record(y, y.openUnknown(), s)
			if err != nil || len(ids) != 599 || r.Skipped != 1 || r.Missed != 0 {
				t.Errorf("%+v, %v", r, err)
			}
		})
	}
}

func TestPurgeBesideAnotherConsumer(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t))
	y.declare("dlq", queueKinds["classic"])
	y.fill("dlq", 10)
	ch := rmqtest.Channel(t, y.b, y.vhost)
	if err := ch.Qos(1, 0, false); err != nil {
		t.Fatal(err)
	}
	deliveries, err := ch.Consume("dlq", "", false, false, false, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	first := <-deliveries
	_, r, err := record(y, y.openUnknown(), Selection{Own: onFirst(func() {
		if err := first.Ack(false); err != nil {
			t.Error(err)
		}
		<-deliveries
		y.arrive("late", 0)
		y.arrive("later", 0)
	})})
	if left := y.rest(); len(left) != 10 || !strings.Contains(fmt.Sprint(err), "arrived") {
		t.Errorf("left %q: %+v, %v", left, r, err)
	}
}

func TestOvertakenMessagesAreReported(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t))
	y.declare("dlq", priorityKinds["classic"])
	y.declare("to", queueKinds["classic"])
	ids := y.fill("dlq", 10)
	s := Selection{Own: onFirst(func() { y.arrive("late", 9) })}
	r, err := y.openUnknown().Run(t.Context(), transfer.Target{Queue: "to"}, s)
	if err != nil || r.Missed != 1 || !strings.Contains(r.Advice, "priority") {
		t.Errorf("%+v, %v", r, err)
	}
	same(t, "left", y.ids("dlq", 1), ids[9:])
}

// The messages that a purge keeps may be at the queue's delivery limit.
func TestPurgeKeepsSuspectsAtTheLimit(t *testing.T) {
	t.Parallel()
	y, ids := lowLimitYard(t)
	source := topology.ManifestQueue{Name: "from", Arguments: limitOf4} // without a type, it may have priorities
	q := Open(Config{Dial: y.options("from", "").Dial}, topology.Manifest{}, source)
	s := Selection{Filter: func(d *amqp091.Delivery) bool { return d.Priority > 0 }}
	s.Own = onFirst(func() { rmqtest.Publish(t, y.b, y.vhost, "", "from", amqp091.Publishing{MessageId: "z"}) })
	_, r, err := record(y, q, s)
	if err != nil || r.Lost != 0 {
		t.Errorf("%+v, %v", r, err)
	}
	y.has(append(ids, "z"), 0)
}
