package conformance

import (
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// keyHeader is the header with a message's ordering key. A sequenced topic handles the messages of each key in order.
const keyHeader = "customer"

// orderScenes returns the test cases for the order of messages.
func orderScenes() []scene {
	var all []scene
	addSequenced := func(name string, onFailure redeliver.SequenceFailure, run func(w *world, cfg redeliver.Config)) {
		all = append(all, scene{
			name:      "sequence/" + name,
			skip:      func(v variant) bool { return v.strategy != topology.InPlace && !v.fifo || v.convention != "" },
			configure: func(s *rmqtopology.Spec) { s.Sequenced = true },
			run: func(w *world) {
				sequence := redeliver.Sequence{Key: redeliver.KeyFromHeader(keyHeader), OnFailure: onFailure}
				if w.v.capabilities.NativeOrderKey {
					sequence.Key = nil
				}
				run(w, redeliver.Config{Sequence: &sequence})
			},
		})
	}
	retry, ack := redeliver.Retry(errBoom), redeliver.Ack()
	addSequenced("retried", "", func(w *world, cfg redeliver.Config) {
		w.runStories(cfg,
			story{id: "a1", key: "a", outcomes: outcomeList(retry, retry, ack)},
			story{id: "a2", key: "a", outcomes: outcomeList(ack)},
			story{id: "b1", key: "b", outcomes: outcomeList(ack)})
		w.checkOrder("a1", "a1", "a1", "a2")
		// Check that another key does not wait for a1. This needs the simulated clock: on a real broker, a1's retries
		// may be over before b1 is published.
		if w.Exact() {
			w.checkOrder("b1", "a2")
		}
	})
	addSequenced("skip", redeliver.SkipFailed, func(w *world, cfg redeliver.Config) {
		w.runStories(cfg,
			story{id: "a1", key: "a", outcomes: outcomeList(retry, redeliver.Reject(errBoom))},
			story{id: "a2", key: "a", outcomes: outcomeList(ack)},
			story{id: "b1", key: "b", outcomes: outcomeList(ack)})
		w.checkOrder("a1", "a1", "a2")
	})
	addSequenced("fail all", redeliver.FailAll, failAll)
	addSequenced("deferred", "", deferredInSequence)
	return append(all, scene{
		name:      "priority of a deferred copy",
		skip:      func(v variant) bool { return !v.hasHoldQueues() || v.convention != topology.RabbitKit },
		configure: func(s *rmqtopology.Spec) { maxPriority := 5; s.MaxPriority = &maxPriority },
		run: func(w *world) {
			retried, deferred := redeliver.RetryAfter(w.v.holdFrom(), errBoom), redeliver.DeferFor(w.v.holdFrom())
			w.runStories(redeliver.Config{},
				story{id: "a", priority: 2, outcomes: outcomeList(retried, deferred, deferred, retried, ack)})
			var priorities []uint8
			for _, c := range w.history.calls["a"] {
				priorities = append(priorities, c.msg.Priority)
			}
			if want := []uint8{2, 2, 5, 5, 2}; !slices.Equal(priorities, want) {
				w.t.Errorf("handled with the priorities %v, want %v", priorities, want)
			}
		},
	})
}

// checkOrder checks that the handler got these messages in this order. Other calls may come between them.
func (w *world) checkOrder(ids ...string) {
	w.t.Helper()
	next := 0
	for _, id := range w.history.order {
		if next < len(ids) && id == ids[next] {
			next++
		}
	}
	if next < len(ids) {
		w.t.Errorf("handled in the order %q, want %q among that", w.history.order, ids)
	}
}

// failAll checks that the successors of a permanently failed message are dead-lettered without reaching a handler.
func failAll(w *world, cfg redeliver.Config) {
	ack := outcomeList(redeliver.Ack())
	all := []story{
		{id: "a1", key: "a", outcomes: outcomeList(redeliver.Reject(errBoom))},
		{id: "a2", key: "a", outcomes: ack},
		{id: "a3", key: "a", outcomes: ack},
		{id: "b1", key: "b", outcomes: ack},
	}
	c := w.consume(cfg, all...)
	for _, s := range all {
		w.publish(s)
	}
	w.untilEnded(all...)
	w.awaitMessages(w.manifest.DeadLetter, []string{"a1", "a2", "a3"})
	w.closeAndCheckEmpty(c)
	w.checkStats(c.Stats(), redeliver.Stats{Delivered: 4, Handled: 2, Acked: 1, DeadLettered: 3})
}

// deferredInSequence checks that a deferred message of a sequenced topic spends a retry, because later messages with
// its key wait for it. A short deferral on SQS spends none.
func deferredInSequence(w *world, cfg redeliver.Config) {
	all := []story{
		{id: "a1", key: "a", outcomes: outcomeList(redeliver.Defer(), redeliver.Ack())},
		{id: "a2", key: "a", outcomes: outcomeList(redeliver.Ack())},
	}
	c := w.consume(cfg, all...)
	for _, s := range all {
		w.publish(s)
	}
	w.untilEnded(all...)
	w.closeAndCheckEmpty(c)
	w.checkOrder("a1", "a1", "a2")

	wantCount, wantStats := 1, redeliver.Stats{Delivered: 2, Handled: 3, Acked: 2, Retried: 1}
	if w.v.capabilities.DeferCounts() {
		wantCount, wantStats = 0, redeliver.Stats{Delivered: 2, Handled: 3, Acked: 2, Deferred: 1}
	}
	if got := w.history.calls["a1"][1].msg.RetryCount; got != wantCount {
		w.t.Errorf("the deferred message came back with the retry count %d, want %d", got, wantCount)
	}
	w.checkStats(c.Stats(), wantStats)
}
