package sqs_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/sqs"
)

func noRetries(s *sqstopology.Spec) { s.Retry.MaxRetries = 0 }

// TestDeployIsInvisible: a message that is sent during or after a shutdown is handled at once, as a first attempt.
func TestDeployIsInvisible(t *testing.T) {
	t.Parallel()
	for name, changes := range map[string][]func(*sqstopology.Spec){
		"default": nil, "no retries": {noRetries}, "FIFO": {fifo}, "FIFO without retries": {fifo, noRetries},
	} {
		for _, drain := range []time.Duration{0, 3 * time.Second, time.Hour} {
			t.Run(fmt.Sprint(name, "/", drain), func(t *testing.T) {
				inFake(t, func(w *world) {
					random := rand.New(rand.NewPCG(1, 2))
					while := func() time.Duration { return time.Duration(1+random.IntN(7000)) * time.Millisecond }
					var first atomic.Int64
					handler := func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
						if time.Sleep(50 * time.Millisecond); m.RetryCount == 0 {
							first.Add(1)
						}
						return redeliver.Ack()
					}
					cfg := redeliver.Config{DrainTimeout: drain}
					for _, id := range ids(20) {
						old := w.consume(cfg, handler)
						pass(while())
						old.stop()
						pass(while())
						w.publish("a/1"+id, "a/2"+id, "b/"+id)
						next := w.consume(cfg, handler)
						pass(time.Second)
						if n := first.Swap(0); n != 3 {
							w.t.Fatalf("deploy %s: %d of 3 first attempts within a second", id, n)
						}
						old.mustStop()
						next.mustStop()
					}
				}, changes...)
			})
		}
	}
}

func TestIdleShutdownIsShort(t *testing.T) {
	inFake(t, func(w *world) {
		l := w.consume(redeliver.Config{}, acks)
		pass(time.Minute)
		begun := time.Now()
		if l.mustStop(); time.Since(begun) > 5*time.Second {
			t.Errorf("it took %s", time.Since(begun))
		}
	})
}

// wantReleased checks that the one message of the work queue is visible, after so many receives.
func (w *world) wantReleased(receives int) {
	w.t.Helper()
	if m := w.fake.Messages("orders"); len(m) != 1 || m[0].Receives != receives || m[0].Visible.After(time.Now()) {
		w.t.Errorf("%+v", m)
	}
}

func TestShutdownStartsNoSlowJob(t *testing.T) {
	inFake(t, func(w *world) {
		w.publish("first")
		l := w.consume(redeliver.Config{}, func(context.Context, *redeliver.Message) redeliver.Outcome {
			time.Sleep(time.Minute)
			return redeliver.Ack()
		})
		pass(2*time.Minute + time.Second)
		l.stop()
		pass(time.Second)
		w.publish("late")
		l.mustStop()
		w.wantReleased(1)
	})
}

func TestShutdownGivesUpHungPoll(t *testing.T) {
	inFake(t, func(w *world) {
		var polls atomic.Int64
		w.between = func(r *http.Request, next send) (*http.Response, error) {
			if asks(r, "ReceiveMessage") && polls.Add(1) > 1 {
				<-r.Context().Done()
				return nil, r.Context().Err()
			}
			return next(r)
		}
		w.publish("x")
		c, err := open(w, redeliver.Config{DrainTimeout: 4 * time.Second})
		if err != nil {
			w.t.Fatal(err)
		}
		pass(time.Second)
		if err := c.Close(); err != nil {
			t.Error(err)
		}
		w.wantReleased(1)
	})
}

func TestShutdownDuringFirstPoll(t *testing.T) {
	inFake(t, func(w *world) {
		ctx, cancel := context.WithTimeout(w.t.Context(), 100*time.Millisecond)
		defer cancel()
		time.AfterFunc(500*time.Millisecond, func() { w.publish("x") })
		c, err := sqs.Open(ctx, w.config(redeliver.HandlerFunc(acks), redeliver.Config{}))
		if err != nil {
			w.t.Fatal(err)
		}
		if err := c.Run(ctx); err != nil || c.Stats().Acked != 1 {
			t.Errorf("%+v, %v", c.Stats(), err)
		}
	}, noRetries)
}

func TestPauseEndsPolls(t *testing.T) {
	inFake(t, func(w *world) {
		l := w.consume(redeliver.Config{}, acks)
		l.Pause()
		pass(6 * time.Second)
		w.publish("x")
		pass(time.Minute)
		w.wantReleased(0)
		l.Resume()
		if pass(time.Second); l.Stats().Acked != 1 {
			t.Errorf("%+v", l.Stats())
		}
	})
}

func TestReconnectAbandonsNoPoll(t *testing.T) {
	inFake(t, func(w *world) {
		l := w.consume(redeliver.Config{}, acks)
		w.fake.Fail("DeleteMessageBatch", 1, fake.AccessDenied("sqs:DeleteMessage", w.doc.WorkQueue.ARN))
		w.publish("ends the session")
		pass(4 * time.Second)
		w.publish("x")
		pass(time.Second)
		if s := l.Stats(); s.SessionsLost != 1 || s.Acked != 2 {
			t.Errorf("%+v", s)
		}
	})
}
