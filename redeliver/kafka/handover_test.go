package kafka_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/kafka"
)

// killable are the settings of a consumer whose cable is cut: it tries to commit for the drain timeout.
var killable = redeliver.Config{DrainTimeout: 200 * time.Millisecond}

func TestCountAndWaitSurviveAKill(t *testing.T) {
	t.Parallel()
	o := newTopic(t)
	o.produce(0, "waits", "done")
	var (
		seen calls
		wire cable
	)
	const delay = 6 * time.Second
	begun := time.Now()
	o.consume(killable, seen.acking(first("waits", redeliver.RetryAfter(delay, errBoom))), wire.option(), shortSession())
	o.untilCommitted(0, func(s progress.State) bool {
		return s.Settled(1) && !s.Settled(0) && s.Unsettled[0].Retries == 1
	})
	wire.cut(true)
	var next calls
	o.consume(redeliver.Config{}, next.acking())
	next.are(t, "waits@1")
	if waited := time.Since(begun); waited < delay {
		t.Errorf("the retry came after %s, want %s", waited, delay)
	}
	o.untilEmpty()
}

// The failed key has more successors than the default prefetch of other brokers.
func TestOnlyTheFailedKeyWaitsAcrossARebalance(t *testing.T) {
	t.Parallel()
	protocols(t, func(t *testing.T, protocol []kgo.Opt) {
		t.Helper()
		o := newTopic(t, partitions(2), noReplayTopic, sequenced, func(s *kafkatopology.Spec) { s.Retry.MaxRetries = 100 })
		o.options = protocol
		const successors = 200
		for p, key := range []string{"a", "b"} {
			o.produce(int32(p), slices.Concat([]string{key + "/first"}, numbered(key+"/", successors),
				[]string{"other" + key})...)
		}
		var (
			seen   calls
			healed atomic.Bool
		)
		handler := seen.acking(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			if strings.HasSuffix(string(m.Body), "first") && !healed.Load() {
				return redeliver.RetryAfter(2*time.Second, errBoom)
			}
			return redeliver.Ack()
		})
		old := o.consume(redeliver.Config{}, handler)
		conformance.WaitForStats(t, old, func(s redeliver.Stats) bool {
			return s.Acked == 2 && s.Held == 2 && s.Waiting == 2*successors
		})
		o.consume(redeliver.Config{}, handler)
		conformance.WaitForStats(t, old, func(s redeliver.Stats) bool { return s.HandedBack >= successors })
		healed.Store(true)
		o.untilEmpty()
		for _, key := range []string{"a/", "b/"} {
			got := slices.DeleteFunc(seen.all(), func(call string) bool { return !strings.HasPrefix(call, key) })
			// The first record is retried for as long as the rebalance takes, and its count goes on.
			want := append(numbered(key+"first@", max(2, len(got)-successors)), firstAttempts(numbered(key, successors))...)
			if !slices.Equal(got, want) {
				t.Errorf("the calls of key %s are %q", key, got)
			}
		}
	})
}

// Kafka would accept the commit of a member that has rejoined, and that would rewind the new owner.
func TestNoCommitForALostPartition(t *testing.T) {
	t.Parallel()
	o := newTopic(t)
	o.produce(0, "stuck", "second")
	var wire cable
	cause := make(chan error, 1)
	old := o.consume(killable, func(ctx context.Context, _ *redeliver.Message) redeliver.Outcome {
		<-ctx.Done()
		select {
		case cause <- context.Cause(ctx):
		default:
		}
		return redeliver.Retry(errBoom)
	}, wire.option(), shortSession())
	conformance.WaitForStats(t, old, func(s redeliver.Stats) bool { return s.Handled == 2 })
	wire.cut(true)
	var seen calls
	o.consume(redeliver.Config{}, seen.acking())
	o.untilEmpty()
	conformance.WaitForHealth(t, old, redeliver.HealthDown, "rejoining")
	if err := <-cause; !errors.Is(err, redeliver.ErrLeaseLost) {
		t.Errorf("the handler was cancelled with %v", err)
	}
	wire.cut(false)
	conformance.WaitForHealth(t, old, redeliver.HealthOK, "")
	testkit.Must(t, old.Close())
	if s := o.committed(0); s.Offset() != 2 || old.Stats().Handled != 2 {
		t.Errorf("the commit is %+v after %d calls", s, old.Stats().Handled)
	}
	seen.are(t, "stuck@0", "second@0")
}

// Each process is a static member, so the next takes over without a session timeout.
func TestCrashLoopEndsWithoutNeighbours(t *testing.T) {
	t.Parallel()
	for name, order := range map[string]func(*kafkatopology.Spec){"unordered": partitions(1), "sequenced": sequenced} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := newTopic(t, order)
			o.produce(0, slices.Concat(numbered("before", 20), []string{"k/poison"}, numbered("k/", 5),
				numbered("after", 20))...)
			crashes := 0
			for done := false; !done; {
				var (
					wire    cable
					crashed atomic.Bool
				)
				c := o.consume(killable, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
					if string(m.Body) == "k/poison" {
						wire.cut(true)
						crashed.Store(true)
					}
					time.Sleep(10 * time.Millisecond)
					return redeliver.Ack()
				}, wire.option(), kgo.InstanceID("only"))
				testkit.WaitFor(t, func() (bool, string) {
					left, err := o.left()
					done = left == 0 && err == nil
					return done || crashed.Load(), fmt.Sprint(left, " are left after ", crashes, " crashes")
				})
				_ = c.Close()
				if crashed.Load() {
					crashes++
				}
				if crashes > topology.DeliveryHeadroom+2 {
					t.Fatal("the crashes do not end")
				}
			}
			dead := o.stored(o.dlq)
			if len(dead) != 1 || string(dead[0].Body) != "k/poison" ||
				consumer.ParseDead(dead[0], o.doc.Headers).Cause != string(consumer.CauseDeliveryLimit) {
				t.Errorf("after %d crashes the dead letters are %+v", crashes, dead)
			}
		})
	}
}

// With 1,250 waiting records, a commit drops only due times. With 2,000, it takes the dense form. With
// 17,000, the shutdown counts the repeats.
func TestMoreWaitThanACommitCanList(t *testing.T) {
	t.Parallel()
	for waiting, overflows := range map[int]bool{1250: false, 2000: false, 17_000: true} {
		t.Run(fmt.Sprint(waiting), func(t *testing.T) {
			t.Parallel()
			o := newTopic(t)
			var bodies []string
			for i := range waiting {
				bodies = append(bodies, fmt.Sprint("waits", i), fmt.Sprint("healthy", i))
			}
			o.produce(0, bodies...)
			var before, after calls
			var log bytes.Buffer
			cfg := o.config(topology.AccessConsumer)
			cfg.Consumer.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
			cfg.Handler = before.acking(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
				if bytes.HasPrefix(m.Body, []byte("waits")) {
					return redeliver.DeferFor(3 * time.Second)
				}
				return redeliver.Ack()
			})
			old := o.run(kafka.Open(t.Context(), cfg))
			conformance.WaitForStats(t, old, func(s redeliver.Stats) bool { return fmt.Sprint(s.Acked) == fmt.Sprint(waiting) })
			if overflows {
				conformance.WaitForHealth(t, old, redeliver.HealthDegraded, "than a commit can list")
			}
			testkit.Must(t, old.Close())
			o.consume(redeliver.Config{}, after.acking())
			o.untilEmpty()
			got := slices.DeleteFunc(after.all(), func(call string) bool { return !strings.HasPrefix(call, "waits") })
			if len(got) != waiting {
				t.Errorf("%d of %d waiting records were handled again", len(got), waiting)
			}
			repeats := len(after.all()) - len(got)
			if isTold := strings.Contains(log.String(), fmt.Sprintf(" messages=%d\n", repeats)); isTold != overflows ||
				(repeats > 0) != overflows {
				t.Errorf("%d acked records ran again, and the log is:\n%s", repeats, &log)
			}
		})
	}
}

func TestBrokerWithASmallMetadataLimit(t *testing.T) {
	t.Parallel()
	cluster := kafkatest.New(t, kafkatest.Options{Properties: map[string]string{"offset.metadata.max.bytes": "100"}})
	o := provision(t, cluster, orders(t))
	for i := range 100 {
		o.produce(0, fmt.Sprint("healthy", i), fmt.Sprint("waits", i))
	}
	var seen calls
	c := o.consume(redeliver.Config{}, seen.acking(first("waits", redeliver.DeferFor(time.Hour))))
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Acked == 100 && s.Held == 100 })
	conformance.WaitForHealth(t, c, redeliver.HealthDegraded, "than a commit can list")
	testkit.Must(t, c.Close())
	if s := o.committed(0); s.Offset() != 1 || len(s.Unsettled) < 2 || s.Count(0, 200) <= 100 {
		t.Errorf("the commit is %+v", s)
	}
}

func TestDeletedRecordsAreReported(t *testing.T) {
	t.Parallel()
	for name, before := range map[string]int64{"some": 4, "all": 5} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := newTopic(t)
			o.produce(0, numbered("m", 5)...)
			o.commit(1, "")
			o.deleteBefore(before)
			var seen calls
			c := o.consume(redeliver.Config{}, seen.acking())
			conformance.WaitForHealth(t, c, redeliver.HealthDegraded, fmt.Sprintf("up to %d messages are lost", before-1))
			o.untilEmpty()
			seen.are(t, firstAttempts(numbered("m", 5))[before:]...)
		})
	}
}

// It is not parallel, because it measures the heap. Waiting records are spread over the log, so none may pin its fetch.
func TestMemoryIsBoundedBehindAWaitingRecord(t *testing.T) {
	const batch = 10_000
	total := testtier.Size(100_000, 1_000_000)
	o := newTopic(t)
	bodies := numbered("k/"+strings.Repeat("x", 200), batch)
	bodies[0] = "waits"
	for range total / batch {
		o.produce(0, bodies...)
	}
	before := liveMiB()
	c := o.consume(redeliver.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if string(m.Body) == "waits" {
			return redeliver.RetryAfter(time.Hour, errBoom)
		}
		return redeliver.Ack()
	})
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return int(s.Acked)+s.Held == total })
	o.untilCommitted(0, func(s progress.State) bool { return s.Mark == int64(total) && len(s.Unsettled) == total/batch })
	grown := liveMiB() - before
	if t.Logf("the heap grew by %d MiB while %d records passed", grown, total); grown > 10 {
		t.Error("that is too much")
	}
}
