package rabbitmq_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	loopExchange = "amq.topic"
	loopHold     = "orders.wait.1"
	loopRetries  = 3
)

// newLoop provisions a work queue that dead-letters to a hold queue, which dead-letters back. Without a key, rejected
// messages keep their own.
func newLoop(t *testing.T, key string, changes ...func(route topology.Arguments)) *world {
	t.Helper()
	const delay = 20 * time.Millisecond
	route := topology.Arguments{rmqtopology.ArgDeadLetterExchange: loopExchange}
	if key != "" {
		route[rmqtopology.ArgDeadLetterKey] = key
	}
	for _, change := range changes {
		change(route)
	}
	w := newWorld(t, func(s *rmqtopology.Spec) {
		if s.Convention, s.AllowMessageLoss = topology.Custom, true; len(changes) > 0 {
			s.QueueType = rmqtopology.Quorum
		}
		s.Retry = topology.RetryPolicy{Strategy: topology.DeadLetterLoop, MaxRetries: loopRetries}
		s.Extra = map[topology.Role]topology.Arguments{topology.RoleWork: route}
		s.Bindings = []rmqtopology.Binding{{Source: "amq.fanout"}}
		*s = s.WithExampleHolds([]time.Duration{delay})
	})
	w.declareLoop(delay, "amq.fanout", "")
	w.bind(loopHold, "#", loopExchange)
	return w
}

// declareLoop gives the hold queue its way back. An empty key keeps each message's own.
func (w *world) declareLoop(delay time.Duration, exchange, key string) {
	w.t.Helper()
	arguments := amqp091.Table{rmqtopology.ArgMessageTTL: delay.Milliseconds(), rmqtopology.ArgDeadLetterExchange: exchange}
	if key != "" {
		arguments[rmqtopology.ArgDeadLetterKey] = key
	}
	w.deleteQueue(loopHold)
	if _, err := rmqtest.Channel(w.t, w.broker, w.vhost).QueueDeclare(loopHold, true, false, false, false, arguments); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) bind(queue, key, exchange string) {
	w.t.Helper()
	if err := rmqtest.Channel(w.t, w.broker, w.vhost).QueueBind(queue, key, exchange, false, nil); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) unbind(queue, key, exchange string) {
	w.t.Helper()
	if err := rmqtest.Channel(w.t, w.broker, w.vhost).QueueUnbind(queue, key, exchange, nil); err != nil {
		w.t.Fatal(err)
	}
}

func failsOnce(_ context.Context, m *redeliver.Message) redeliver.Outcome {
	if m.RetryCount == 0 {
		return redeliver.Retry(errBoom)
	}
	return redeliver.Ack()
}

func TestLoopLosesItsBinding(t *testing.T) {
	t.Parallel()
	for name, key := range map[string]string{"fixed key": "retry", "own key": ""} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newLoop(t, key)
			l := w.consume(redeliver.Config{}, failsOnce)
			w.publish("before")
			l.await(redeliver.EventAcked, 1)

			w.unbind(loopHold, "#", loopExchange)
			w.publish(ids(5)...)
			l.await(redeliver.EventAcked, 6)
			h := l.Health()
			if h.Status != redeliver.HealthDegraded || !strings.Contains(fmt.Sprint(h.Reasons), loopHold) {
				t.Errorf("without the binding: %+v", h)
			}

			w.bind(loopHold, "#", loopExchange)
			w.publish("after")
			l.await(redeliver.EventAcked, 7)
			testkit.WaitFor(t, func() (bool, string) {
				return l.Health().Status == redeliver.HealthOK, fmt.Sprint(l.Health())
			})
		})
	}
}

// A message keeps its count and its routing key while consumers that copy it and consumers that reject it take turns.
func TestLoopCountsCopiesAndRejects(t *testing.T) {
	t.Parallel()
	w := newLoop(t, "retry", func(route topology.Arguments) { // only then is a reject safe
		route[rmqtopology.ArgDeadLetterStrategy], route[rmqtopology.ArgOverflow] = "at-least-once", "reject-publish"
	})
	readOnly := w.withNewUser()
	readOnly.permit("^$", "^orders$")
	w.publish("a")
	for want, turn := range []*world{readOnly, w, readOnly, w} {
		seen, paused := make(chan redeliver.Message, 1), make(chan struct{})
		l := turn.consume(redeliver.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			seen <- *m
			<-paused
			return redeliver.Retry(errBoom)
		})
		if m := <-seen; m.RetryCount != want || m.OriginalRoutingKey != "orders" || m.OriginalExchange != "" {
			t.Errorf("attempt %d got %+v", want, m)
		}
		l.Pause()
		close(paused)
		if want == loopRetries {
			l.await(redeliver.EventDiscarded, 1)
			return
		}
		l.await(redeliver.EventRetried, 1)
		l.mustStop()
	}
}

// The retries wait in the consumer, so they need no binding.
func TestLoopWithoutWritePermission(t *testing.T) {
	t.Parallel()
	w := newLoop(t, "retry")
	w.permit("^$", "^orders$")
	l := w.consume(redeliver.Config{}, func(context.Context, *redeliver.Message) redeliver.Outcome {
		return redeliver.Retry(errBoom)
	})
	w.unbind(loopHold, "#", loopExchange)
	w.publish(ids(5)...)
	l.await(redeliver.EventDiscarded, 5)
	h, s := l.Health(), l.Stats()
	if h.Status != redeliver.HealthOK || s.Retried != 5*loopRetries || s.SetAsideFailed != 0 {
		t.Errorf("%+v, %+v", h, s)
	}
	if n := strings.Count(l.log.String(), "grant write permission"); n != 1 {
		t.Errorf("%d warnings, want 1", n)
	}
}

// Retries that keep their own routing keys share the channels of their hold queue.
func TestLoopWithManyKeys(t *testing.T) {
	t.Parallel()
	w := newLoop(t, "")
	w.via = w.url() + "?channel_max=12"
	l := w.consume(redeliver.Config{}, func(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
		if m.RoutingKey != m.ID {
			t.Errorf("message %q has the routing key %q", m.ID, m.RoutingKey)
		}
		return failsOnce(ctx, m)
	})
	for _, id := range ids(20) {
		rmqtest.Publish(t, w.broker, w.vhost, "amq.fanout", id, amqp091.Publishing{MessageId: id})
	}
	l.await(redeliver.EventAcked, 20)
	l.mustStop()
	if s := l.Stats(); s.Republished != 20 || s.SetAsideFailed != 0 {
		t.Errorf("%+v", s)
	}
}

// A classic queue would drop a rejected message that has no route, so the consumer keeps it.
func TestDeadLetterWithoutARouteIsKept(t *testing.T) {
	t.Parallel()
	w := newWorld(t, func(s *rmqtopology.Spec) {
		s.Convention, s.QueueType = topology.RabbitKit, rmqtopology.Classic
		s.Retry.Strategy, s.Retry.MaxRetries, s.HoldDelays = topology.Republish, 1, s.Retry.Delays
	})
	l := w.consume(redeliver.Config{}, func(context.Context, *redeliver.Message) redeliver.Outcome {
		return redeliver.Reject(errBoom)
	})
	w.deleteQueue(w.doc.DeadLetter.Name)
	w.publish(ids(5)...)
	l.await(redeliver.EventSetAsideFailed, 5)
	if h := l.Health(); h.Status != redeliver.HealthDegraded {
		t.Errorf("%+v", h)
	}
	w.declare()
	w.drained(w.doc.DeadLetter.Name, ids(5)...)
}
