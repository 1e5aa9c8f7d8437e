package sqs_test

import (
	"context"
	"slices"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/sqstest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// TestOnMoto: messages are handled, retried, dead-lettered and replayed on an emulator that has no code in common with the others.
func TestOnMoto(t *testing.T) {
	t.Parallel()
	s := sqstest.Moto(t)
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
