package sqs_test

import (
	"context"
	"slices"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func TestOnMoto(t *testing.T) {
	t.Parallel()
	onServer(t, sqstest.Moto(t))
}

func TestOnElasticMQ(t *testing.T) {
	t.Parallel()
	onServer(t, sqstest.ElasticMQ(t))
}

func onServer(t *testing.T, s *sqstest.Service) {
	t.Helper()
	t.Run("outcomes", func(t *testing.T) { outcomesOn(t, s) })
	t.Run("deploy and replay", func(t *testing.T) { deployOn(t, s) })
}

// deployOn: a message without retries reaches the next consumer's handler, and can be replayed after its redrive.
func deployOn(t *testing.T, s *sqstest.Service) {
	t.Helper()
	t.Parallel()
	w := newWorld(t, place{s.Client(t), s.Account(), s.Endpoint(), s.Region(), sqstest.UniqueName(t)}, noRetries)
	old := w.consume(redeliver.Config{}, acks)
	w.publish("before")
	old.until(func() bool { return w.depth(w.doc.WorkQueue) == 0 }, "the first message")
	old.mustStop()
	w.publish("between")
	next := w.consume(redeliver.Config{}, func(context.Context, *redeliver.Message) redeliver.Outcome {
		return redeliver.Reject(errBoom)
	})
	next.until(func() bool { return w.depth(w.doc.DeadLetter.ManifestQueue) == 1 }, "a dead letter")
	if next.mustStop(); next.Stats().Handled != 1 {
		t.Errorf("%+v", next.Stats())
	}
	report, err := w.replay(t.Context(), redeliver.ReplayOptions{})
	if err != nil || report.Replayed != 1 || w.depth(w.doc.WorkQueue) != 1 {
		t.Errorf("%+v, %v", report, err)
	}
}

// outcomesOn: messages are handled, retried, dead-lettered and replayed.
func outcomesOn(t *testing.T, s *sqstest.Service) {
	t.Helper()
	t.Parallel()
	w := newWorld(t, place{s.Client(t), s.Account(), s.Endpoint(), s.Region(), sqstest.UniqueName(t)}, sending)
	all := ids(30)
	l := w.consume(redeliver.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		switch i := slices.Index(all, string(m.Body)); {
		case i%3 == 0:
			return redeliver.Reject(errBoom)
		case i%3 == 1 && m.RetryCount == 0:
			return redeliver.Retry(errBoom)
		}
		return redeliver.Ack()
	})
	w.publish(all...)
	l.until(func() bool {
		return len(l.of(redeliver.EventAcked)) == 20 && len(l.of(redeliver.EventDeadLettered)) == 10
	}, "30 messages")
	l.mustStop()
	report, err := w.replay(t.Context(), redeliver.ReplayOptions{})
	if err != nil || report.Replayed != 10 || report.Left != 0 {
		t.Errorf("%+v, %v", report, err)
	}
	if got := w.drained(w.doc.WorkQueue); len(got) != 10 {
		t.Errorf("%d messages are back", len(got))
	}
}
