package consumer

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// quickThenSlow acks 200 messages at once, and takes an hour for each further one.
func quickThenSlow() redeliver.HandlerFunc {
	var calls atomic.Int64
	return func(ctx context.Context, _ *redeliver.Message) redeliver.Outcome {
		if calls.Add(1) > 200 {
			_ = sleep.For(ctx, time.Hour)
		}
		return redeliver.Ack()
	}
}

func TestWindowShrinksWhileIdle(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := backlog(200)
		r := run(t, setup{broker: b, handler: quickThenSlow()})
		pass(2 * time.Second)
		for i := range 64 {
			b.publish(message(fmt.Sprint("slow", i)))
		}
		if pass(time.Minute); r.Stats().Delivered != 200+redeliver.DefaultWorkers {
			t.Errorf("%+v", r.Stats())
		}
		r.mustStop(t)
	})
}

func TestNoPrefetchIsNotBlockedByFailures(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		others := quickThenSlow()
		r := run(t, setup{
			broker: backlog(300), config: redeliver.Config{NoPrefetch: true},
			handler: func(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
				if len(m.ID) == 1 {
					return redeliver.Retry(errBoom)
				}
				return others(ctx, m)
			},
		})
		synctest.Wait()
		if s := r.Stats(); s.Held != 10 || s.Acked != 200 || s.Delivered != 210+redeliver.DefaultWorkers {
			t.Errorf("%+v", s)
		}
		r.mustStop(t)
	})
}

func TestBadTenantBesideLightTrafficIsNoOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newFakeBroker()
		r := run(t, setup{broker: b, handler: func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			if m.ID == "healthy" {
				return redeliver.Ack()
			}
			return redeliver.Retry(errBoom)
		}})
		for round := range 30 {
			b.publish(message("healthy"))
			pass(time.Second)
			for i := 0; round == 0 && i < 100; i++ {
				b.publish(message(fmt.Sprint(i)))
			}
			pass(9 * time.Second)
			r.scheduler.mu.Lock()
			if u := &r.scheduler.in.outage; u.shouldLog || u.state != noOutage && round > 7 {
				t.Errorf("round %d: state %d, logged %t", round, u.state, u.shouldLog)
			}
			r.scheduler.mu.Unlock()
		}
		r.mustStop(t)
	})
}

func TestOneSuccessInAnOutageDeadLettersNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, end := backlog(500), time.Now().Add(50*time.Second)
		r := run(t, setup{
			broker: b, config: redeliver.Config{MaxRetries: 3},
			handler: func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
				if m.ID == "cached" || time.Now().After(end) {
					return redeliver.Ack()
				}
				return redeliver.RetryAfter(2*time.Second, errBoom)
			},
		})
		pass(15 * time.Second)
		b.publish(message("cached"))
		if pass(2 * time.Minute); r.Stats().Acked != 501 {
			t.Errorf("%+v", r.Stats())
		}
		r.mustStop(t)
	})
}

func TestPausedConsumerTakesOneMessage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := backlog(100)
		r := run(t, setup{broker: b, handler: quickThenSlow()})
		synctest.Wait()
		r.Pause()
		for i := range 20 {
			b.publish(message(fmt.Sprint("later", i)))
		}
		if pass(time.Minute); r.Stats().Delivered != 101 {
			t.Errorf("while it is paused: %+v", r.Stats())
		}
		r.Resume()
		if pass(time.Second); r.Stats().Acked != 120 {
			t.Errorf("afterwards: %+v", r.Stats())
		}
		r.mustStop(t)
	})
}
