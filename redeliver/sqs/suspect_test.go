package sqs_test

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/sqs"
)

// roundTrip is how long a request to SQS takes in these tests.
const roundTrip = 20 * time.Millisecond

// loseDeliveries receives all messages a number of times, as crashing processes would.
func (w *world) loseDeliveries(times int) {
	w.t.Helper()
	for range times {
		_, err := w.client.ReceiveMessage(w.t.Context(), &awssqs.ReceiveMessageInput{
			QueueUrl: &w.doc.WorkQueue.URL, MaxNumberOfMessages: 10,
		})
		if err != nil {
			w.t.Fatal(err)
		}
		pass(time.Minute)
	}
}

// TestSettledBeforeSuspect checks that no finished message is still in the queue when a suspect's handler starts.
func TestSettledBeforeSuspect(t *testing.T) {
	for name, test := range map[string]struct {
		change  func(*sqstopology.Spec)
		losses  int
		outcome redeliver.Outcome
	}{
		"redrive":      {func(*sqstopology.Spec) {}, worldRetries - 1, redeliver.Ack()},
		"send":         {sending, worldRetries + 3, redeliver.Ack()},
		"dead letters": {sending, worldRetries + 3, redeliver.Reject(errBoom)},
		"fifo":         {func(s *sqstopology.Spec) { fifo(s); sending(s) }, worldRetries + 3, redeliver.Ack()},
	} {
		t.Run(name, func(t *testing.T) {
			inFake(t, func(w *world) {
				const n = 6
				w.publish(grouped(n, 1)...)
				w.loseDeliveries(test.losses)
				w.between = func(r *http.Request, next send) (*http.Response, error) {
					if !asks(r, "ReceiveMessage") {
						time.Sleep(10 * roundTrip)
					}
					return next(r)
				}

				var calls atomic.Int64
				l := w.consume(redeliver.Config{}, func(context.Context, *redeliver.Message) redeliver.Outcome {
					finished := int(calls.Add(1)) - 1
					if left := len(w.fake.Messages(w.doc.WorkQueue.Name)); left != n-finished {
						t.Errorf("%d of %d messages are finished, and the queue has %d", finished, n, left)
					}
					return test.outcome
				})
				pass(time.Minute)

				if calls.Load() != n {
					t.Errorf("%d calls, want %d", calls.Load(), n)
				}
				l.mustStop()
			}, test.change)
		})
	}
}

// TestSuspectsRunWhileDeletesFail checks that the wait for finished messages is bounded.
func TestSuspectsRunWhileDeletesFail(t *testing.T) {
	inFake(t, func(w *world) {
		w.publish(ids(3)...)
		w.loseDeliveries(worldRetries + 3)
		l := w.consume(redeliver.Config{}, acks)
		w.fake.Fail("DeleteMessageBatch", -1, fake.Internal())
		pass(25 * time.Second)

		if s := l.Stats(); s.Handled != 3 {
			t.Errorf("%+v", s)
		}
		w.fake.ClearFailures()
		l.mustStop()
	}, sending)
}

// TestRedeliveriesShareDeletes checks that ordinary redeliveries are still deleted in full batches.
func TestRedeliveriesShareDeletes(t *testing.T) {
	inFake(t, func(w *world) {
		w.publish(ids(10)...)
		w.loseDeliveries(2)
		l := w.consume(redeliver.Config{}, acks)
		before := w.fake.Requests()["DeleteMessageBatch"]
		pass(time.Minute)

		// The first messages may be deleted before the count above is read.
		if n := w.fake.Requests()["DeleteMessageBatch"] - before; n > 2 || l.Stats().Acked != 10 {
			t.Errorf("%d requests, %+v", n, l.Stats())
		}
		l.mustStop()
	}, sending)
}

// runUntilCrash runs a consumer until its handler gets one of the crashing messages, or for a minute. From the crash
// on, none of its requests reaches SQS.
func (w *world) runUntilCrash(crashing []string, onAck func(body string)) {
	var hasCrashed atomic.Bool
	client := w.fake.Client(func(o *awssqs.Options) {
		o.HTTPClient = interceptor(func(r *http.Request, _ send) (*http.Response, error) {
			time.Sleep(roundTrip)
			if hasCrashed.Load() {
				return nil, fake.ErrLost
			}
			return w.fake.Do(r)
		})
	})
	handler := redeliver.HandlerFunc(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		time.Sleep(time.Millisecond)
		if slices.Contains(crashing, string(m.Body)) {
			hasCrashed.Store(true)
		}
		if !hasCrashed.Load() {
			onAck(string(m.Body))
		}
		return redeliver.Ack()
	})
	l := w.run(redeliver.Config{}, func(cfg redeliver.Config) (*sqs.Consumer, error) {
		return sqs.Open(w.t.Context(), sqs.Config{Client: client, Manifest: w.manifest, Handler: handler, Consumer: cfg})
	})

	for begun := time.Now(); !hasCrashed.Load() && time.Since(begun) < time.Minute; {
		pass(time.Second)
	}
	l.stop()
	if err := <-l.done; err != nil && !hasCrashed.Load() {
		w.t.Error(err)
	}
	pass(time.Minute)
}

// TestSeveralMessagesCrash: five of 40 messages crash the process, and only those become dead letters.
func TestSeveralMessagesCrash(t *testing.T) {
	inFake(t, func(w *world) {
		all := ids(40)
		crashing := []string{all[3], all[11], all[19], all[27], all[35]}
		w.publish(all...)

		var acked sync.Map
		for restarts := 0; len(w.fake.Messages("orders")) > 0; restarts++ {
			if restarts > 1000 {
				t.Fatal("the queue does not drain")
			}
			w.runUntilCrash(crashing, func(body string) { acked.Store(body, true) })
		}

		for _, m := range w.fake.Messages("orders-dlq") {
			if _, wasAcked := acked.Load(m.Body); !slices.Contains(crashing, m.Body) {
				t.Errorf("the healthy message %s is a dead letter (acked: %t)", m.Body, wasAcked)
			}
		}
	}, sending)
}
