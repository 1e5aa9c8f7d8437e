package sqs_test

import (
	"context"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// TestRefusedAttemptID loses the reply to a receive, and lets another instance handle its message. SQS then refuses the
// repeated attempt id, and the consumer must go on with a new id.
func TestRefusedAttemptID(t *testing.T) {
	inFake(t, func(w *world) {
		var isCut atomic.Bool
		w.between = func(r *http.Request, next send) (*http.Response, error) {
			if isCut.Load() && asks(r, "ReceiveMessage") {
				return nil, fake.ErrLost
			}
			return next(r)
		}
		book := newNotebook()
		l := w.consume(redeliver.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			book.note(m)
			return redeliver.Ack()
		})
		pass(2 * time.Second)

		isCut.Store(true)
		w.fake.DropResponses("ReceiveMessage", 1)
		w.publish("a/lost")
		pass(40 * time.Second)

		other := *w
		other.client = w.fake.Client()
		if got := bodies(other.drained(w.doc.WorkQueue)); !slices.Equal(got, []string{"a/lost"}) {
			t.Fatalf("the other instance got %q", got)
		}

		isCut.Store(false)
		w.publish("a/next")
		pass(time.Minute)
		if got := book.all(); !slices.Equal(got, []string{"a/next"}) {
			t.Errorf("handled %q, want the next message", got)
		}
		l.mustStop()
	}, fifo)
}

// TestRefusedReceives checks that a consumer still backs off if SQS refuses new attempt ids too.
func TestRefusedReceives(t *testing.T) {
	inFake(t, func(w *world) {
		l := w.consume(redeliver.Config{}, acks)
		refusal := &fake.Error{Shape: "InvalidParameterValueException", Query: "InvalidParameterValue"}
		w.fake.Fail("ReceiveMessage", 1000, refusal)
		pass(time.Minute)

		if n := w.fake.Requests()["ReceiveMessage"]; n > 100 {
			t.Errorf("%d receives in a minute", n)
		}
		if health := l.Health(); health.Status == redeliver.HealthOK {
			t.Errorf("health: %+v", health)
		}
		l.mustStop()
	}, fifo)
}
