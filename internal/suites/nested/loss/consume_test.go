package loss_test

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// waitingRetriesStay acks the neighbours of waiting messages. An ack, a commit or a trim must not cover the latter,
// neither in the consumer that failed them nor in the next.
func waitingRetriesStay(tp *topic) {
	tp.publish("ack 1", "retry 1", "ack 2", "ack 3", "defer 1", "retry 2", "ack 4", "ack 5")
	c := tp.consume()
	c.await(5, acked)
	c.await(3, postponed)
	c.stop()
	tp.expect(tp.work, "retry 1", "retry 2", "defer 1")

	tp.publish("ack 6", "retry 3", "ack 7")
	c = tp.consume()
	tp.awaitCalls(1, "retry 3")
	c.await(2, acked)
	c.stop()
	tp.expect(tp.work, "retry 1", "retry 2", "retry 3", "defer 1")
}

// withOneQuickRetry returns the variant with the shortest delay that every broker has.
func withOneQuickRetry(v variant) variant {
	v.MaxRetries, v.Delays = 1, []time.Duration{time.Second}
	return v
}

// retriesReturn follows one message to its ack, and another to the end of its retries.
func retriesReturn(tp *topic) {
	tp.publish("flaky 1", "retry 1")
	c := tp.consume()
	tp.awaitCalls(2, "flaky 1", "retry 1")
	c.await(1, acked)
	c.await(1, failed)
	tp.awaitDeadLetters("retry 1")
	c.stop()
	tp.expect(tp.dead, "retry 1")
	tp.expect(tp.work)
}

func failedMessagesReachTheirQueues(tp *topic) {
	tp.publish("reject 1", "ack 1", "park 1", "reject 2", "park 2", "ack 2")
	c := tp.consume()
	c.await(4, failed)
	tp.awaitDeadLetters("reject 1", "reject 2")
	c.await(2, acked)
	c.stop()
	tp.expect(tp.dead, "reject 1", "reject 2")
	tp.expect(tp.parked, "park 1", "park 2")
	tp.expect(tp.work)
}

// occupy starts a consumer that has waiting, running and prefetched messages, and returns their bodies. One running
// handler ignores its context. A later neighbour of the first running message is acked.
func occupy(tp *topic) (consumer, []string) {
	tp.t.Helper()
	tp.publish("retry 1", "hang 1", "ack 1")
	c := tp.consume()
	tp.awaitCalls(1, "retry 1", "hang 1")
	c.await(1, acked)
	tp.publish("block 1", "block 2", "block 3")
	c.await(6, delivered)
	return c, []string{"retry 1", "hang 1", "block 1", "block 2", "block 3"}
}

// shutdownKeepsMessages lets a shutdown run into its deadline.
func shutdownKeepsMessages(tp *topic) {
	tp.config.DrainTimeout = time.Second
	c, unfinished := occupy(tp)
	c.stop()
	tp.expectAtLeast(tp.withHoldQueues(), unfinished...)
}

func lostConnectionKeepsMessages(tp *topic) {
	c, unfinished := occupy(tp)
	tp.disconnect()
	tp.unblock()
	tp.publish("ack 2")
	tp.awaitCalls(1, "ack 2")
	c.stop()
	tp.expectAtLeast(tp.withHoldQueues(), unfinished...)
}

// refusedAndAccepted returns bodies that start with verb, and those of them that a broker refuses.
func refusedAndAccepted(verb string, how refusal) (all, refused []string) {
	refused = []string{verb + " " + refusedMark + " 1", verb + " " + refusedMark + " 2"}
	if how != refuseSome {
		return refused, refused
	}
	return []string{verb + " 1", refused[0], verb + " 2", refused[1], verb + " 3"}, refused
}

func refusedCopyKeepsTheOriginal(tp *topic, how refusal) {
	rejected, refusedRejects := refusedAndAccepted("reject", how)
	parked, refusedParks := refusedAndAccepted("park", how)
	all, refused := slices.Concat(rejected, parked), slices.Concat(refusedRejects, refusedParks)
	tp.publish(append(all, "ack 1")...)
	r, err := tp.open(tp)
	tp.refuse(tp.dead, how)
	tp.refuse(tp.parked, how)
	c := tp.run(r, err)
	tp.awaitCalls(1, all...)
	c.await(1, acked)
	c.await(len(all), func(s redeliver.Stats) uint64 { return failed(s) + s.SetAsideFailed })
	if n := int(failed(c.Stats())); n > len(all)-len(refused) {
		tp.t.Fatalf("%d messages count as dead-lettered or parked, but the broker refused %q of %q", n, refused, all)
	}
	c.stop()
	tp.expectAtLeast(tp.withHoldQueues(), refused...)
	if how == refuseSome {
		tp.expectAtLeast([]topology.ManifestQueue{tp.work, tp.dead, tp.parked}, all...)
	}
}

func refusedHoldKeepsTheOriginal(tp *topic, how refusal) {
	_, refused := refusedAndAccepted("retry", how)
	tp.publish(append(refused, "ack 1")...)
	r, err := tp.open(tp)
	for _, q := range tp.contract.HoldQueues {
		tp.refuse(q.ManifestQueue, how)
	}
	c := tp.run(r, err)
	c.await(1, acked)
	c.await(len(refused), func(s redeliver.Stats) uint64 { return uint64(s.Held) + s.Republished })
	if n := c.Stats().Republished; n > 0 {
		tp.t.Fatalf("%d messages count as republished, but the broker refused all", n)
	}
	c.stop()
	tp.expectAtLeast([]topology.ManifestQueue{tp.work}, refused...)
}

func failedDeadHandlerKeepsDeadLetters(tp *topic) {
	all := []string{"reject again 1", "reject 1", "reject again 2", "reject 2"}
	tp.deadLetter(all...)
	c := tp.run(tp.openDead(func(_ context.Context, m *redeliver.DeadMessage) error {
		tp.recordCall(m.Body)
		if strings.Contains(string(m.Body), "again") {
			return errHandler
		}
		return nil
	}))
	tp.awaitCalls(2, all...)
	c.await(2, acked)
	c.stop()
	tp.expect(tp.dead, "reject again 1", "reject again 2")
}
