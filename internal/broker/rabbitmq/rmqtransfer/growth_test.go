package rmqtransfer

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// AMQP does not show a limit that is not in the manifest, such as a policy's.
func TestUnknownLimitStopsTheRun(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		limit        amqp091.Table
		before, lost int
	}{
		"length":         {limit: amqp091.Table{"x-max-length": 3}},
		"ttl":            {limit: amqp091.Table{"x-message-ttl": 0}},
		"others' oldest": {limit: amqp091.Table{"x-max-length": 3}, before: 2, lost: 1},
	} {
		for kind, args := range queueKinds {
			if name == "ttl" && kind != "classic" {
				continue // a quorum queue expires messages some time after the count
			}
			t.Run(name+"/"+kind, func(t *testing.T) {
				t.Parallel()
				y := newYard(t, rmqtest.Shared(t))
				y.declare("from", args)
				limited := maps.Clone(args)
				maps.Copy(limited, tc.limit)
				y.declare("to", limited)
				for range tc.before {
					rmqtest.Publish(t, y.b, y.vhost, "", "to", amqp091.Publishing{MessageId: "other"})
				}
				want := y.fill("from", 10)
				r, err := y.open("from", nil, nil).Run(t.Context(), toWork, Selection{})
				if err != nil || r.Lost != tc.lost || r.Missed == 0 {
					t.Errorf("%+v, %v", r, err)
				}
				var got []string
				for _, queue := range []string{"from", "to"} {
					got = append(got, y.ids(queue, rmqtest.Depth(t, y.b, y.vhost, queue))...)
				}
				want = append(want, slices.Repeat([]string{"other"}, tc.before-tc.lost)...)
				slices.Sort(got)
				if !slices.Equal(got, slices.Sorted(slices.Values(want))) {
					t.Errorf("the queues have %q, want %q", got, want)
				}
			})
		}
	}
}

// A kill must not lose a message that the target is about to drop, so its original stays unacked.
func TestUnknownLimitSurvivesALostConnection(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t))
	y.declare("from", nil)
	y.declare("to", amqp091.Table{"x-max-length": 3})
	want := y.fill("from", 10)
	q := y.open("from", nil, nil)
	var source *amqp.Conn
	dial := q.cfg.Dial
	q.cfg.Dial = func(ctx context.Context, purpose string) (*amqp.Conn, error) {
		conn, err := dial(ctx, purpose)
		if source == nil {
			source = conn
		}
		return conn, err
	}
	if r, err := q.Run(t.Context(), toWork, at(want[3], func() { source.Abandon() })); err == nil {
		t.Errorf("the run did not fail: %+v", r)
	}
	same(t, "left", slices.Sorted(slices.Values(y.ids("from", 10))), want)
}

// subscribe adds a consumer that gets one message at a time.
func (y *yard) subscribe(queue string) <-chan amqp091.Delivery {
	y.t.Helper()
	ch := rmqtest.Channel(y.t, y.b, y.vhost)
	if err := ch.Qos(1, 0, false); err != nil {
		y.t.Fatal(err)
	}
	deliveries, err := ch.Consume(queue, "", false, false, false, false, nil)
	if err != nil {
		y.t.Fatal(err)
	}
	return deliveries
}

// The count of a queue with consumers cannot show a drop.
func TestUnknownLimitWithASlowConsumer(t *testing.T) {
	t.Parallel()
	for kind, args := range queueKinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			y := newYard(t, rmqtest.Shared(t))
			y.declare("from", args)
			limited := maps.Clone(args)
			limited["x-max-length"] = 3
			y.declare("to", limited)
			want, deliveries := y.fill("from", 30), y.subscribe("to")
			handled := make(chan []string, 1)
			go func() {
				var ids []string
				for d := range deliveries {
					time.Sleep(50 * time.Millisecond)
					ids = append(ids, d.MessageId)
					if d.Ack(false) != nil || d.MessageId == want[len(want)-1] {
						break
					}
				}
				handled <- ids
			}()
			if r, err := y.open("from", nil, nil).Run(t.Context(), toWork, Selection{}); err != nil || r.Moved != 30 {
				t.Fatalf("%+v, %v", r, err)
			}
			same(t, "handled", <-handled, want)
		})
	}
}

func TestTTLWithAStuckConsumer(t *testing.T) {
	t.Parallel()
	for _, n := range []int{2, 10} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			t.Parallel()
			y := newYard(t, rmqtest.Shared(t))
			y.declare("from", nil)
			y.declare("to", amqp091.Table{"x-message-ttl": 16000})
			want := y.fill("from", n)
			y.subscribe("to")
			q := y.open("from", nil, topology.Arguments{rmqtopology.ArgMessageTTL: int64(16000)})
			r, err := q.Run(t.Context(), toWork, Selection{})
			if r.Moved != 1 || r.Doubtful != 1 || r.Missed != n-2 || (err == nil) != (n > 2) {
				t.Errorf("%+v, %v", r, err)
			}
			same(t, "left", y.ids("from", n-1), want[1:])
		})
	}
}

// at selects every message, and calls do at one of them, before its copy is sent.
func at(id string, do func()) Selection {
	return Selection{Filter: func(d *amqp091.Delivery) bool {
		if d.MessageId == id {
			do()
		}
		return true
	}}
}

// keeps checks that every message is in the queue "from" or "to".
func (y *yard) keeps(want []string) {
	y.t.Helper()
	have := map[string]bool{}
	for _, queue := range []string{"from", "to"} {
		for _, id := range y.ids(queue, rmqtest.Depth(y.t, y.b, y.vhost, queue)) {
			have[id] = true
		}
	}
	if lost := slices.DeleteFunc(want, func(id string) bool { return have[id] }); len(lost) > 0 {
		y.t.Errorf("%q were lost", lost)
	}
}

// The first copy has been pushed out by a later copy. These events happen while the run waits for the count to grow.
func TestNothingHidesADrop(t *testing.T) {
	t.Parallel()
	for name, event := range map[string]func(*yard){
		"a small message": func(y *yard) {
			rmqtest.Publish(y.t, y.b, y.vhost, "", "to", amqp091.Publishing{Body: []byte("x")})
		},
		"a consumer": func(y *yard) { y.subscribe("to") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			y := newYard(t, rmqtest.Shared(t))
			y.declare("from", nil)
			y.declare("dropped", nil)
			y.declare("to", amqp091.Table{
				"x-max-length-bytes": 3*len("m00000") + 1, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dropped",
			})
			want := y.fill("from", 10)
			var counts atomic.Int64
			y.watchFrames(func(_ net.Conn, payload []byte) {
				if isDeclareOK(payload) {
					counts.Add(1)
				}
			})

			report := make(chan transfer.Report, 1)
			go func() {
				r, _ := y.open("from", nil, nil).Run(t.Context(), toWork, Selection{})
				report <- r
			}()

			// The run starts to wait when a count after the drop shows no growth.
			rmqtest.WaitDepth(t, y.b, y.vhost, "dropped", 1)
			atDrop := counts.Load()
			testkit.WaitFor(t, func() (bool, string) {
				return counts.Load() > atDrop || len(report) > 0, "the run does not count the queue"
			})
			event(y)

			r := <-report
			left := y.ids("from", r.Left)
			if r.Lost > 0 || !slices.Contains(left, want[0]) || r.Moved+len(left) != 10 || r.Moved > 3 {
				t.Errorf("%+v, and %q are left", r, left)
			}
		})
	}
}

func TestUnknownLimitWithPriorities(t *testing.T) {
	t.Parallel()
	for name, args := range map[string]amqp091.Table{
		"plain": {"x-max-length": 3}, "priority": {"x-max-length": 3, "x-max-priority": 9},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			y := newYard(t, rmqtest.Shared(t))
			y.declare("from", nil)
			y.declare("to", args)
			want := []string{"a", "b", "c", "d", "e", "f"}
			for i, id := range want {
				rmqtest.Publish(t, y.b, y.vhost, "", "from", amqp091.Publishing{MessageId: id, Priority: uint8(i % 3)})
			}
			if r, err := y.open("from", nil, nil).Run(t.Context(), toWork, Selection{}); err != nil || r.Missed == 0 {
				t.Errorf("%+v, %v", r, err)
			}
			y.keeps(want)
		})
	}
}

func TestStreamTakesEverything(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t))
	y.declare("from", nil)
	y.declare("to", amqp091.Table{"x-queue-type": "stream"})
	y.fill("from", 20)
	if r, err := y.open("from", nil, nil).Run(t.Context(), toWork, Selection{}); err != nil || r.Moved != 20 {
		t.Errorf("%+v, %v", r, err)
	}
}

var hourTTL = topology.Arguments{rmqtopology.ArgMessageTTL: time.Hour.Milliseconds()}

func TestInterruptKeepsACopyThatMayExpire(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t))
	y.declare("from", nil)
	y.declare("to", amqp091.Table(hourTTL))
	want := y.fill("from", 10)
	y.subscribe("to")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if r, err := y.open("from", nil, hourTTL).Run(ctx, toWork, at(want[2], cancel)); err == nil || r.Doubtful != 1 {
		t.Errorf("%+v, %v", r, err)
	}
	same(t, "left", y.ids("from", 9), want[1:])
}

func TestTTLWithABacklogThatMoves(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t))
	y.declare("from", nil)
	y.declare("to", amqp091.Table(hourTTL))
	y.fill("from", 5)
	y.fill("to", 5000)
	deliveries := y.subscribe("to")
	go func() {
		for d := range deliveries {
			time.Sleep(100 * time.Millisecond)
			_ = d.Ack(false) // the channel closes at the end
		}
	}()
	if r, err := y.open("from", nil, hourTTL).Run(t.Context(), toWork, Selection{}); err != nil || r.Moved != 5 {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestRunStopsWhenTheConsumersLeave(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t))
	y.declare("from", nil)
	y.declare("to", nil)
	want, ch := y.fill("from", 10), rmqtest.Channel(t, y.b, y.vhost)
	if _, err := ch.Consume("to", "leaves", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	r, err := y.open("from", nil, nil).Run(t.Context(), toWork, at(want[3], func() { _ = ch.Cancel("leaves", false) }))
	if err != nil || r.Moved != 3 || r.Missed != 7 {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestReportNamesWhatWasNotChecked(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		to   transfer.Target
		work topology.Arguments
		want string
	}{
		"queue":        {to: toWork, want: `the policies of queue "to" were not checked`},
		"exchange":     {to: transfer.Target{Exchange: "amq.fanout"}, want: `behind exchange "amq.fanout" were not checked`},
		"dead-letters": {to: toWork, work: topology.Arguments{"x-dead-letter-exchange": "amq.direct"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			y := newYard(t, rmqtest.Shared(t))
			y.declare("from", nil)
			y.declare("to", amqp091.Table(tc.work))
			if err := rmqtest.Channel(t, y.b, y.vhost).QueueBind("to", "", "amq.fanout", false, nil); err != nil {
				t.Fatal(err)
			}
			y.fill("from", 2)
			q := y.open("from", nil, tc.work)
			q.cfg.EmptyKey = true
			r, err := q.Run(t.Context(), tc.to, Selection{})
			got := strings.Join(r.Warnings, "\n")
			if err != nil || r.Moved != 2 || !strings.Contains(got, tc.want) || (got == "") != (tc.want == "") {
				t.Errorf("%+v, %v", r, err)
			}
		})
	}
}
