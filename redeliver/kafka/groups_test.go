package kafka_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/kafka"
)

// untilEven waits until a group has a protocol, and its members have even shares of the work partitions.
func (o *topic) untilEven(protocol string, members int) {
	o.t.Helper()
	testkit.WaitFor(o.t, func() (bool, string) {
		groups, err := o.admin.DescribeGroups(o.t.Context(), o.group)
		g := groups[o.group]
		shares := make([]int, len(g.Members))
		for i, m := range g.Members {
			if assigned, ok := m.Assigned.AsConsumer(); ok {
				for _, t := range assigned.Topics {
					if t.Topic == o.work {
						shares[i] = len(t.Partitions)
					}
				}
			}
		}
		return g.Protocol == protocol && len(shares) == members && slices.Max(shares)-slices.Min(shares) <= 1 &&
			len(g.AssignedPartitions()[o.work]) == int(o.doc.WorkQueue.Kafka.Partitions), fmt.Sprint(g.Protocol, shares, err)
	})
}

func TestWorkPartitionsAreSpreadEvenly(t *testing.T) {
	t.Parallel()
	o := newTopic(t, partitions(6), republish)
	var seen calls
	for i := range 6 {
		o.consume(redeliver.Config{}, seen.acking())
		o.untilEven("cooperative-sticky", i+1)
	}
}

// A Java leader that assigns by range ignores the partitions that members still own.
func TestGroupWithJavaDefaultsStaysCooperative(t *testing.T) {
	t.Parallel()
	o := newTopic(t, partitions(3), noReplayTopic)
	var seen calls
	o.consume(redeliver.Config{}, seen.acking())
	for range 2 {
		o.consume(redeliver.Config{}, seen.acking(), kgo.Balancers(kgo.RangeBalancer(), kgo.CooperativeStickyBalancer()))
	}
	o.untilEven("cooperative-sticky", 3)
}

// synced tells each assignment of its member.
type synced struct {
	kgo.GroupBalancer
	tell func(map[string][]int32)
}

func (b synced) ParseSyncAssignment(assignment []byte) (map[string][]int32, error) {
	got, err := b.GroupBalancer.ParseSyncAssignment(assignment)
	b.tell(got)
	return got, err
}

// Earlier releases offer only cooperative-sticky. The defaults of librdkafka include roundrobin.
func TestMemberWithOneBalancerTakesNoRunningRecord(t *testing.T) {
	t.Parallel()
	for _, b := range []kgo.GroupBalancer{kgo.CooperativeStickyBalancer(), kgo.RoundRobinBalancer()} {
		t.Run(b.ProtocolName(), func(t *testing.T) {
			t.Parallel()
			o := newTopic(t, partitions(2), noReplayTopic)
			o.produce(0, "a")
			o.produce(1, "b")
			var seen calls
			joined := make(chan struct{})
			patient := redeliver.Config{DrainTimeout: time.Minute}
			ours := o.consume(patient, seen.acking(func(context.Context, *redeliver.Message) redeliver.Outcome {
				select {
				case <-joined:
				case <-t.Context().Done():
				}
				return redeliver.Ack()
			}))
			seen.are(t, "a@0", "b@0")
			var once sync.Once
			other := o.consume(redeliver.Config{}, seen.acking(), kgo.Balancers(synced{b, func(got map[string][]int32) {
				once.Do(func() {
					if close(joined); len(got[o.work]) > 0 {
						t.Errorf("the new member got %v while their handlers ran", got)
					}
				})
			}}))
			o.untilEven(b.ProtocolName(), 2)
			testkit.Must(t, ours.Close())
			o.untilEven(b.ProtocolName(), 1)
			o.consume(redeliver.Config{}, seen.acking()) // the other one leads now
			o.untilEven(b.ProtocolName(), 2)
			testkit.Must(t, other.Close())
			o.untilEven("cooperative-sticky", 1)
			o.produce(0, "c")
			o.produce(1, "d")
			seen.are(t, "a@0", "b@0", "c@0", "d@0")
		})
	}
}

func TestFailedKeyPausesOnlyItsPartition(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ keys, records int }{"20 keys": {20, 40_000}, "one key": {1, 12_000}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := newTopic(t, partitions(2), sequenced, func(s *kafkatopology.Spec) { s.Retry.MaxRetries = 200 })
			bodies := make([]string, c.records)
			for i := range bodies {
				bodies[i] = fmt.Sprint(i%c.keys, "/", i)
			}
			o.produce(0, bodies...)
			var seen calls
			old := o.consume(redeliver.Config{}, func(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
				if string(m.Body) == bodies[0] {
					return redeliver.RetryAfter(time.Second, errBoom)
				}
				return seen.acking()(ctx, m)
			})
			conformance.WaitForHealth(t, old, redeliver.HealthDegraded, "is paused")
			o.produce(1, "other")
			testkit.WaitFor(t, func() (bool, string) {
				return slices.Contains(seen.all(), "other@0"), "the other partition waits"
			})
			testkit.Must(t, old.Close())
			o.consume(redeliver.Config{}, seen.acking())
			o.untilEmpty()
			if n := len(seen.all()); n != c.records+1 {
				t.Errorf("%d records were acked, want %d", n, c.records+1)
			}
		})
	}
}

func TestBurstOfAFailedKeyPausesNothing(t *testing.T) {
	t.Parallel()
	o := newTopic(t, partitions(6), sequenced)
	o.produce(0, append(numbered("a/", 4000), "b")...)
	var seen calls
	c := o.consume(redeliver.Config{}, seen.acking(first("a/", redeliver.RetryAfter(time.Hour, errBoom))))
	seen.are(t, "a/0@0", "b@0")
	conformance.WaitForHealth(t, c, redeliver.HealthOK, "")
}

func TestBacklogWithARetryIsHealthy(t *testing.T) {
	t.Parallel()
	o := newTopic(t, sequenced)
	o.produce(0, append([]string{"fails"}, slices.Repeat([]string{"a", "b", "c"}, 1000)...)...)
	var seen calls
	c := o.consume(redeliver.Config{}, seen.acking(first("fails", redeliver.RetryAfter(time.Hour, errBoom)),
		func(context.Context, *redeliver.Message) redeliver.Outcome {
			<-t.Context().Done()
			return redeliver.Ack()
		}))
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Held == 1 && s.Waiting > 990 })
	conformance.WaitForHealth(t, c, redeliver.HealthOK, "")
}

// offsetWarnings counts the log lines about a missing offset.
type offsetWarnings struct{ atomic.Int32 }

func (w *offsetWarnings) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "has no offset") {
		w.Add(1)
	}
	return len(line), nil
}

func TestHistoryWithoutAnOffsetIsAnnounced(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		existing, committed bool
		want                int32
	}{"expired": {true, false, 1}, "committed by the apply": {true, true, 0}, "new topic": {}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := newTopic(t)
			if c.existing {
				o = newTopic(t, func(s *kafkatopology.Spec) {
					s.Topic, s.ConsumerGroup, s.Existing, s.Partitions = o.work, o.work+"-other", true, 0
				})
			}
			if o.produce(0, "old"); c.committed {
				o.commit(0, "")
			}
			var (
				seen     calls
				warnings offsetWarnings
			)
			cfg := o.config(topology.AccessConsumer)
			cfg.Handler, cfg.Consumer.Logger = seen.acking(), slog.New(slog.NewTextHandler(&warnings, nil))
			o.run(kafka.Open(t.Context(), cfg))
			seen.are(t, "old@0")
			o.produce(0, "new")
			seen.are(t, "old@0", "new@0")
			if got := warnings.Load(); got != c.want {
				t.Errorf("%d warnings, want %d", got, c.want)
			}
		})
	}
}
