package redeliver_test

import (
	"context"
	"errors"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const bridgeEvent = `{"version":"0","id":"e1","detail-type":"Placed","source":"shop","time":"2026-01-02T03:04:05Z",
  "resources":[],"detail":{"id":"o1","article":"tea"}}`

type placed struct{ ID, Article string }

func TestUnwrapEventBridge(t *testing.T) {
	t.Parallel()
	for body, kind := range map[string]string{bridgeEvent: "Placed", `{"id":"o1","article":"tea","detail-type":"x"}`: ""} {
		handler := redeliver.JSON(func(_ context.Context, p placed, m *redeliver.Message) redeliver.Outcome {
			if p != (placed{"o1", "tea"}) || m.Type != kind || kind != "" && m.Headers["eventbridge-id"] != "e1" {
				t.Errorf("%s: the handler got %+v in %+v", body, p, m)
			}
			return redeliver.Ack()
		})
		msg := &redeliver.Message{Body: []byte(body)}
		o := redeliver.UnwrapEventBridge(handler).Handle(t.Context(), msg)
		if o.Kind() != redeliver.OutcomeAck || string(msg.Body) != body {
			t.Errorf("%s: outcome %v; the message is now %+v", body, o, msg)
		}
	}
}

func decodeEventAs[T any]() error {
	_, err := redeliver.JSONCodec[T]{}.Decode(&redeliver.Message{Body: []byte(bridgeEvent)})
	return err
}

func TestEventIsRefusedOnlyForTheTypeOfItsDetail(t *testing.T) {
	t.Parallel()
	for _, err := range []error{decodeEventAs[placed](), decodeEventAs[*placed]()} {
		if !errors.Is(err, redeliver.ErrEventBridgeEnvelope) {
			t.Errorf("error %v, want ErrEventBridgeEnvelope", err)
		}
	}
	type whole struct {
		ID     string
		Detail placed
	}
	err := errors.Join(decodeEventAs[whole](), decodeEventAs[map[string]any](), decodeEventAs[struct{}](),
		decodeEventAs[struct{ Source, Time string }]())
	if err != nil {
		t.Error(err)
	}
}
