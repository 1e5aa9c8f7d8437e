package handlers

import (
	"context"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

func TestInsertClicks(t *testing.T) {
	t.Parallel()
	broker := redelivertest.New(t, redelivertest.Manifest(t, redelivertest.Topic{}))
	var inserts [][]Click
	broker.Consume(InsertClicks(func(_ context.Context, rows []Click) error {
		inserts = append(inserts, rows)
		return nil
	}))
	for _, body := range []string{`{"id": "a"}`, "not JSON", `{"id": "b"}`} {
		broker.Publish(redeliver.Message{Body: []byte(body)})
	}
	broker.Finish()
	if len(inserts) != 1 || len(inserts[0]) != 2 || len(broker.Dead()) != 1 {
		t.Errorf("inserted %v, and dead-lettered %v", inserts, broker.Dead())
	}
}

func TestRecordHeartbeats(t *testing.T) {
	t.Parallel()
	broker := redelivertest.New(t, redelivertest.Manifest(t, redelivertest.Topic{}))
	var seconds int64
	broker.Consume(redeliver.Config{}, RecordHeartbeats(func(_ context.Context, beat *Heartbeat) error {
		seconds = beat.GetSeconds()
		return nil
	}))
	broker.Publish(redeliver.Message{Body: []byte{0x08, 42}}, redeliver.Message{Body: []byte{0xff}})
	if dead := broker.Dead(); len(dead) != 1 || seconds != 42 {
		t.Errorf("recorded %d, and dead-lettered %v", seconds, dead)
	}
}
