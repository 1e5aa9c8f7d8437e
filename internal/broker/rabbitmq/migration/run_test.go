package migration

import (
	"context"
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// refused checks that a run changes nothing and says why.
func (y *yard) refused(o Options, essentials ...string) {
	y.t.Helper()
	_, err := Run(y.t.Context(), o)
	if err == nil {
		y.t.Fatal("it ran")
	}
	for _, text := range append(essentials, `queue "orders"`) {
		if !strings.Contains(err.Error(), text) {
			y.t.Errorf("%q is not in: %v", text, err)
		}
	}
	y.settled(y.before())
}

func TestRefused(t *testing.T) {
	t.Parallel()
	b := rmqtest.Shared(t)
	for name, tc := range map[string]struct {
		prepare    func(y *yard, o *Options)
		essentials []string
	}{
		"the broker refuses the arguments": {func(_ *yard, o *Options) {
			o.Queue.Arguments[rmqtopology.ArgMessageTTL] = "soon"
		}, []string{"nothing was changed, because the broker refuses the new arguments", rmqtopology.ArgMessageTTL}},
		"it receives dead letters through the default exchange": {func(y *yard, _ *Options) {
			y.request(http.MethodPut, "queues/%s/hold", map[string]any{"durable": true, "arguments": map[string]any{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "orders"}})
			y.subscribe("hold")
		}, []string{"receives messages through the default exchange", `queue "hold" dead-letters to it`}},
		"it would drop messages": {func(y *yard, o *Options) {
			y.fill(3)
			o.Queue.Arguments[rmqtopology.ArgMaxLength] = int64(2)
		}, []string{"holds 3 messages", "would drop the oldest"}},
		"it would not take its messages back": {func(y *yard, o *Options) {
			y.fill(3)
			o.Queue.Arguments[rmqtopology.ArgMaxLength], o.Queue.Arguments[rmqtopology.ArgOverflow] = int64(2), "reject-publish"
		}, []string{"holds 3 messages", "would reject some of them"}},
		"it would be full": {func(y *yard, o *Options) {
			y.fill(3)
			o.Queue.Arguments[rmqtopology.ArgMaxLength] = int64(3)
		}, []string{"x-max-length = 3 it is full"}},
		"it may drop messages": {func(y *yard, o *Options) {
			y.fill(3)
			o.Queue.Arguments[rmqtopology.ArgMaxLengthBytes] = int64(40)
		}, []string{"x-max-length-bytes = 40", "drops its oldest"}},
		"a policy bounds the migrating queue": {func(y *yard, _ *Options) {
			y.request(http.MethodPut, "policies/%s/short", map[string]any{"pattern": "^orders-", "apply-to": "queues", "definition": map[string]any{"max-length": 10}})
			y.subscribe("orders")
		}, []string{`"orders-migrating"`, `policy "short"`, "max-length"}},
		"it keeps an order": {func(y *yard, o *Options) {
			y.fill(1)
			o.Queue.Arguments[rmqtopology.ArgSingleActiveConsumer] = true
		}, []string{"holds 1 message", "would break its message order"}},
		"the migrating queue is somebody's, and empty": {func(y *yard, _ *Options) {
			y.request(http.MethodPut, "queues/%s/orders-migrating", map[string]any{"durable": true, "arguments": map[string]any{"x-queue-type": "classic"}})
		}, []string{`queue "orders-migrating" already exists`, "the migration needs that name"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			y := newYard(t, b, rmqtopology.Classic)
			o := y.options()
			tc.prepare(y, &o)
			if strings.HasPrefix(name, "the migrating queue") {
				if _, err := Run(t.Context(), o); err == nil || !strings.Contains(err.Error(), tc.essentials[0]) || !strings.Contains(err.Error(), tc.essentials[1]) {
					t.Errorf("%v", err)
				}
				if status, answer := y.request(http.MethodDelete, "queues/%s/orders-migrating", nil); status >= http.StatusMultipleChoices {
					t.Errorf("it was deleted: %d %s", status, answer)
				}
				return
			}
			y.refused(o, tc.essentials...)
		})
	}
}

// TestWithoutAMQP: only an idle queue can be recreated if its messages cannot be moved.
func TestWithoutAMQP(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t), rmqtopology.Classic)
	g := newGate(t, y.b, 0, func() {})
	g.answer = func(w http.ResponseWriter, r *http.Request) bool { // the listener beside the API cannot be verified
		hide := r.Method == http.MethodGet && regexp.MustCompile(`/orders-[a-z2-7]{26}$`).MatchString(r.URL.Path)
		if hide {
			w.WriteHeader(http.StatusForbidden)
		}
		return hide
	}
	o := y.options()
	o.Client = y.client(g.management, "")
	y.fill(1)
	y.refused(o, "holds 1 message", "moving messages needs AMQP", "amqp_endpoints")
	// A consumer would stay in the statistics for some seconds after its end.
	if _, isThere, err := rmqtest.Channel(t, y.b, y.vhost).Get("orders", true); !isThere {
		t.Fatalf("the message is gone: %v", err)
	}
	o.Client = y.client(g.management, "")
	y.runTo(o)
	y.settled(y.after())
}

// TestAMQPBesideTheAPI: a migration needs no amqp_endpoints if the broker listens on the management API's host.
func TestAMQPBesideTheAPI(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t), rmqtopology.Classic)
	ids := y.fill(10)
	o := y.options()
	o.Client = y.client(y.b.ManagementURL(), "")
	y.runTo(o)
	y.settled(y.after())
	y.exactly(y.deliveries(), ids, 0)
}

// TestProgress: at the end of each step all that was moved in it is told.
func TestProgress(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t), rmqtopology.Classic)
	y.fill(100)
	o := y.options()
	last := map[Step]Progress{}
	var steps []Step
	o.Progress = func(p Progress) {
		if len(steps) == 0 || steps[len(steps)-1] != p.Step {
			steps = append(steps, p.Step)
		}
		last[p.Step] = p
	}
	y.runTo(o)
	if want := []Step{StepDivert, StepEmpty, StepReplace, StepReturn, StepRestore}; !slices.Equal(steps, want) {
		t.Errorf("the steps are %q, want %q", steps, want)
	}
	for step, moved := range map[Step]int{StepDivert: 0, StepEmpty: 100, StepReplace: 100, StepReturn: 100, StepRestore: 100} {
		if want := (Progress{Step: step, Moved: moved}); last[step] != want {
			t.Errorf("the last of a step is %+v, want %+v", last[step], want)
		}
	}
}

// TestUndone is about a broker that takes the arguments at first, and refuses them when there is no way back any more.
func TestUndone(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t), rmqtopology.Classic)
	ids := y.fill(100)
	o := y.options()
	o.Client = y.refusing()
	_, err := Run(t.Context(), o)
	var undone *UndoneError
	if !errors.As(err, &undone) || !strings.Contains(err.Error(), "invalid arg") || !strings.Contains(err.Error(), "was rolled back") {
		t.Errorf("%v", err)
	}
	y.settled(y.before())
	y.exactly(y.deliveries(), ids, 0)
}

// TestConsumerThatHolds: a queue is not deleted under a consumer that holds a message. Where that lasts too long everything is
// undone.
func TestConsumerThatHolds(t *testing.T) {
	t.Parallel()
	for _, kind := range []topology.QueueType{rmqtopology.Classic, rmqtopology.Quorum} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			y := newYard(t, rmqtest.Shared(t), kind)
			ids := y.fill(20)
			ch := rmqtest.Channel(t, y.b, y.vhost)
			d, ok, err := ch.Get("orders", false)
			if err != nil || !ok {
				t.Fatalf("%v %v", ok, err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 60*time.Second)
			defer cancel()
			_, err = Run(ctx, y.options())
			var undone *UndoneError
			if !errors.As(err, &undone) || !strings.Contains(err.Error(), "1 unacknowledged") {
				t.Fatalf("%v", err)
			}
			y.settled(y.before())

			// It settles while the next run waits.
			o := y.options()
			waiting := make(chan struct{}, 1)
			o.Progress = func(p Progress) {
				if strings.Contains(p.Waiting, "1 unacknowledged") {
					select {
					case waiting <- struct{}{}:
					default:
					}
				}
			}
			go func() {
				<-waiting
				if err := ch.Ack(d.DeliveryTag, false); err != nil {
					t.Error(err)
				}
			}()
			y.runTo(o)
			y.settled(y.after())
			y.exactly(y.deliveries(), ids[1:], 0)
		})
	}
}

// TestBindingsMadeMeanwhile: a binding that is made while the switch is thrown is led through it too.
func TestBindingsMadeMeanwhile(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t), rmqtopology.Quorum)
	y.fill(10)
	ch := rmqtest.Channel(t, y.b, y.vhost)
	d, _, err := ch.Get("orders", false)
	testkit.Must(t, err)
	o := y.options()
	late := rmqtopology.Binding{Source: "direct", Destination: "orders", DestinationType: rmqtopology.BindingToQueue, RoutingKey: "late", Arguments: topology.Arguments{}}
	c := y.client(y.b.ManagementURL(), y.b.Address())
	bound := false
	o.Progress = func(p Progress) {
		if p.Waiting == "" || bound {
			return
		}
		bound = true
		if err := errors.Join(c.Bind(t.Context(), y.vhost, late), ch.Ack(d.DeliveryTag, false)); err != nil {
			t.Error(err)
		}
	}
	y.runTo(o)
	y.bindings = append(y.bindings, late)
	y.settled(y.after())
}

// TestBindingsMadeOnTheWayBack: a consumer that was cancelled binds the queue again when it subscribes again. What is
// published after that is there once, although the switch leads to the migrating queue.
func TestBindingsMadeOnTheWayBack(t *testing.T) {
	t.Parallel()
	for name, moved := range map[string]int{"before anything is moved": 0, "while messages are moved": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			y := newYard(t, rmqtest.Shared(t), rmqtopology.Classic)
			y.fill(10_000)
			again := y.bindings[slices.IndexFunc(y.bindings, func(b rmqtopology.Binding) bool { return b.Source == "topic" })]
			c := y.client(y.b.ManagementURL(), y.b.Address())
			o := y.options()
			bound, published := false, 0
			o.Progress = func(p Progress) {
				switch {
				case p.Step != StepReturn || p.Moved < moved:
				case !bound:
					bound = true
					if err := c.Bind(t.Context(), y.vhost, again); err != nil {
						t.Error(err)
					}
				case p.Moved > 0 && published == 0:
					rmqtest.Publish(t, y.b, y.vhost, "topic", "order.made", amqp091.Publishing{MessageId: "late"})
					published++
				}
			}
			y.runTo(o)
			y.settled(y.after())
			arrived := 0
			for _, d := range y.deliveries() {
				if d.MessageId == "late" {
					arrived++
				}
			}
			if arrived != published || published == 0 {
				t.Errorf("%d messages were published meanwhile, and %d are there", published, arrived)
			}
		})
	}
}

// TestIgnoredArgumentsStay: what is ignored is neither changed, added nor taken away, also where the old queue is gone already.
func TestIgnoredArgumentsStay(t *testing.T) {
	t.Parallel()
	for _, resumed := range []bool{false, true} {
		y := newYard(t, rmqtest.Shared(t), rmqtopology.Classic)
		if resumed {
			l := y.left(y.before())
			l.diverted(1)
			l.deleted()
		}
		o := y.options()
		o.Ignore = []string{rmqtopology.ArgMessageTTL, rmqtopology.ArgMaxLength, rmqtopology.ArgMaxPriority}
		o.Queue.Arguments[rmqtopology.ArgMaxPriority] = int64(5)
		o.Queue.Arguments[rmqtopology.ArgOverflow] = "reject-publish"
		delete(o.Queue.Arguments, rmqtopology.ArgMaxLength)
		y.runTo(o)
		want := y.before()
		want.Arguments[rmqtopology.ArgOverflow] = "reject-publish"
		y.settled(want)
	}
}
