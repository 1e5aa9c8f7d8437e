package loss_test

import (
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// expectRefusedDelete checks that a plan and an apply each refuse to delete a queue because of its messages.
func expectRefusedDelete(tp *topic, q topology.ManifestQueue) {
	tp.t.Helper()
	planErr, applyErr := tp.deleteQueue(q)
	for step, err := range map[string]error{"plan": planErr, "apply": applyErr} {
		if err == nil || !strings.Contains(err.Error(), "message") {
			tp.t.Fatalf("queue %q has a message, and the %s of its deletion returned %v", q.Name, step, err)
		}
	}
}

func deleteRefusesReadyMessages(tp *topic) {
	tp.publish("ack 1")
	expectRefusedDelete(tp, tp.work)
	tp.publish("ack 2") // the refusal has restored the queue's routes
	tp.expect(tp.work, "ack 1", "ack 2")
}

func deleteRefusesUnackedMessages(tp *topic) {
	tp.publish("block 1")
	c := tp.consume()
	tp.awaitCalls(1, "block 1")
	expectRefusedDelete(tp, tp.work)
	tp.unblock()
	c.stop()
	tp.expect(tp.work, "block 1")
}

func deleteRefusesWaitingRetries(tp *topic) {
	tp.publish("retry 1", "ack 1")
	c := tp.consume()
	c.await(1, acked)
	c.await(1, postponed)
	c.stop()
	expectRefusedDelete(tp, tp.work)
	tp.expect(tp.work, "retry 1")
}

func deleteRefusesDeadLetters(tp *topic) {
	tp.deadLetter("reject 1", "park 1")
	expectRefusedDelete(tp, tp.dead)
	expectRefusedDelete(tp, tp.parked)
	tp.expect(tp.dead, "reject 1")
	tp.expect(tp.parked, "park 1")
}

func deleteAcceptsAnEmptyQueue(tp *topic) {
	tp.publish("ack 1")
	c := tp.consume()
	c.await(1, acked)
	c.stop()
	tp.expect(tp.work)
	planErr, applyErr := tp.deleteQueue(tp.work)
	testkit.Must(tp.t, planErr)
	testkit.Must(tp.t, applyErr)
}
