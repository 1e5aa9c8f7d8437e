package redis_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

var later = always(redeliver.RetryAfter(time.Hour, nil))

// untilWaiting returns the pending entries once there are n and all of them wait.
func (o *topic) untilWaiting(n int) (all []goredis.XPendingExt) {
	o.t.Helper()
	testkit.WaitFor(o.t, func() (bool, string) {
		all = o.pending()
		handled := slices.ContainsFunc(all, func(p goredis.XPendingExt) bool { return !strings.HasPrefix(p.Consumer, redistopology.WaitingPrefix) })
		return len(all) == n && !handled, fmt.Sprintf("pending: %+v", all)
	})
	return all
}

// claim gives a pending entry an owner and an idle time.
func (o *topic) claim(id, owner string, idle time.Duration, more ...any) {
	o.t.Helper()
	o.do(append([]any{"xclaim", work, group, owner, 0, id, "idle", idle.Milliseconds(), "justid"}, more...)...)
}

func (o *topic) makeDue(id string) { o.claim(id, redistopology.WaitingPrefix, redistopology.MaxDelay) }

// crashed adds an entry that a dead consumer owns.
func (o *topic) crashed(idle time.Duration, count int) string {
	id := o.add("payload", "crashed")
	o.do("xreadgroup", "group", group, redistopology.ConsumerPrefix+"dead", "streams", work, ">")
	o.claim(id, redistopology.ConsumerPrefix+"dead", idle, "retrycount", count)
	return id
}

// gated is a handler that returns the outcomes that the test sends. It acks if the test ends first.
func (o *topic) gated() (redeliver.HandlerFunc, chan<- redeliver.Outcome) {
	outcomes := make(chan redeliver.Outcome)
	return func(context.Context, *redeliver.Message) redeliver.Outcome {
		select {
		case outcome := <-outcomes:
			return outcome
		case <-o.t.Context().Done():
			return redeliver.Ack()
		}
	}, outcomes
}

func running(n int) func(redeliver.Stats) bool {
	return func(s redeliver.Stats) bool { return s.Running == n }
}

func TestShutdownSpendsNoCountAndLeavesNoConsumer(t *testing.T) {
	t.Parallel()
	each(t, func(t *testing.T, o *topic) {
		o.publish(strings.Fields("a b c d e f g h i j")...)
		c := o.consume(redeliver.Config{Workers: 1, Prefetch: 3}, always(redeliver.DeferFor(time.Hour)))
		o.untilWaiting(10)
		c.Pause()
		o.publish(strings.Fields("k l m n o")...)
		conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.InFlight == 3 })
		testkit.Must(t, c.Close())
		o.publish("after the shutdown")
		for _, p := range o.untilWaiting(13) {
			if p.RetryCount != 0 {
				t.Errorf("%+v has spent a delivery", p)
			}
		}
		if all := fmt.Sprint(o.do("xinfo", "consumers", work, group).Val()); strings.Contains(all, redistopology.ConsumerPrefix) || o.left() != 16 {
			t.Errorf("%d messages are left, and the consumers %s", o.left(), all)
		}
	})
}

// XACK and XCLAIM check no ownership by themselves.
func TestNoOutcomeTouchesAnotherConsumersEntry(t *testing.T) {
	t.Parallel()
	each(t, func(t *testing.T, o *topic) {
		handler, outcomes := o.gated()
		c := o.consume(redeliver.Config{}, handler)
		for i, outcome := range []redeliver.Outcome{redeliver.Ack(), redeliver.Retry(errBoom), redeliver.Defer(), redeliver.Reject(errBoom)} {
			id := o.add("payload", "")
			conformance.WaitForStats(t, c, running(1))
			o.claim(id, "shove-1", 0)
			outcomes <- outcome
			conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return int(s.LeasesLost) == i+1 && s.Running == 0 })
			if p := o.pending()[i]; p.Consumer != "shove-1" || p.RetryCount != 1 || len(o.stored(dlq)) > 0 {
				t.Errorf("after %v the entry is %+v", outcome, p)
			}
		}
		conformance.WaitForHealth(t, c, redeliver.HealthDegraded, `consumer "shove-1"`)
	})
}

func TestExpiredLeasesAreClaimed(t *testing.T) {
	t.Parallel()
	each(t, func(t *testing.T, o *topic) {
		alive, _ := o.crashed(0, 1), o.crashed(time.Hour, 2)
		o.crashed(time.Hour, o.spec.Retry.MaxRetries+topology.DeliveryHeadroom)
		c := o.consume(redeliver.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			if m.RetryCount != 2 || !m.Redelivered {
				t.Errorf("handled %+v", m)
			}
			return redeliver.Ack()
		})
		conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Acked == 1 && s.DeadLettered == 1 })
		testkit.Must(t, c.Close())
		if p := o.pending(); len(p) != 1 || p[0].ID != alive {
			t.Errorf("pending: %+v", p)
		}
		if cause := o.stored(dlq)[0].Headers[topology.HeaderCause]; cause != "delivery limit reached" {
			t.Errorf("the crash loop ended with the cause %q", cause)
		}
	})
}

// XGROUP DELCONSUMER discards the consumer's pending entries.
func TestOnlyEmptyConsumersAreDeleted(t *testing.T) {
	t.Parallel()
	spec := orders()
	spec.Lease = time.Second
	o := newTopic(t, redistest.Options{}, spec)
	o.publish("a")
	o.do("xreadgroup", "group", group, "owner", "streams", work, ">")
	o.do("xgroup", "createconsumer", work, group, "empty")
	o.crashed(0, 1)
	c := o.consume(redeliver.Config{Workers: 1, Prefetch: 1}, always(redeliver.Ack()))
	testkit.WaitFor(t, func() (bool, string) {
		all := fmt.Sprint(o.do("xinfo", "consumers", work, group).Val())
		return !strings.Contains(all, "empty") && !strings.Contains(all, "owner") && !strings.Contains(all, "dead") && c.Stats().Handled >= 2, all
	})
}

func TestLeaseIsRenewedAndItsLossCancelsTheHandler(t *testing.T) {
	t.Parallel()
	spec := orders()
	spec.Lease = time.Minute
	o := newTopic(t, redistest.Options{}, spec)
	renewed, stolen := o.add("payload", "renewed"), o.add("payload", "stolen")
	causes := make(chan string, 10)
	c := o.consume(redeliver.Config{}, func(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
		select {
		case <-ctx.Done():
			causes <- fmt.Sprint(m.ID, errors.Is(context.Cause(ctx), redeliver.ErrLeaseLost))
		case <-t.Context().Done():
		}
		return redeliver.Reject(errBoom)
	})
	conformance.WaitForStats(t, c, running(2))
	o.claim(stolen, "other", 0)
	var longest time.Duration
	testkit.WaitFor(t, func() (bool, string) {
		p := o.pending()[0]
		longest = max(longest, p.Idle)
		return p.ID == renewed && p.Idle < longest && p.RetryCount == 1, fmt.Sprintf("%+v was not renewed", p)
	})
	if got := <-causes; got != stolen+"true" {
		t.Errorf("cancelled: %s", got)
	}
}

// A long wait moves to narrower buckets. It never ends early, and it survives a crash of the server.
func TestLongWaits(t *testing.T) {
	t.Parallel()
	each(t, func(t *testing.T, o *topic) {
		delays, due := []time.Duration{2500 * time.Millisecond, time.Hour, redistopology.MaxDelay - time.Hour}, make(chan time.Time, 1)
		for i := range delays {
			o.publish(strconv.Itoa(i))
		}
		c := o.consume(redeliver.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			i, _ := strconv.Atoi(m.ID)
			if m.RetryCount == 0 {
				if i == 0 {
					due <- time.Now().Add(delays[0])
				}
				return redeliver.RetryAfter(delays[i], errBoom)
			}
			if i > 0 || time.Now().Before(<-due) {
				t.Errorf("the retry after %s came early", delays[i])
			}
			return redeliver.Ack()
		})
		testkit.WaitFor(t, func() (bool, string) {
			return c.Stats().Acked == 1 && o.left() == 2, "the short wait has not ended"
		})
		before := o.untilWaiting(2)
		o.server.Kill()
		testkit.Must(t, o.server.Restart(t.Context()))
		testkit.WaitFor(t, func() (bool, string) { _, err := o.count(); return err == nil, fmt.Sprint(err) })
		for i, p := range o.pending() {
			if left := redistopology.MaxDelay - p.Idle; p.Consumer != before[i].Consumer || p.RetryCount != 1 || left > delays[i+1] || left < delays[i+1]/2 {
				t.Errorf("%+v is due in %s", p, left)
			}
		}
	})
}

func TestDeletedEntriesAreReportedOnce(t *testing.T) {
	t.Parallel()
	each(t, func(t *testing.T, o *topic) {
		waiting := o.crashed(0, 1)
		o.makeDue(waiting)
		o.do("xdel", work, waiting, o.crashed(time.Hour, 1))
		handler, outcomes := o.gated()
		c := o.consume(redeliver.Config{}, handler)
		o.add("payload", "handled")
		conformance.WaitForStats(t, c, running(1))
		o.do("xtrim", work, "maxlen", 0)
		outcomes <- redeliver.Retry(errBoom)
		conformance.WaitForHealth(t, c, redeliver.HealthDegraded, "3 messages are lost")
		if o.left() > 0 || c.Stats().Handled != 1 {
			t.Errorf("%d are left: %+v", o.left(), c.Stats())
		}
	})
}

func TestEntriesThatXNACKReleasedAreClaimed(t *testing.T) {
	t.Parallel()
	o := newTopic(t, redistest.Options{Build: redistest.Redis8}, orders())
	o.do("xnack", work, group, "fail", "ids", 1, o.crashed(0, 1))
	o.do("xnack", work, group, "fatal", "ids", 1, o.crashed(0, 1))
	c := o.consume(redeliver.Config{}, always(redeliver.Ack()))
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool {
		return s.Acked == 1 && s.DeadLettered == 1 && o.left() == 0
	})
}

func TestLargeEntriesAreBoundedInMemory(t *testing.T) {
	t.Parallel()
	o := newTopic(t, redistest.Options{Args: []string{"--appendonly", "no"}}, orders())
	const entries, fit = 12, 8
	for range entries {
		o.add("payload", strings.Repeat("x", 8<<20))
	}
	handler, outcomes := o.gated()
	c := o.consume(redeliver.Config{Workers: entries}, handler)
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Running >= fit })
	for range entries {
		if n := len(o.pending()); n > fit {
			t.Errorf("%d entries are delivered", n)
		}
		outcomes <- redeliver.Ack()
	}
}

func TestTrimsOnlyWhatEveryGroupHasAcked(t *testing.T) {
	t.Parallel()
	each(t, func(t *testing.T, o *topic) {
		o.do("xgroup", "create", work, "audit", 0)
		for _, id := range []string{"9-9", "9-10", "10-0", "11-0", "18446744073709551615-18446744073709551000"} {
			o.do("xadd", work, id, "payload", id)
		}
		c := o.consume(redeliver.Config{}, func(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
			if m.ID == "11-0" {
				return later(ctx, m)
			}
			return redeliver.Ack()
		})
		conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Acked == 4 })
		testkit.Must(t, c.Close())
		keeps := func(want int, why string) {
			t.Helper()
			testkit.Must(t, o.consume(redeliver.Config{}, later).Close()) // opening trims
			if n := len(o.stored(work)); n != want {
				t.Errorf("%s: %d entries are kept, want %d", why, n, want)
			}
		}
		keeps(5, "another group has read none")
		o.do("xreadgroup", "group", "audit", "a", "count", 2, "streams", work, ">")
		o.do("xack", work, "audit", "9-9")
		keeps(4, "another group has one pending")
		o.do("xack", work, "audit", "9-10")
		keeps(3, "another group has acked two")
		o.do("xgroup", "destroy", work, "audit")
		keeps(2, "a retry waits")
	})
}

func TestWaitingRetryDoesNotKeepLaterEntries(t *testing.T) {
	t.Parallel()
	const pinned = 1100
	each(t, func(t *testing.T, o *topic) {
		handler := func(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
			if m.ID == "retried" {
				return later(ctx, m)
			}
			return redeliver.Ack()
		}
		publisher := o.publisher(time.Minute)
		consume := func(n int) int64 {
			t.Helper()
			c := o.consume(redeliver.Config{}, handler) // opening trims
			testkit.Must(t, publisher.Publish(t.Context(), make([]redeliver.Outgoing, n)...))
			conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return int(s.Acked) == n })
			testkit.Must(t, c.Close())
			return o.admin.XLen(t.Context(), work).Val()
		}
		o.publish("retried")
		consume(pinned)
		kept := consume(100)
		if kept > pinned {
			t.Errorf("the stream grew to %d entries", kept)
		}
		o.do("xgroup", "create", work, "audit", 0)
		if n := consume(100); n != kept+100 || len(o.pending()) != 1 {
			t.Errorf("with another group, the stream went from %d to %d entries", kept, n)
		}
	})
}

func TestKeepAckedAndExistingStreams(t *testing.T) {
	t.Parallel()
	for want, change := range map[int]func(*redistopology.Spec){
		0: func(*redistopology.Spec) {},
		1: func(s *redistopology.Spec) { s.KeepAcked = time.Hour },
		2: func(s *redistopology.Spec) { s.ExistingStream = work },
	} {
		spec := orders()
		o := newTopic(t, redistest.Options{}, spec)
		change(&o.spec)
		o.doc = o.server.Provision(t, o.spec)
		o.do("xadd", work, fmt.Sprint(time.Now().Add(-2*time.Hour).UnixMilli(), "-0"), "payload", "old")
		o.publish("new")
		c := o.consume(redeliver.Config{}, always(redeliver.Ack()))
		conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Acked == 2 })
		testkit.Must(t, errors.Join(c.Close(), o.consume(redeliver.Config{}, later).Close()))
		if n := len(o.stored(work)); n != want {
			t.Errorf("%+v: %d entries are kept, want %d", o.spec.Queue(), n, want)
		}
	}
}

// The next session releases the entries of a lost one before their lease ends. None of them spends a retry.
func TestLostSessionIsReleased(t *testing.T) {
	t.Parallel()
	each(t, func(t *testing.T, o *topic) {
		o.publish("started", "buffered")
		counts := make(chan string, 2)
		var begun atomic.Bool
		c := o.consume(redeliver.Config{Workers: 1, Prefetch: 2}, func(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
			if begun.Swap(true) {
				counts <- fmt.Sprint(m.ID, " ", m.RetryCount)
			} else {
				<-ctx.Done()
			}
			return redeliver.Ack()
		})
		conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.InFlight == 2 && begun.Load() })
		o.disconnect()
		conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Acked == 2 })
		if got := []string{<-counts, <-counts}; !slices.Contains(got, "started 0") || !slices.Contains(got, "buffered 0") {
			t.Errorf("handled %q", got)
		}
	})
}
