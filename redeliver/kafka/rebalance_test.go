package kafka_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// joinWatch tells whether a member waits for the answer to a JoinGroup request.
type joinWatch struct{ isJoining atomic.Bool }

func (w *joinWatch) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.JoinGroup.Int16() {
		w.isJoining.Store(true)
	}
}

func (w *joinWatch) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.JoinGroup.Int16() {
		w.isJoining.Store(false)
	}
}

// heartbeatCounter counts the answers to a member's heartbeats.
type heartbeatCounter struct{ atomic.Int32 }

var _ kgo.HookBrokerRead = (*heartbeatCounter)(nil)

func (c *heartbeatCounter) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.Heartbeat.Int16() {
		c.Add(1)
	}
}

func (o *topic) members() int {
	groups, _ := o.admin.DescribeGroups(o.t.Context(), o.group) // a failure shows no member
	return len(groups[o.group].Members)
}

// The rebalance waits for the killed member until the test ends.
func TestWorkIsCommittedWhileARebalanceWaits(t *testing.T) {
	t.Parallel()
	o := newTopic(t, partitions(2), noReplayTopic)
	o.options = []kgo.Opt{kgo.SessionTimeout(10 * time.Minute), kgo.RebalanceTimeout(10 * time.Minute)}
	var (
		seen calls
		wire cable
		join joinWatch
	)
	survivor := o.consume(redeliver.Config{}, seen.acking(), kgo.WithHooks(&join))
	o.consume(killable, seen.acking(), wire.option())
	o.untilEven("cooperative-sticky", 2)
	for p := range int32(2) {
		o.produce(p, "before")
	}
	o.untilEmpty()
	wire.cut(true)
	newcomer := o.consume(redeliver.Config{}, seen.acking())
	testkit.WaitFor(t, func() (bool, string) { return join.isJoining.Load(), "the survivor does not rejoin" })
	for p := range int32(2) {
		o.produce(p, numbered("during", 50)...)
	}
	conformance.WaitForStats(t, survivor, func(s redeliver.Stats) bool { return s.Acked == 51 })
	testkit.Must(t, errors.Join(survivor.Close(), newcomer.Close()))
	if left, err := o.left(); left != 50 || err != nil {
		t.Errorf("%d records are left (%v), want the killed member's 50", left, err)
	}
	if n := o.members(); n != 1 {
		t.Errorf("the group has %d members, want only the killed member", n)
	}
}

func TestRunReportsUncommittedAcks(t *testing.T) {
	t.Parallel()
	o := newTopic(t)
	var wire cable
	c := o.consume(killable, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if string(m.Body) == "uncommitted" {
			wire.cut(true)
		}
		return redeliver.Ack()
	}, wire.option())
	o.produce(0, "committed")
	o.untilEmpty()
	o.produce(0, "uncommitted")
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Acked == 2 })
	err := c.Close()
	if _, ok := errors.AsType[*redeliver.DrainError](err); !ok || !strings.Contains(err.Error(), " 1 finished message") {
		t.Errorf("Close returned %v", err)
	}
}

// The jobs outlast half of the client's default rebalance timeout.
func TestRebalanceWaitsForLongJobsAndOthersFlow(t *testing.T) {
	t.Parallel()
	protocols(t, func(t *testing.T, protocol []kgo.Opt) {
		t.Helper()
		const count = 6
		o := newTopic(t, partitions(count), noReplayTopic)
		o.options = protocol
		var seen calls
		release := make(chan struct{})
		handler := seen.acking(func(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
			if strings.HasPrefix(string(m.Body), "long") {
				select {
				case <-release:
				case <-ctx.Done():
					t.Errorf("%s was cancelled: %v", m.Body, context.Cause(ctx))
				}
			}
			return redeliver.Ack()
		})
		patient := redeliver.Config{DrainTimeout: 5 * time.Minute}
		o.consume(patient, handler)
		for p := range int32(count) {
			o.produce(p, fmt.Sprint("long", p))
		}
		seen.are(t, firstAttempts(numbered("long", count))...)
		o.consume(patient, handler)
		o.consume(patient, handler)
		time.Sleep(35 * time.Second)
		for p := range int32(count) {
			o.produce(p, fmt.Sprint("quick", p))
		}
		testkit.WaitFor(t, func() (bool, string) {
			flowing := slices.DeleteFunc([]progress.State{
				o.committed(0), o.committed(1), o.committed(2), o.committed(3), o.committed(4), o.committed(5),
			}, func(s progress.State) bool { return !s.Settled(1) })
			return len(flowing) >= count/3, fmt.Sprint("the partitions that stay do not flow: ", seen.all())
		})
		close(release)
		o.untilEmpty()
		seen.are(t, firstAttempts(slices.Concat(numbered("long", count), numbered("quick", count)))...)
	})
}

// copyWatch is called before each write of a copy.
type copyWatch func()

func (w copyWatch) OnProduceRecordBuffered(*kgo.Record) { w() }

// A long delay moves a record from one hold topic to the next without a handler call.
func TestRebalanceWaitsForACopyBetweenHoldTopics(t *testing.T) {
	t.Parallel()
	o := newTopic(t, republish, noReplayTopic, func(s *kafkatopology.Spec) {
		s.Retry.Delays = []time.Duration{time.Second}
	})
	o.options = []kgo.Opt{kgo.Balancers(kgo.RangeBalancer())} // a rebalance revokes every partition
	var (
		seen       calls
		copies     atomic.Int32
		heartbeats heartbeatCounter
	)
	release := make(chan struct{})
	handler := seen.acking(first("late", redeliver.RetryAfter(12*time.Second, errors.New("not yet"))))
	o.consume(redeliver.Config{}, handler, kgo.WithHooks(&heartbeats, copyWatch(func() {
		if copies.Add(1) == 2 {
			<-release
		}
	})))
	o.produce(0, "late")
	testkit.WaitFor(t, func() (bool, string) { return copies.Load() == 2, "the record has not left its first hold" })
	o.consume(redeliver.Config{}, handler)
	testkit.WaitFor(t, func() (bool, string) { return o.members() == 2, "the second consumer has not joined" })

	// The second answer at the latest announces the rebalance. During the others, a consumer that did not wait for its
	// copy would hand the partition over.
	atJoin := heartbeats.Load()
	testkit.WaitFor(t, func() (bool, string) { return heartbeats.Load() >= atJoin+10, "the heartbeats have stopped" })
	close(release)
	seen.are(t, "late@0", "late@1")
	o.untilEmpty()
	seen.are(t, "late@0", "late@1")
}
