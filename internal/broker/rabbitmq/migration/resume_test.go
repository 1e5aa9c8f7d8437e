package migration

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// leftover is what a run that was killed has left, made by hand.
type leftover struct {
	*yard
	admin *rmqadmin.Client
	names rmqtopology.Migrating
}

// left makes the switch, which remembers what the queue was.
func (y *yard) left(replacing rmqtopology.Queue) leftover {
	y.t.Helper()
	l := leftover{yard: y, admin: y.client(y.b.ManagementURL(), y.b.Address()), names: y.after().Migrating()}
	testkit.Must(y.t, l.admin.CreateExchange(y.t.Context(), y.vhost, rmqadmin.LiveExchange{
		Name: l.names.Switch, Type: fanout, Durable: true, Arguments: l.names.SwitchArguments(replacing.Arguments, ""),
	}))
	return l
}

// diverted leads the bindings to the switch, and makes the branch and the migrating queue with messages in it.
func (l leftover) diverted(messages int) []string {
	l.t.Helper()
	ctx := l.t.Context()
	testkit.Must(l.t, l.admin.CreateExchange(ctx, l.vhost, rmqadmin.LiveExchange{
		Name: l.names.Branch, Type: fanout, Durable: true,
	}))
	for _, b := range l.bindings {
		to := b
		to.Destination, to.DestinationType = l.names.Switch, rmqtopology.BindingToExchange
		testkit.Must(l.t, errors.Join(l.admin.Bind(ctx, l.vhost, to), l.admin.Unbind(ctx, l.vhost, b)))
	}
	testkit.Must(l.t, l.admin.CreateQueue(ctx, l.vhost, l.names.TempQueue))
	ids, published := make([]string, messages), make([]amqp091.Publishing, messages)
	for i := range ids {
		ids[i] = fmt.Sprintf("m%05d", i)
		published[i] = message(ids[i])
	}
	rmqtest.Publish(l.t, l.b, l.vhost, "", l.names.TempQueue.Name, published...)
	return ids
}

// deleted deletes the queue while everything goes to the migrating queue.
func (l leftover) deleted() {
	l.t.Helper()
	testkit.Must(l.t, errors.Join(l.admin.Bind(l.t.Context(), l.vhost, binding(l.names.Branch, l.names.TempQueue.Name)),
		l.admin.DeleteQueue(l.t.Context(), l.vhost, "orders")))
}

// TestResumed is about what was left, and a configuration that is another one by now.
func TestResumed(t *testing.T) {
	t.Parallel()
	b := rmqtest.Shared(t)
	for name, tc := range testtier.Cases(t, 4, map[string]struct {
		// prepare makes what is left, and returns the messages that are to be in the queue at the end.
		prepare func(y *yard, o *Options) []string
		// undone is what the run says; "" where it succeeds.
		undone string
		want   func(y *yard) rmqtopology.Queue
	}{
		"a probe, and the queue is to be kept": {func(y *yard, o *Options) []string {
			l := y.left(y.before())
			probe := y.after()
			probe.Name = l.names.TempQueue.Name
			testkit.Must(y.t, l.admin.CreateQueue(y.t.Context(), y.vhost, probe))
			o.Queue, o.ResumeOnly = rmqtopology.Queue{Name: "orders"}, true
			return y.fill(10)
		}, "", (*yard).before},
		"a probe, and what is wanted was taken back": {func(y *yard, o *Options) []string {
			l := y.left(y.before())
			probe := y.after()
			probe.Name = l.names.TempQueue.Name
			testkit.Must(y.t, l.admin.CreateQueue(y.t.Context(), y.vhost, probe))
			o.Queue = y.before()
			return y.fill(10)
		}, "", (*yard).before},
		"bindings half-way, and the queue is to be kept": {func(y *yard, o *Options) []string {
			l := y.left(y.before())
			ids := l.diverted(10)
			testkit.Must(y.t, errors.Join(l.admin.Bind(y.t.Context(), y.vhost, binding(l.names.Branch, l.names.TempQueue.Name)),
				l.admin.Bind(y.t.Context(), y.vhost, y.bindings[0])))
			o.Queue, o.ResumeOnly = rmqtopology.Queue{Name: "orders"}, true
			return ids
		}, "", (*yard).before},
		"no queue, and a limit that would drop what waits": {func(y *yard, o *Options) []string {
			l := y.left(y.before())
			ids := l.diverted(20)
			l.deleted()
			o.Queue.Arguments[rmqtopology.ArgMaxLength] = int64(10)
			return ids
		}, "holds 20 messages", (*yard).before},
		"no queue, and others dead-letter to it by its name": {func(y *yard, _ *Options) []string {
			l := y.left(y.before())
			ids := l.diverted(20)
			l.deleted()
			y.request(http.MethodPut, "queues/%s/hold", map[string]any{"durable": true, "arguments": map[string]any{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "orders"}})
			y.subscribe("hold")
			return ids
		}, "receives messages through the default exchange", (*yard).before},
		"no queue, and it is to be kept": {func(y *yard, o *Options) []string {
			l := y.left(y.before())
			ids := l.diverted(20)
			l.deleted()
			o.Queue, o.ResumeOnly = rmqtopology.Queue{Name: "orders"}, true
			return ids
		}, "", (*yard).before},
		"messages that nothing leads to, and the queue was made again as wanted": {func(y *yard, _ *Options) []string {
			l := y.left(y.before())
			ids := l.diverted(20)
			testkit.Must(y.t, errors.Join(l.admin.DeleteQueue(y.t.Context(), y.vhost, "orders"),
				l.admin.CreateQueue(y.t.Context(), y.vhost, y.after())))
			return ids
		}, "", (*yard).after},
		"messages that nothing leads to, and the queue was made again otherwise": {func(y *yard, _ *Options) []string {
			l := y.left(y.before())
			return l.diverted(20)
		}, "", (*yard).after},
		"a switch that remembers an older queue, and what is wanted is refused": {func(y *yard, o *Options) []string {
			older := y.before()
			older.Arguments[rmqtopology.ArgMessageTTL] = int64(1)
			y.left(older)
			o.Client = y.refusing()
			return y.fill(10)
		}, "invalid arg", (*yard).before},
	}) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			y := newYard(t, b, rmqtopology.Classic)
			o := y.options()
			ids := tc.prepare(y, &o)
			_, err := Run(t.Context(), o)
			var undone *UndoneError
			switch {
			case tc.undone == "":
				testkit.Must(t, err)
			case !errors.As(err, &undone) || !strings.Contains(err.Error(), tc.undone) || undone.Other:
				t.Errorf("%v", err)
			}
			y.settled(tc.want(y))
			y.exactly(y.deliveries(), ids, 0)
		})
	}
}

func TestRevertingARedirectThatDeletedTheQueue(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t), rmqtopology.Classic)
	ctx, o, successor := t.Context(), y.options(), y.before()
	successor.Name = "renamed"
	names := y.before().Migrating()
	testkit.Must(t, o.Client.CreateQueue(ctx, y.vhost, successor))
	testkit.Must(t, o.Client.CreateExchange(ctx, y.vhost, rmqadmin.LiveExchange{
		Name: names.Switch, Type: fanout, Durable: true, Arguments: names.SwitchArguments(successor.Arguments, successor.Name),
	}))
	testkit.Must(t, o.Client.DeleteQueue(ctx, y.vhost, "orders"))
	_, err := Run(ctx, o)
	testkit.Must(t, err)
	if live, err := o.Client.Queue(ctx, y.vhost, "orders"); err != nil || differs(y.after(), live) {
		t.Errorf("got %+v, %v; want the queue with its new arguments", live, err)
	}
}

// A declaration that is cut off leaves a quorum queue without a leader. So does a node that is starting, and that queue
// has messages. The run therefore stops, and keeps its own messages.
func TestResumingAKilledDeclaration(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t), rmqtopology.Quorum)
	l := y.left(y.before())
	ids := l.diverted(20)
	l.deleted()
	rmqtest.HalfDeclare(t, y.b, y.vhost, "orders", topology.CanonicalJSON(y.after().Arguments))
	var leaderless *rmqadmin.NoLeaderError
	if _, err := Run(t.Context(), y.options()); !errors.As(err, &leaderless) {
		t.Fatalf("Run = %v", err)
	}
	y.request(http.MethodDelete, "queues/%s/orders", nil) // as the error advises
	y.runTo(y.options())
	y.settled(y.after())
	y.exactly(y.deliveries(), ids, 0)
}

// The statistics of an earlier temporary queue can outlive it, and make a probe without a leader look healthy.
func TestNothingIsRoutedToAKilledProbe(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t), rmqtopology.Quorum)
	ids, temp := y.fill(10), y.left(y.before()).names.TempQueue.Name
	rmqtest.HalfDeclare(t, y.b, y.vhost, temp, topology.CanonicalJSON(y.after().Arguments))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	g := newGate(t, y.b, 0, func() {})
	g.answer = func(w http.ResponseWriter, r *http.Request) bool {
		switch {
		case r.Method == http.MethodGet && r.URL.Path == "/api/queues/"+y.vhost+"/"+temp:
			_, _ = fmt.Fprintf(w, `{"name": %q, "vhost": %q, "type": "quorum", "state": "running", "messages": 3, `+
				`"messages_ready": 3, "reductions": 5000}`, temp, y.vhost)
		case r.Method == http.MethodPost && strings.HasSuffix(r.URL.Path, "/q/"+temp):
			t.Errorf("the probe was bound: %s", r.URL.Path)
			cancel()
		default:
			return false
		}
		return true
	}
	o := y.options()
	o.Client = y.client(g.management, g.amqp)
	if _, err := Run(ctx, o); !errors.As(err, new(*rmqadmin.NoLeaderError)) {
		t.Fatalf("Run = %v", err)
	}
	y.runTo(y.options()) // the statistics are gone
	y.settled(y.after())
	y.exactly(y.deliveries(), ids, 0)
}

// refusing is a client of a broker that refuses the queue when it is made for the first time.
func (y *yard) refusing() *rmqadmin.Client {
	y.t.Helper()
	g := newGate(y.t, y.b, 0, func() {})
	refused := false
	g.answer = func(w http.ResponseWriter, r *http.Request) bool {
		if refused || !refuse(http.MethodPut, "/orders")(w, r) {
			return false
		}
		refused = true
		return true
	}
	return y.client(g.management, g.amqp)
}

// TestDeletedWithoutAnAnswer: the queue is deleted and nobody learns of it. The way back makes the new one, and says so.
func TestDeletedWithoutAnAnswer(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t), rmqtopology.Classic)
	ids := y.fill(10)
	g := newGate(t, y.b, 0, func() {})
	g.answer = func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodDelete || !strings.HasSuffix(r.URL.Path, "/orders") || !strings.HasPrefix(r.URL.Path, "/api/queues/") {
			return false
		}
		y.request(http.MethodDelete, "queues/%s/orders", nil)
		w.WriteHeader(http.StatusServiceUnavailable)
		return true
	}
	o := y.options()
	o.Client = y.client(g.management, g.amqp)
	y.runTo(o)
	y.settled(y.after())
	y.exactly(y.deliveries(), ids, 0)
}

// TestUnauthorizedIsNoRefusal: a token that expires says nothing about the arguments, and the next run goes on.
func TestUnauthorizedIsNoRefusal(t *testing.T) {
	t.Parallel()
	for _, path := range []string{"/orders-migrating", "/orders"} {
		t.Run(path, func(t *testing.T) {
			t.Parallel()
			y := newYard(t, rmqtest.Shared(t), rmqtopology.Classic)
			ids := y.fill(10)
			g := newGate(t, y.b, 0, func() {})
			g.answer = func(w http.ResponseWriter, r *http.Request) bool {
				expired := r.Method == http.MethodPut && strings.HasPrefix(r.URL.Path, "/api/queues/") && strings.HasSuffix(r.URL.Path, path)
				if expired {
					w.WriteHeader(http.StatusUnauthorized)
				}
				return expired
			}
			o := y.options()
			o.Client = y.client(g.management, g.amqp)
			_, err := Run(t.Context(), o)
			var undone *UndoneError
			if !errors.Is(err, rmqadmin.ErrUnauthorized) || errors.As(err, &undone) || strings.Contains(err.Error(), "refuses the new arguments") {
				t.Errorf("%v", err)
			}
			y.runTo(y.options())
			y.settled(y.after())
			y.exactly(y.deliveries(), ids, 0)
		})
	}
}
