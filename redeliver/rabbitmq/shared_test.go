package rabbitmq_test

import (
	"context"
	"strings"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

// dieElsewhere has messages of another topic in this one's dead-letter queue: one that the broker moved there, and one that
// a consumer published.
func (w *world) dieElsewhere(rejected, published string) {
	w.t.Helper()
	ch := rmqtest.Channel(w.t, w.broker, w.vhost)
	_, err := ch.QueueDeclare("mail", true, false, false, false, amqp091.Table{
		rmqtopology.ArgQueueType: "quorum", rmqtopology.ArgDeadLetterExchange: "", rmqtopology.ArgDeadLetterKey: w.doc.DeadLetter.Name,
	})
	if err != nil {
		w.t.Fatal(err)
	}
	rmqtest.Publish(w.t, w.broker, w.vhost, "", "mail", amqp091.Publishing{MessageId: rejected})
	w.waitDepth("mail", 1)
	if d, ok, err := ch.Get("mail", false); err != nil || !ok || d.Reject(false) != nil {
		w.t.Fatal(ok, err)
	}
	rmqtest.Publish(w.t, w.broker, w.vhost, "", w.doc.DeadLetter.Name, amqp091.Publishing{
		MessageId: published, Headers: amqp091.Table{"x-redeliver-error": "boom", topology.HeaderFailedIn: "mail"},
	})
}

// TestReplayShared: topics can share a dead-letter queue, and no message goes to the queue of another topic.
func TestReplayShared(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*rmqtopology.Spec){
		"moved by the broker": standard,
		"published": func(s *rmqtopology.Spec) {
			s.Retry.Strategy, s.HoldDelays, s.Retry.Delays = topology.Republish, s.Retry.Delays, nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, change)
			w.dieElsewhere("m1", "m2")
			w.waitDepth(w.doc.DeadLetter.Name, 2)
			l := w.consume(redeliver.Config{}, func(context.Context, *redeliver.Message) redeliver.Outcome { return redeliver.Reject(errBoom) })
			w.publish(ids(10)...)
			l.await(redeliver.EventDeadLettered, 10)
			l.mustStop()
			w.waitDepth(w.doc.DeadLetter.Name, 12)
			cfg := w.operator()
			for _, step := range []struct {
				o    redeliver.ReplayOptions
				want redeliver.ReplayReport
			}{
				{redeliver.ReplayOptions{Limit: 3}, redeliver.ReplayReport{Found: 12, Replayed: 3, Skipped: 2, Left: 9}},
				{redeliver.ReplayOptions{}, redeliver.ReplayReport{Found: 9, Replayed: 7, Skipped: 2, Left: 2}},
				{redeliver.ReplayOptions{OtherTopics: true, DryRun: true}, redeliver.ReplayReport{Found: 2, Replayed: 2, Left: 2, DryRun: true}},
			} {
				r, err := rabbitmq.Replay(t.Context(), cfg, step.o)
				step.want.From, step.want.RoutingKey = w.doc.DeadLetter.Name, "orders"
				if err != nil || r.String() != step.want.String() {
					t.Errorf("%+v: %s, want %s, %v", step.o, r, step.want, err)
				}
			}
			w.drained("orders", ids(10)...)
		})
	}
}

// TestHandleDeadShared: a dead letter of another topic is not handled, and stays.
func TestHandleDeadShared(t *testing.T) {
	t.Parallel()
	w := newWorld(t, standard)
	w.dieElsewhere("m1", "m2")
	w.waitDepth(w.doc.DeadLetter.Name, 2)
	rmqtest.Publish(t, w.broker, w.vhost, "", w.doc.DeadLetter.Name, amqp091.Publishing{MessageId: "o1"})
	var got corpses
	handle := func(_ context.Context, m *redeliver.DeadMessage) error {
		got.note(m)
		return nil
	}
	l := w.handleDead(redeliver.Config{}, handle)
	l.await(redeliver.EventAcked, 1)
	l.await(redeliver.EventRetried, 2)
	l.mustStop()
	if ids := strings.Join(got.ids(), " "); ids != "o1" {
		t.Errorf("handled: %s", ids)
	}
	w.waitDepth(w.doc.DeadLetter.Name, 2)
	l = w.handleDead(redeliver.Config{OtherTopics: true}, handle)
	l.await(redeliver.EventAcked, 2)
	l.mustStop()
	if ids := strings.Join(got.ids(), " "); ids != "m1 m2 o1" {
		t.Errorf("handled: %s", ids)
	}
}
