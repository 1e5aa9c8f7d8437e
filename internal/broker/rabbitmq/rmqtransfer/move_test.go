package rmqtransfer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
)

// yard is a vhost with queues to move messages between.
type yard struct {
	t     *testing.T
	b     *rmqtest.Broker
	vhost string
	url   string
}

// queueKinds are the kinds of source queue. They treat unacked messages differently.
var queueKinds = map[string]amqp091.Table{
	"classic": {"x-queue-type": "classic"},
	"quorum":  {"x-queue-type": "quorum", "x-delivery-limit": 1000000},
}

func newYard(t *testing.T, b *rmqtest.Broker) *yard {
	t.Helper()
	y := &yard{t: t, b: b, vhost: rmqtest.VHost(t, b)}
	y.url = b.AMQPURL(y.vhost)
	return y
}

func (y *yard) declare(queue string, args amqp091.Table) {
	y.t.Helper()
	if _, err := rmqtest.Channel(y.t, y.b, y.vhost).QueueDeclare(queue, true, false, false, false, args); err != nil {
		y.t.Fatal(err)
	}
}

// fill puts n messages into a queue and returns their ids.
func (y *yard) fill(queue string, n int) []string {
	y.t.Helper()
	ids, msgs := make([]string, n), make([]amqp091.Publishing, n)
	for i := range n {
		ids[i] = fmt.Sprintf("m%05d", i)
		msgs[i] = amqp091.Publishing{MessageId: ids[i], Body: []byte(ids[i]), DeliveryMode: amqp091.Persistent}
	}
	rmqtest.Publish(y.t, y.b, y.vhost, "", queue, msgs...)
	rmqtest.WaitDepth(y.t, y.b, y.vhost, queue, n)
	return ids
}

func (y *yard) options(source, target string) Options {
	y.t.Helper()
	nodes, err := amqp.NewBroker(amqp.Config{URL: y.url, Name: y.t.Name()})
	if err != nil {
		y.t.Fatal(err)
	}
	return Options{Dial: nodes.Dial, Source: source, RoutingKey: target}
}

// ids takes the messages out of a queue that should have n, and returns their ids in order.
func (y *yard) ids(queue string, n int) []string {
	y.t.Helper()
	rmqtest.WaitDepth(y.t, y.b, y.vhost, queue, n)
	return y.drain(queue)
}

// drain takes the ready messages out of a queue, and returns their ids in order.
func (y *yard) drain(queue string) []string {
	y.t.Helper()
	var ids []string
	for _, d := range rmqtest.Drain(y.t, y.b, y.vhost, queue) {
		ids = append(ids, d.MessageId)
	}
	return ids
}

// same checks that two lists of ids are the same, in order.
func same(t *testing.T, what string, got, want []string) {
	t.Helper()
	for i := range max(len(got), len(want)) {
		if i >= len(got) || i >= len(want) || got[i] != want[i] {
			t.Errorf("%s: %d messages, want %d; from the %dth on %.60q, want %.60q", what, len(got), len(want), i, got[min(i, len(got)):], want[min(i, len(want)):])
			return
		}
	}
}

// every returns each n-th id, from the first.
func every(n int, ids []string) []string {
	var some []string
	for i := 0; i < len(ids); i += n {
		some = append(some, ids[i])
	}
	return some
}

func TestMove(t *testing.T) {
	t.Parallel()
	for kind, args := range queueKinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			y := newYard(t, rmqtest.Shared(t))
			y.declare("from", args)
			y.declare("to", args)
			ids := y.fill("from", 1500)
			var lastProgress []transfer.Report
			o := y.options("from", "to")
			o.Progress = func(r transfer.Report) { lastProgress = append(lastProgress, r) }
			r, err := Move(t.Context(), o)
			if err != nil || r.Found != 1500 || r.Moved != 1500 || r.Left != 0 || r.Skipped+r.Failed+r.Doubtful != 0 {
				t.Errorf("%+v %v", r, err)
			}
			if last := lastProgress[len(lastProgress)-1]; last.Moved != 1500 {
				t.Errorf("the last progress: %+v", last)
			}
			same(t, "moved", y.ids("to", 1500), ids)
			same(t, "left", y.ids("from", 0), nil)
		})
	}
}

// TestStay: messages that are not moved keep their order, and are not scanned twice.
func TestStay(t *testing.T) {
	t.Parallel()
	for kind, args := range queueKinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			y := newYard(t, rmqtest.Shared(t))
			y.declare("from", args)
			y.declare("to", args)
			ids := y.fill("from", 1000)
			third := func(d *amqp091.Delivery) bool { return slices.Contains(every(3, ids), d.MessageId) }
			rest := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return slices.Contains(every(3, ids), id) })

			some := y.options("from", "to")
			some.Filter, some.Limit = third, 100
			if r, err := Move(t.Context(), some); err != nil || r.Moved != 100 || r.Left != 900 || r.Found != 1000 {
				t.Errorf("limit: %+v %v", r, err)
			}
			dry := y.options("from", "to")
			dry.Filter, dry.DryRun = third, true
			if r, err := Move(t.Context(), dry); err != nil || r.Moved != 234 || r.Skipped != 666 || r.Left != 900 {
				t.Errorf("dry run: %+v %v", r, err)
			}
			all := y.options("from", "to")
			all.Filter = third
			if r, err := Move(t.Context(), all); err != nil || r.Moved != 234 || r.Skipped != 666 || r.Left != 666 {
				t.Errorf("rest: %+v %v", r, err)
			}
			same(t, "moved", y.ids("to", 334), every(3, ids))
			itself := y.options("from", "from")
			if r, err := Move(t.Context(), itself); err != nil || r.Moved != 666 || r.Left != 666 {
				t.Errorf("to itself: %+v %v", r, err)
			}
			few := y.options("from", "to")
			few.Limit = 66
			if r, err := Move(t.Context(), few); err != nil || r.Moved != 66 || r.Left != 600 {
				t.Errorf("few: %+v %v", r, err)
			}
			same(t, "moved", y.ids("to", 66), rest[:66])
			rmqtest.WaitDepth(t, y.b, y.vhost, "from", 600)
			var left []string
			for _, d := range rmqtest.Drain(t, y.b, y.vhost, "from") {
				left = append(left, d.MessageId)
				if d.Redelivered { // it must be a copy that was not delivered before
					t.Errorf("message %s was touched", d.MessageId)
				}
			}
			same(t, "left", left, rest[66:])
		})
	}
}

// TestCopy: a copy keeps everything except the delivery's own fields. Edit and Route can override that.
func TestCopy(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t))
	y.declare("from", nil)
	y.declare("to-x", nil)
	at := time.Unix(1700000000, 0)
	rmqtest.Publish(t, y.b, y.vhost, "", "from", amqp091.Publishing{
		Headers: amqp091.Table{
			"kept": amqp091.Table{"deep": []any{int64(1), "x"}}, "x-death": []any{}, "x-delivery-count": int64(7), "x-first-death-queue": "q", "dropped": "x", "bin": []byte{0, 255},
		},
		ContentType: "ct", ContentEncoding: "ce", Priority: 3, CorrelationId: "c", ReplyTo: "r", Expiration: "60000", MessageId: "m", Timestamp: at,
		Type: "t", UserId: y.b.Username(), AppId: "a", Body: []byte("b"),
	})
	o := y.options("from", "not used")
	o.Route = func(d *amqp091.Delivery) string {
		return "to-" + d.Headers["kept"].(amqp091.Table)["deep"].([]any)[1].(string)
	}
	o.Edit = func(_ *amqp091.Delivery, made *amqp091.Publishing) {
		delete(made.Headers, "dropped")
		made.Headers["added"] = int64(2)
	}
	if r, err := Move(t.Context(), o); err != nil || r.Moved != 1 {
		t.Fatalf("%+v %v", r, err)
	}
	d, _ := rmqtest.Get(t, y.b, y.vhost, "to-x")
	want := amqp091.Table{
		"kept": amqp091.Table{"deep": []any{int64(1), "x"}}, "bin": []byte{0, 255}, "added": int64(2), "x-redeliver-expiration": "60000",
		"x-redeliver-user-id": y.b.Username(),
	}
	if !slices.Equal(slices.Sorted(maps.Keys(d.Headers)), slices.Sorted(maps.Keys(want))) || fmt.Sprint(d.Headers) != fmt.Sprint(want) {
		t.Errorf("headers\n got %v\nwant %v", d.Headers, want)
	}
	if d.ContentType != "ct" || d.ContentEncoding != "ce" || d.Priority != 3 || d.CorrelationId != "c" || d.ReplyTo != "r" || d.Expiration != "" || d.MessageId != "m" ||
		!d.Timestamp.Equal(at) || d.Type != "t" || d.UserId != "" || d.AppId != "a" || string(d.Body) != "b" || d.DeliveryMode != amqp091.Persistent {
		t.Errorf("%+v", d)
	}
}

// TestRateRefused: a rate whose pauses cannot be timed would set no limit at all.
func TestRateRefused(t *testing.T) {
	t.Parallel()
	for _, rate := range []float64{1e-10, math.NaN(), -1} {
		if r, err := Move(t.Context(), Options{Source: "from", RoutingKey: "to", Selection: Selection{Rate: rate}}); err == nil || r.Moved != 0 || !strings.Contains(err.Error(), "rate") {
			t.Errorf("rate %v: %+v, %v", rate, r, err)
		}
	}
}

func TestRate(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t))
	y.declare("from", queueKinds["quorum"])
	y.declare("to", nil)
	y.fill("from", 50)
	o := y.options("from", "to")
	o.Rate = 50
	begun := time.Now()
	if r, err := Move(t.Context(), o); err != nil || r.Moved != 50 {
		t.Errorf("%+v %v", r, err)
	}
	if took := time.Since(begun); took < 900*time.Millisecond {
		t.Errorf("50 messages at 50 a second took %s", took)
	}
}

// TestPaceOfHighRates: a timer that is up to a millisecond late must not slow 4,000 messages a second to 1,000.
func TestPaceOfHighRates(t *testing.T) {
	t.Parallel()
	begun := time.Now()
	now, pace := begun, Options{Selection: Selection{Rate: 4000}}.newLimiter()
	for range 40_000 {
		if due := pace.ReserveN(now, 1).DelayFrom(now); due > 0 {
			now = now.Add(due.Truncate(time.Millisecond) + time.Millisecond)
		}
	}
	if took := now.Sub(begun); took < 9800*time.Millisecond || took > 10200*time.Millisecond {
		t.Errorf("40,000 messages take %s, want 10 s", took)
	}
}

// TestInterrupted: a run whose context ends loses nothing and moves nothing twice; the next one goes on.
func TestInterrupted(t *testing.T) {
	t.Parallel()
	for kind, args := range queueKinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			y := newYard(t, rmqtest.Shared(t))
			y.declare("from", args)
			y.declare("to", args)
			ids := y.fill("from", 1500)
			moved := 0
			for range 2 {
				ctx, cancel := context.WithCancel(t.Context())
				o := y.options("from", "to")
				o.Edit = func(d *amqp091.Delivery, _ *amqp091.Publishing) {
					if d.MessageId == ids[moved+400] {
						cancel()
					}
				}
				r, err := Move(ctx, o)
				if !errors.Is(err, context.Canceled) || r.Moved < 400 || r.Doubtful+r.Failed != 0 || r.Left != r.Found-r.Moved {
					t.Errorf("%+v %v", r, err)
				}
				moved += r.Moved
				cancel()
			}
			if r, err := Move(t.Context(), y.options("from", "to")); err != nil || r.Moved != 1500-moved {
				t.Errorf("%+v %v", r, err)
			}
			same(t, "moved", y.ids("to", 1500), ids)
		})
	}
}

// TestTargetTakesNothing: one message is tried, and all stay, in order.
func TestTargetTakesNothing(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t))
	y.declare("from", queueKinds["quorum"])
	ids := y.fill("from", 500)
	user, pass := rmqtest.User(t, y.b, y.vhost, "", "amq.default|missing", ".*")
	y.url = y.b.AMQPURLAs(y.vhost, user, pass)
	for exchange, want := range map[string]error{"": amqp.ErrUnroutable, "missing": amqp.ErrNoExchange, "amq.topic": amqp.ErrForbidden} {
		o := y.options("from", "to")
		o.Exchange = exchange
		r, err := Move(t.Context(), o)
		if !errors.Is(err, want) || r.Moved != 0 || r.Failed > 1 || r.Left != 500 {
			t.Errorf("exchange %q: %+v %v", exchange, r, err)
		}
	}
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Move(cancelled, y.options("from", "from")); !errors.Is(err, context.Canceled) || !strings.HasPrefix(err.Error(), "interrupted") {
		t.Errorf("cancelled: %v", err)
	}
	rmqtest.WaitDepth(t, y.b, y.vhost, "from", 500)
	var got []string
	touched := 0
	for _, d := range rmqtest.Drain(t, y.b, y.vhost, "from") {
		got = append(got, d.MessageId)
		if d.Redelivered {
			touched++
		}
	}
	same(t, "left", got, ids)
	if touched > 3 { // the message that was tried, and those in flight to the next consumer
		t.Errorf("%d messages were touched", touched)
	}
}

// TestDryRunOfATargetThatTakesNothing: the run reports the target's error, and still scans the messages.
func TestDryRunOfATargetThatTakesNothing(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t))
	y.declare("from", queueKinds["quorum"])
	y.declare("to", queueKinds["quorum"])
	y.fill("from", 20)
	user, pass := rmqtest.User(t, y.b, y.vhost, "", "amq.default|missing|amq.fanout", ".*")
	y.url = y.b.AMQPURLAs(y.vhost, user, pass)
	for target, want := range map[[2]string]error{
		{"", "to"}: nil, {"", "nowhere"}: amqp.ErrUnroutable, {"missing", "x"}: amqp.ErrNoExchange, {"amq.topic", "x"}: amqp.ErrForbidden, {"amq.fanout", ""}: nil, {"", ""}: nil,
	} {
		o := y.options("from", target[1])
		o.Exchange, o.DryRun = target[0], true
		r, err := Move(t.Context(), o)
		fine := r.Moved == 20 && err == nil
		if want != nil {
			fine = r.Failed == 20 && errors.Is(err, want) && len(r.Failures) == 1 && errors.Is(r.Failures[0].Err, want)
		}
		if !fine || r.Left != 20 {
			t.Errorf("target %q: %+v %v", target, r, err)
		}
	}
	rmqtest.WaitDepth(t, y.b, y.vhost, "to", 0)
}

// TestSomeFail: messages that fail individually stay, and the others are moved.
func TestSomeFail(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t))
	y.declare("from", queueKinds["quorum"])
	y.declare("to", nil)
	y.declare("full", amqp091.Table{"x-max-length": 1, "x-overflow": "reject-publish"})
	ids := y.fill("from", 600)
	o := y.options("from", "")
	o.Route = func(d *amqp091.Delivery) string {
		switch d.MessageId[len(d.MessageId)-1] {
		case '1':
			return "nowhere"
		case '2':
			return "full"
		default:
			return "to"
		}
	}
	o.Edit = func(d *amqp091.Delivery, made *amqp091.Publishing) {
		if strings.HasSuffix(d.MessageId, "3") {
			made.Headers["large"] = strings.Repeat("x", 200<<10)
		}
	}
	r, err := Move(t.Context(), o)
	if err != nil || r.Failed < 170 || r.Failed > 180 || r.Moved+r.Failed != 600 || len(r.Failures) != 3 {
		t.Errorf("%+v %v", r, err)
	}
	for _, f := range r.Failures {
		var large *amqp.TooLargeError
		switch f.MessageID {
		case ids[1]:
			if !errors.Is(f.Err, amqp.ErrUnroutable) || f.Count != 60 {
				t.Errorf("%+v", f)
			}
		case ids[3]:
			if !errors.As(f.Err, &large) || f.Count != 60 {
				t.Errorf("%+v", f)
			}
		default:
			if !errors.Is(f.Err, amqp.ErrNacked) {
				t.Errorf("%+v", f)
			}
		}
	}
	left := y.ids("from", r.Failed)
	if !slices.IsSorted(left) {
		t.Errorf("what is left is not in order: %q", left)
	}
	y.fill("from", 300)
	hopeless := y.options("from", "full")
	r, err = Move(t.Context(), hopeless)
	if !errors.Is(err, amqp.ErrNacked) || r.Moved > 1 || r.Left < 299 {
		t.Errorf("%+v %v", r, err)
	}
}

// TestUnconfirmed: an unconfirmed copy has an unknown result, and does not count as failed.
func TestUnconfirmed(t *testing.T) {
	t.Parallel()
	m := &mover{source: &source{}, opts: Options{Route: func(*amqp091.Delivery) string { return "" }}}
	for i, err := range []error{fmt.Errorf("%w: the channel was closed", amqp.ErrUnconfirmed), amqp.ErrNacked, fmt.Errorf("%w within 5s", amqp.ErrUnconfirmed)} {
		if err := m.settle(copyResult{
			original: &amqp091.Delivery{DeliveryTag: uint64(i + 1), MessageId: fmt.Sprint(i)}, err: err,
		}); err != nil {
			t.Error(err)
		}
	}
	r := m.report
	if r.Doubtful != 2 || r.Failed != 1 || len(r.Failures) != 2 || !r.Failures[0].Unknown || r.Failures[0].Count != 2 ||
		r.Failures[1].Unknown || len(m.source.heldTags) != 3 {
		t.Errorf("%+v", r)
	}
	if text := r.String(); !strings.Contains(text, "1 failed, 2 unconfirmed (possibly duplicated)") {
		t.Error(text)
	}
}

func TestSourceErrors(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t))
	y.declare("to", nil)
	y.declare("from", nil)
	y.fill("from", 1)
	if r, err := Move(t.Context(), y.options("missing", "to")); err == nil || !strings.Contains(err.Error(), "404") || r.Left != -1 {
		t.Errorf("%+v %v", r, err)
	}
	user, pass := rmqtest.User(t, y.b, y.vhost, "", ".*", "to")
	y.url = y.b.AMQPURLAs(y.vhost, user, pass)
	if r, err := Move(t.Context(), y.options("from", "to")); err == nil || !strings.Contains(err.Error(), "403") {
		t.Errorf("%+v %v", r, err)
	}
	for want, o := range map[string]Options{
		"no source":      {},
		"no target":      {Source: "from"},
		"negative":       {Source: "from", RoutingKey: "to", Selection: Selection{Limit: -1}},
		"prefetch 65536": {Source: "from", RoutingKey: "to", Prefetch: 1 << 16},
	} {
		if _, err := Move(t.Context(), o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want %q", o, err, want)
		}
	}
}

// TestOthersTake: a run ends if other consumers empty its source.
func TestOthersTake(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t))
	y.declare("from", queueKinds["quorum"])
	y.declare("to", nil)
	y.fill("from", 1000)
	o := y.options("from", "to")
	stolen := 0
	o.Edit = func(d *amqp091.Delivery, _ *amqp091.Publishing) {
		if d.MessageId == "m00010" {
			stolen = len(rmqtest.Drain(t, y.b, y.vhost, "from"))
		}
	}
	r, err := Move(t.Context(), o)
	if err != nil || r.Moved+stolen != 1000 || stolen == 0 || r.Left != 0 {
		t.Errorf("%+v %v, and %d were taken by others", r, err, stolen)
	}
}

// TestConnectionsClosed: losing either connection loses no message, and possible duplicates are reported.
func TestConnectionsClosed(t *testing.T) {
	t.Parallel()
	for kind, args := range queueKinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			y := newYard(t, rmqtest.Shared(t))
			y.declare("from", args)
			y.declare("to", args)
			ids := y.fill("from", 1500)
			user, pass := rmqtest.User(t, y.b, y.vhost, "", ".*", ".*")
			y.url = y.b.AMQPURLAs(y.vhost, user, pass)
			unconfirmed := 0
			for range 2 {
				o := y.options("from", "to")
				looked := 0
				o.Edit = func(*amqp091.Delivery, *amqp091.Publishing) {
					looked++
					if looked == 500 {
						rmqtest.Request(t, y.b, http.MethodDelete, "/api/connections/username/"+url.PathEscape(user), nil)
					}
				}
				r, err := Move(t.Context(), o)
				t.Logf("%s; %v", r, err)
				for _, f := range r.Failures {
					if !errors.Is(f.Err, amqp.ErrUnconfirmed) && !errors.Is(f.Err, amqp.ErrNotConnected) {
						t.Error(f.Err)
					}
				}
				unconfirmed += r.Failed + r.Doubtful
			}
			r, err := Move(t.Context(), y.options("from", "to"))
			if err != nil {
				t.Errorf("%s; %v", r, err)
			}

			// An unconfirmed copy may have arrived, and each of the two cuts can lose a window of acks.
			testkit.ExpectDelivered(t, ids, y.drain("to"), unconfirmed+2*DefaultPrefetch)
		})
	}
}

// TestLargePrefetchDuplicatesOneWindow: the source is far away, so its acks are slower than the copies.
func TestLargePrefetchDuplicatesOneWindow(t *testing.T) {
	t.Parallel()
	const messages = 6 * DefaultPrefetch
	for kind, args := range queueKinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			y := newYard(t, rmqtest.Shared(t))
			y.declare("from", args)
			y.declare("to", args)
			ids := y.fill("from", messages)

			o := y.options("from", "to")
			o.Follow = true
			o.Prefetch = messages

			proxy := tcpproxy.New(t, y.b.Address(), tcpproxy.Delay(200*time.Millisecond))
			far, err := amqp.NewBroker(amqp.Config{URL: proxy.Rewrite(y.url), Name: t.Name()})
			testkit.Must(t, err)
			dialNear := o.Dial
			o.Dial = func(ctx context.Context, purpose string) (*amqp.Conn, error) {
				if strings.Contains(purpose, "publisher") {
					return dialNear(ctx, purpose)
				}
				return far.Dial(ctx, purpose)
			}

			o.Edit = func(d *amqp091.Delivery, _ *amqp091.Publishing) {
				if d.MessageId == ids[messages/2-1] {
					proxy.Close()
				}
			}
			if r, err := Move(t.Context(), o); err == nil {
				t.Fatalf("the move has outlived its connection: %s", r)
			}

			testkit.WaitFor(t, func() (bool, string) {
				r, err := Move(t.Context(), y.options("from", "to"))
				testkit.Must(t, err)
				return r.Moved > 0, "the broker has not requeued the rest"
			})
			testkit.ExpectDelivered(t, ids, y.drain("to"), DefaultPrefetch)
		})
	}
}

// TestBrokerKilled: a crash in the middle loses nothing.
func TestBrokerKilled(t *testing.T) {
	t.Parallel()
	b := rmqtest.Dedicated(t, rmqtest.Options{})
	y := newYard(t, b)
	y.declare("from", queueKinds["quorum"])
	y.declare("to", queueKinds["quorum"])
	ids := y.fill("from", 1500)
	if err := b.Restart(t.Context()); err != nil { // a quorum queue that was never restarted may come back empty from a crash
		t.Fatal(err)
	}
	o := y.options("from", "to")
	o.Edit = func(d *amqp091.Delivery, _ *amqp091.Publishing) {
		if d.MessageId == ids[700] {
			if err := b.Kill(); err != nil {
				t.Error(err)
			}
		}
	}
	r, err := Move(t.Context(), o)
	if err == nil || r.Moved == 0 || r.Left != -1 {
		t.Errorf("%s; %v", r, err)
	}
	t.Logf("%s; %v", r, err)
	if err := b.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	for left := -1; left != 0; { // messages in flight may be requeued only after the queue was counted
		r, err := Move(t.Context(), y.options("from", "to"))
		if err != nil {
			t.Fatalf("%s; %v", r, err)
		}
		left = r.Left
	}

	// The crash can meet a window of unacked originals, and a window of acks that the broker has not stored.
	testkit.ExpectDelivered(t, ids, y.drain("to"), 2*DefaultPrefetch)
}
