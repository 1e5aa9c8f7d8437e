package rmqtransfer

import (
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

// stallLog makes every write of a quorum queue wait up to half a second, as a busy disk does.
const stallLog = `spawn(fun Stall() -> sys:suspend(ra_log_wal), timer:sleep(500), sys:resume(ra_log_wal), timer:sleep(1), Stall() end).`

// TestMoveOnSlowDisk: the last acks of a move reach a quorum queue that commits slowly.
func TestMoveOnSlowDisk(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Dedicated(t, rmqtest.Options{}))
	y.declare("from", queueKinds["quorum"])
	y.declare("to", queueKinds["quorum"])
	ids := y.fill("from", 500)
	if _, err := y.b.Control(t.Context(), "eval", stallLog); err != nil {
		t.Fatal(err)
	}
	if r, err := Move(t.Context(), y.options("from", "to")); err != nil || r.Moved != 500 {
		t.Fatalf("%+v %v", r, err)
	}

	// These confirms come after the queue has requeued whatever the closed channel left unacked.
	for range 3 {
		rmqtest.Publish(t, y.b, y.vhost, "", "from", amqp091.Publishing{})
	}
	if q, err := rmqtest.Channel(t, y.b, y.vhost).QueueDeclarePassive("from", true, false, false, false, nil); err != nil || q.Messages != 3 {
		t.Errorf("the source has %d messages, want only the 3 published after the move: %v", q.Messages, err)
	}
	rmqtest.WaitDepth(t, y.b, y.vhost, "to", len(ids))
}
