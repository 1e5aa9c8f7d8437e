package rabbitmq_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// orderKey is the only key for which an imported queue's dead-letter exchange has a binding.
	orderKey = "order.created"
	// movedBack is how many dead letters an operator moves back.
	movedBack = 50
)

// newImported provisions a queue that dead-letters by each message's own key. Its dead-letter queue has messages that
// were published with orderKey.
func newImported(t *testing.T, exchange string, changes ...func(*rmqtopology.Spec)) *world {
	t.Helper()
	w := newWorld(t, func(s *rmqtopology.Spec) {
		s.Convention = topology.Custom
		s.DeadLetterQueue = "failed"
		s.Bindings = []rmqtopology.Binding{{Source: "amq.fanout"}}
		s.Extra = map[topology.Role]topology.Arguments{topology.RoleWork: {rmqtopology.ArgDeadLetterExchange: exchange}}
		for _, change := range changes {
			change(s)
		}
	})
	w.bind("failed", orderKey, exchange)

	var messages []amqp091.Publishing
	for _, id := range ids(movedBack) {
		messages = append(messages, amqp091.Publishing{MessageId: id})
	}
	l := w.consume(redeliver.Config{}, rejects)
	rmqtest.Publish(t, w.broker, w.vhost, "amq.fanout", orderKey, messages...)
	l.await(redeliver.EventDeadLettered, movedBack)
	l.mustStop()
	return w
}

// moveBack does what "Move messages" does: it publishes the dead letters by the work queue's name, with their headers.
func (w *world) moveBack() {
	w.t.Helper()
	var messages []amqp091.Publishing
	for _, d := range w.drained("failed", ids(movedBack)...) {
		messages = append(messages, amqp091.Publishing{MessageId: d.MessageId, Headers: d.Headers})
	}
	w.send(messages...)
}

func TestMovedBackMessageReachesTheDeadLetterQueue(t *testing.T) {
	t.Parallel()
	parks := func(context.Context, *redeliver.Message) redeliver.Outcome { return redeliver.Park(errBoom) }
	quorum := func(s *rmqtopology.Spec) { s.QueueType = rmqtopology.Quorum }
	withHold := func(strategy topology.Strategy) func(*rmqtopology.Spec) {
		return func(s *rmqtopology.Spec) {
			s.QueueType = rmqtopology.Quorum
			s.Retry = topology.RetryPolicy{Strategy: strategy, MaxRetries: 1}
			*s = s.WithExampleHolds([]time.Duration{time.Minute})
		}
	}

	for name, c := range map[string]struct {
		exchange string
		change   func(*rmqtopology.Spec)
		handler  redeliver.HandlerFunc
	}{
		"classic":        {"amq.direct", func(*rmqtopology.Spec) {}, rejects},
		"quorum":         {"amq.direct", quorum, rejects},
		"topic exchange": {"amq.topic", quorum, rejects},
		"unreadable":     {"amq.direct", quorum, parks},
		"hybrid":         {"amq.direct", withHold(topology.Hybrid), rejects},
		"republish":      {"amq.direct", withHold(topology.Republish), rejects},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newImported(t, c.exchange, c.change)
			w.permit(".*", "^orders$")
			l := w.consume(redeliver.Config{}, c.handler)

			for round := 1; round <= 2; round++ {
				w.moveBack()
				testkit.WaitFor(t, func() (bool, string) {
					s := l.Stats()
					return int(s.DeadLettered+s.SetAsideFailed) >= round*movedBack, fmt.Sprint(s)
				})
				if s := l.Stats(); s.SetAsideFailed > 0 {
					t.Fatalf("%d dead letters, and %d failed copies", s.DeadLettered, s.SetAsideFailed)
				}
			}
			l.mustStop()

			// A replay needs the queue, and one through an exchange needs the first key.
			for _, d := range w.drained("failed", ids(movedBack)...) {
				origin := rmqtopology.OriginOf(amqp.PlainHeaders(d.Headers), d.Body, w.doc.Headers)
				if origin.Queue != "orders" || origin.Exchange != "amq.fanout" || origin.RoutingKey != orderKey {
					t.Fatalf("the origin of %s is %+v", d.MessageId, origin)
				}
			}

			wantWarnings := 1
			if w.doc.Final == topology.FinalPublish {
				wantWarnings = 0 // its dead letters never take the queue's route
			}
			if n := strings.Count(l.log.String(), "has no binding"); n != wantWarnings {
				t.Errorf("the log names the missing binding %d times, want %d", n, wantWarnings)
			}
		})
	}
}

// The role confirming_consumer may not publish by the dead-letter queue's name.
func TestMovedBackMessageWaitsForItsBinding(t *testing.T) {
	t.Parallel()
	w := newImported(t, "amq.direct")
	l := w.consume(redeliver.Config{}, rejects)
	w.moveBack()
	l.await(redeliver.EventSetAsideFailed, 3*movedBack)

	const binding = `exchange "amq.direct" has no binding for the routing key "orders"`
	if h := l.Health(); h.Status != redeliver.HealthDegraded || !strings.Contains(fmt.Sprint(h.Errors), binding) {
		t.Errorf("health: %+v", h)
	}

	w.bind("failed", "orders", "amq.direct")
	l.await(redeliver.EventDeadLettered, movedBack)
	l.mustStop()
	w.drained("failed", ids(movedBack)...)

	log := l.log.String()
	if n := strings.Count(log, "level=ERROR"); n != 1 || strings.Count(log, "has no binding") != 1 {
		t.Errorf("the log has %d errors, want one that names the binding", n)
	}
}

// By its name, the hold queue would take the retry, but might not route it back.
func TestMovedBackRetryOfALoopWaitsInTheConsumer(t *testing.T) {
	t.Parallel()
	w := newLoop(t, "")
	w.unbind(loopHold, "#", loopExchange)
	w.bind(loopHold, orderKey, loopExchange)
	w.permit(".*", "^orders")
	l := w.consume(redeliver.Config{}, failsOnce)
	w.publish(ids(movedBack)...)
	l.await(redeliver.EventAcked, movedBack)
	l.mustStop()

	if s := l.Stats(); s.Republished > 0 {
		t.Errorf("%d retries were republished", s.Republished)
	}
	if n := strings.Count(l.log.String(), "has no binding"); n != 1 {
		t.Errorf("the log names the missing binding %d times", n)
	}
}
