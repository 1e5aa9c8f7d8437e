package sqs_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// TestShortDeferrals defers each message more often than it may be retried, and for longer than its visibility timeout.
func TestShortDeferrals(t *testing.T) {
	for name, change := range map[string]func(*sqstopology.Spec){
		"redrive": func(*sqstopology.Spec) {}, "send": sending, "fifo": fifo, "no retries": noRetries,
	} {
		t.Run(name, func(t *testing.T) {
			inFake(t, func(w *world) {
				const deferrals = worldRetries + 2
				all := grouped(5, 2)
				w.publish(all...)
				book := newNotebook()
				l := w.consume(redeliver.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
					switch call := book.note(m); {
					case call == 1:
						return redeliver.DeferFor(time.Minute)
					case call <= deferrals:
						return redeliver.Defer()
					default:
						return redeliver.Ack()
					}
				})
				pass(5 * time.Minute)

				for _, body := range all {
					if got := book.of(body); !slices.Equal(got, make([]int, deferrals+1)) {
						t.Errorf("%s was handled with the retry counts %v", body, got)
					}
				}
				if n := w.fake.Entries()["ReceiveMessage"]; n != len(all) {
					t.Errorf("%d receives of %d messages", n, len(all))
				}
				if left := w.depth(w.doc.WorkQueue) + w.depth(w.doc.DeadLetter.ManifestQueue); left > 0 {
					t.Errorf("%d messages are left", left)
				}
				l.mustStop()
			}, change)
		})
	}
}

// TestBusyApplication plays the sidecar's outcome for a 429. Beyond the consumer's capacity it stays a failure.
func TestBusyApplication(t *testing.T) {
	inFake(t, func(w *world) {
		w.publish(ids(20)...)
		cfg := redeliver.Config{MaxHeld: 5, Workers: 10}
		l := w.consume(cfg, func(context.Context, *redeliver.Message) redeliver.Outcome {
			return redeliver.RetryAfter(time.Minute, consumer.ErrBusy)
		})
		pass(10 * time.Second)

		if s := l.Stats(); s.Deferred == 0 || s.Deferred > 5 || s.Deferred+s.Retried != 20 {
			t.Errorf("%+v", s)
		}
		l.mustStop()
	})
}

// TestDeferralsThatCount checks that a long deferral spends a retry, as do short deferrals after an hour.
func TestDeferralsThatCount(t *testing.T) {
	for name, change := range map[string]func(*sqstopology.Spec){"standard": sending, "fifo": fifo} {
		t.Run(name, func(t *testing.T) {
			inFake(t, func(w *world) {
				w.publish("long", "endless")
				book := newNotebook()
				l := w.consume(redeliver.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
					book.note(m)
					if string(m.Body) == "long" {
						return redeliver.DeferFor(time.Minute + time.Second)
					}
					return redeliver.DeferFor(time.Minute)
				})

				pass(55 * time.Minute)
				if got := book.of("long"); !slices.Equal(got, []int{0, 1}) {
					t.Errorf("long deferrals had the retry counts %v", got)
				}
				if got := book.of("endless"); slices.Max(got) != 0 {
					t.Errorf("short deferrals had the retry counts %v", got)
				}

				pass(75 * time.Minute)
				if n := w.depth(w.doc.DeadLetter.ManifestQueue); n != 2 {
					t.Errorf("%d dead letters, want 2", n)
				}
				l.mustStop()
			}, change, func(s *sqstopology.Spec) { s.Retry.MaxRetries = 1 })
		})
	}
}

// TestDeferralsLeaveCapacity defers more messages than a consumer may keep. It releases the rest, and handles others.
func TestDeferralsLeaveCapacity(t *testing.T) {
	for name, test := range map[string]struct {
		cfg           redeliver.Config
		size, maxHeld int
	}{
		"large bodies": {size: 1_000_000, maxHeld: 40},
		"MaxHeld":      {cfg: redeliver.Config{MaxHeld: 5}, maxHeld: 5},
		"Prefetch":     {cfg: redeliver.Config{Prefetch: 30}, maxHeld: 20},
	} {
		t.Run(name, func(t *testing.T) {
			inFake(t, func(w *world) {
				const n = 45
				for _, id := range ids(n) {
					w.publish(id + strings.Repeat("x", test.size))
				}
				w.publish("healthy")
				l := w.consume(test.cfg, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
					if string(m.Body) == "healthy" {
						return redeliver.Ack()
					}
					return redeliver.DeferFor(time.Minute)
				})
				pass(10 * time.Second)

				if s := l.Stats(); s.Acked != 1 || s.Deferred != n || s.Held == 0 || s.Held > test.maxHeld {
					t.Errorf("%+v", s)
				}
				if health := l.Health(); health.Status != redeliver.HealthOK {
					t.Errorf("health: %+v", health)
				}
				l.mustStop()
			})
		})
	}
}

// TestShutdownDuringDeferral checks that the rest of a short deferral passes in SQS.
func TestShutdownDuringDeferral(t *testing.T) {
	inFake(t, func(w *world) {
		w.publish("later")
		first := w.consume(redeliver.Config{}, func(context.Context, *redeliver.Message) redeliver.Outcome {
			return redeliver.DeferFor(time.Minute)
		})
		begun := time.Now()
		pass(time.Second)
		first.mustStop()

		next := w.consume(redeliver.Config{}, acks)
		next.until(func() bool { return next.Stats().Acked == 1 }, "the message is back")
		if waited := time.Since(begun); waited < time.Minute || waited > time.Minute+5*time.Second {
			t.Errorf("the message came back after %s", waited)
		}
		next.mustStop()
	})
}
