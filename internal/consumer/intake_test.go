package consumer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func backlog(n int) *fakeBroker {
	b := newFakeBroker()
	for i := range n {
		b.publish(message(fmt.Sprint(i)))
	}
	return b
}

func (r *running) mustStop(t *testing.T) {
	t.Helper()
	if err := r.wait(); err != nil {
		t.Error(err)
	}
}

func TestRateLimit(t *testing.T) {
	t.Parallel()
	for _, rate := range []float64{0.5, 10, 5000} {
		synctest.Test(t, func(t *testing.T) {
			r := run(t, setup{
				broker: backlog(int(rate * 20)), config: redeliver.Config{RateLimit: rate},
				handler: func(context.Context, *redeliver.Message) redeliver.Outcome { return redeliver.Ack() },
			})
			pass(10*time.Second - time.Microsecond)
			if s := r.Stats(); s.Handled != uint64(rate*10) || s.Delivered-s.Handled > 9+uint64(rate) {
				t.Errorf("at %g a second, after 10 s: %+v", rate, s)
			}
			r.mustStop(t)
		})
	}
}

func TestOutage(t *testing.T) {
	t.Parallel()
	const messages = 1000
	for name, tt := range map[string]struct {
		outage      redeliver.Outage
		least, most uint64
	}{
		"default":      {redeliver.Outage{}, 2 * messages, 10 * messages},
		"long delays":  {redeliver.Outage{MaxDelay: 10 * time.Hour}, 100, 130},
		"short pauses": {redeliver.Outage{MaxDelay: 10 * time.Hour, MaxPause: time.Second}, 550, 620},
		"disabled":     {redeliver.Outage{Disabled: true}, 2 * messages, 10 * messages},
		"never enough": {redeliver.Outage{After: messages + 1}, 2 * messages, 10 * messages},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var up atomic.Bool
				r := run(t, setup{
					broker: backlog(messages), config: redeliver.Config{Outage: tt.outage},
					handler: func(context.Context, *redeliver.Message) redeliver.Outcome {
						if up.Load() {
							return redeliver.Ack()
						}
						return redeliver.Retry(errBoom)
					},
				})
				pass(15 * time.Second)
				if n := r.Stats().Handled; n < messages {
					t.Errorf("only %d calls in 15 s", n)
				}
				pass(10*time.Minute - 15*time.Second)
				if retries := r.Stats().Handled - messages; retries < tt.least || retries > tt.most {
					t.Errorf("%d retries in ten minutes, want %d to %d", retries, tt.least, tt.most)
				}
				if h := r.Health(); tt.least < messages && !strings.Contains(fmt.Sprint(h.Reasons), "slowed down") {
					t.Errorf("in the outage: %+v", h)
				}
				up.Store(true)
				pass(time.Hour)
				if s, h := r.Stats(), r.Health(); s.Acked+s.DeadLettered != messages || h.Status != redeliver.HealthOK {
					t.Errorf("afterwards: %+v, %+v", s, h)
				}
				r.mustStop(t)
			})
		})
	}
}

func TestOneKillDoesNotSlowDownSlowHandlers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := backlog(100)
		for _, m := range b.ready[:72] {
			m.count, m.deliveries = 1, 1
		}
		r := run(t, setup{broker: b, handler: func(ctx context.Context, _ *redeliver.Message) redeliver.Outcome {
			<-ctx.Done()
			return redeliver.Retry(ctx.Err())
		}})
		if synctest.Wait(); r.Stats().Running != redeliver.DefaultWorkers {
			t.Errorf("at first: %+v", r.Stats())
		}
		r.mustStop(t)
		if s := r.Stats(); s.Retried != 0 || s.HandedBack != redeliver.DefaultWorkers {
			t.Errorf("the shutdown counted as a failure: %+v", s)
		}
	})
}

// A suspect that arrives late is isolated too, for as long as it runs.
func TestLateSuspectRunsAlone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := backlog(20)
		var mu sync.Mutex
		var order []string
		r := run(t, setup{broker: b, handler: func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			mu.Lock()
			order = append(order, m.ID)
			mu.Unlock()
			if m.ID == "suspect" {
				time.Sleep(10 * time.Minute)
			}
			return redeliver.Ack()
		}})
		pass(time.Hour)
		b.mu.Lock()
		count := int64(r.policy().MaxRetries + suspectLosses)
		b.ready = append(b.ready, &fakeMessage{Message: message("suspect"), count: count, deliveries: 1})
		b.changed.Broadcast()
		b.mu.Unlock()
		pass(time.Second)
		b.publish(message("next"))
		if pass(9 * time.Minute); r.Stats().Delivered != 21 {
			t.Errorf("while it runs: %+v", r.Stats())
		}
		if h := r.Health(); h.Status != redeliver.HealthDegraded {
			t.Errorf("while it runs: %+v", h)
		}
		pass(2 * time.Minute)
		r.mustStop(t)
		if !slices.Equal(order[20:], []string{"suspect", "next"}) {
			t.Errorf("handled %v", order[20:])
		}
	})
}

func TestSuspectsTakeTurnsToGoFirst(t *testing.T) {
	t.Parallel()
	first := func(countA, countB int64) string {
		s := suspects{policy: &Policy{}}
		for id, count := range map[string]int64{"a": countA, "b": countB} {
			s.waiting = append(s.waiting, &task{Delivery: Delivery{Message: message(id), Count: count}, isSuspect: true})
		}
		return s.start(new(keyQueues).isFull).Message.ID
	}
	for _, offset := range []int64{0, 1} {
		if first(13, 13+offset) == first(14, 14+offset) {
			t.Errorf("with counts %d apart, one message is first twice", offset)
		}
	}
}

func TestHandlerIsCancelledWithItsSession(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, causes := backlog(1), make(chan error, 2)
		r := run(t, setup{broker: b, handler: func(ctx context.Context, _ *redeliver.Message) redeliver.Outcome {
			<-ctx.Done()
			causes <- context.Cause(ctx)
			return redeliver.Retry(ctx.Err())
		}})
		synctest.Wait()
		b.lose()
		if err := <-causes; !errors.Is(err, redeliver.ErrLeaseLost) {
			t.Errorf("the cause is %v", err)
		}
		r.mustStop(t)
	})
}

func TestWaitForBroker(t *testing.T) {
	t.Parallel()
	down := slices.Repeat([]error{&redeliver.BindError{Kind: redeliver.ErrUnreachable}}, 8)
	for name, tt := range map[string]struct {
		wait     time.Duration
		refusals []error
		want     error
	}{
		"it comes up":    {time.Minute, down, nil},
		"too late":       {time.Second, down, redeliver.ErrUnreachable},
		"no wait":        {0, down[:1], redeliver.ErrUnreachable},
		"wrong password": {time.Minute, []error{&redeliver.BindError{Kind: redeliver.ErrCredentials}}, redeliver.ErrCredentials},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b, begun := newFakeBroker(), time.Now()
				b.refusals = tt.refusals
				c, err := New(Options{
					Manifest: testManifest(t, nil), Config: redeliver.Config{WaitForBroker: tt.wait, Logger: slog.New(slog.DiscardHandler)},
					Handler: redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome { return redeliver.Ack() }),
					Connect: func(topology.Manifest, topology.ManifestQueue, []*topology.ManifestTarget) (Transport, Publisher, error) {
						return b, nil, nil
					},
				})
				if err != nil {
					t.Fatal(err)
				}
				if err := c.Bind(t.Context()); !errors.Is(err, tt.want) || time.Since(begun) > tt.wait {
					t.Errorf("after %s: %v", time.Since(begun), err)
				}
				if err := c.Close(); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

func TestHangingRetryDoesNotStopAnOutageFromEnding(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var up, hung atomic.Bool
		r := run(t, setup{broker: backlog(200), handler: func(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
			if up.Load() {
				return redeliver.Ack()
			}
			if m.RetryCount > 0 && !hung.Swap(true) {
				<-ctx.Done()
			}
			return redeliver.Retry(errBoom)
		}})
		pass(time.Minute)
		up.Store(true)
		if pass(time.Minute); r.Stats().Acked != 199 {
			t.Errorf("%+v", r.Stats())
		}
		r.mustStop(t)
	})
}

// RabbitMQ 4.3 reports a consumer timeout and a recreated queue alike.
func TestOneEarlyCancelBlamesNoMessage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := backlog(8)
		r := run(t, setup{broker: b, handler: func(ctx context.Context, _ *redeliver.Message) redeliver.Outcome {
			select {
			case <-time.After(2 * time.Second):
				return redeliver.Ack()
			case <-ctx.Done():
				return redeliver.Retry(ctx.Err())
			}
		}})
		pass(time.Second)
		b.mu.Lock()
		b.session.end(&LostError{Reason: LostConsumerTimeout})
		b.mu.Unlock()
		if pass(time.Minute); r.Stats().Acked != 8 {
			t.Errorf("%+v", r.Stats())
		}
		r.mustStop(t)
	})
}

func TestFailuresDegradeHealthAfterTenSeconds(t *testing.T) {
	t.Parallel()
	u, start := outage{}, time.Now()
	for range failingCalls {
		u.recordFailedCall(errBoom, start)
	}
	if early, due := u.isFailing(start.Add(9*time.Second)), u.isFailing(start.Add(10*time.Second)); early || !due {
		t.Errorf("failing after 9 s: %t, after 10 s: %t", early, due)
	}
}

func TestWhichTaskStartsAtOnce(t *testing.T) {
	t.Parallel()
	now := time.Now()
	beginOutage := func(in *intake) { in.outage.state, in.outage.nextProbeAt = inOutage, now.Add(time.Hour) }
	for name, tt := range map[string]struct {
		prepare             func(*intake)
		isExpedited, starts bool
	}{
		"beside a held task": {func(in *intake) { in.held.add(&heldTask{task: testTask(0)}) }, false, true},
		"beyond MaxHeld": {
			func(in *intake) { in.held.add(&heldTask{task: testTask(0), blocksWorker: true}) }, false, false,
		},
		"in an outage":                  {beginOutage, false, false},
		"in an outage, for an operator": {beginOutage, true, true},
	} {
		in, retry := &testScheduler().in, testTask(2)
		retry.failure = &failure{isExpedited: tt.isExpedited}
		tt.prepare(in)
		if in.add(retry, now); (in.start(0, now) != nil) != tt.starts {
			t.Errorf("%s: want a start: %t", name, tt.starts)
		}
	}
}

func TestSurplusKeepsACountThatTheBrokerLacks(t *testing.T) {
	t.Parallel()
	in, now, fresh := &testScheduler().in, time.Now(), testTask(0)
	in.isAdaptive, in.requeuesFreely, in.suspects.singleDelivery = true, true, false
	for _, x := range []*task{testTask(1), testTask(1), fresh} {
		in.add(x, now)
	}
	if surplus := in.takeSurplus(now.Add(bufferTime)); !slices.Equal(surplus, []*task{fresh}) {
		t.Errorf("took %d tasks, want only the one without retries", len(surplus))
	}
}

func TestWindowGrowsOnlyForWaitingBytesWithinTheBound(t *testing.T) {
	t.Parallel()
	in, large := &testScheduler().in, testTask(0)
	in.isAdaptive, large.Message.Body = true, make([]byte, MaxWaitingBytes/64)
	for n := 1; n <= 70; n++ {
		if in.held.add(&heldTask{task: large}); in.window().Held != min(n, 64) {
			t.Fatalf("with %d held: %+v", n, in.window())
		}
	}
}

func TestHungSuspectLosesItsTurn(t *testing.T) {
	t.Parallel()
	hung := testTask(0)
	hung.startedAt = time.Now()
	s := suspects{running: hung}
	for _, age := range []time.Duration{maxTurnDuration - 1, maxTurnDuration} {
		if s.endExpiredTurn(hung.startedAt.Add(age)); (s.running == nil) != (age == maxTurnDuration) {
			t.Errorf("after %s, it has its turn: %t", age, s.running != nil)
		}
	}
}
