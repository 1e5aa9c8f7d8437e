package redeliver

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"maps"
)

// ErrEventBridgeEnvelope is why [JSONCodec] refuses an Amazon EventBridge event if the target Go type matches the
// event's "detail" field instead of the whole event. The message is parked, because the handler would get the event's
// id and none of the detail.
var ErrEventBridgeEnvelope = errors.New("it is an Amazon EventBridge event; wrap the handler in " +
	`redeliver.UnwrapEventBridge, or set input_path = "$.detail" on the rule's target`)

// UnwrapEventBridge is a [Middleware] for a queue that is the target of an Amazon EventBridge rule. The handler gets
// the event's detail as the body, and its detail-type as the message's Type. The headers eventbridge-id,
// eventbridge-source and eventbridge-time have those fields. Other messages pass unchanged. Dead letters keep their
// envelope.
func UnwrapEventBridge(next Handler) Handler {
	return HandlerFunc(func(ctx context.Context, msg *Message) Outcome {
		e, ok := parseBridgeEvent(msg.Body)
		if !ok {
			return next.Handle(ctx, msg)
		}
		inner := *msg
		inner.Body, inner.Type = e.Detail, e.Type
		inner.Headers = map[string]any{"eventbridge-id": e.ID, "eventbridge-source": e.Source, "eventbridge-time": e.Time}
		maps.Copy(inner.Headers, msg.Headers)
		return next.Handle(ctx, &inner)
	})
}

// bridgeEvent is an event of Amazon EventBridge.
type bridgeEvent struct {
	ID     string          `json:"id,omitempty"`
	Source string          `json:"source,omitempty"`
	Time   string          `json:"time,omitempty"`
	Type   string          `json:"detail-type"`
	Detail json.RawMessage `json:"detail"`
}

func parseBridgeEvent(body []byte) (*bridgeEvent, bool) {
	if !bytes.Contains(body, []byte(`"detail-type"`)) {
		return nil, false
	}
	e := new(bridgeEvent)
	return e, json.Unmarshal(body, e) == nil && e.Type != "" && e.Source != "" && e.Detail != nil
}

// needsEventBridgeUnwrap reports whether the body is an event, and T describes its detail instead of the event.
func needsEventBridgeUnwrap[T any](body []byte) bool {
	e, ok := parseBridgeEvent(body)
	if !ok {
		return false
	}
	envelopeJSON, err := json.Marshal(bridgeEvent{Type: e.Type, Detail: e.Detail})
	return err == nil && setsNoField[T](envelopeJSON) && !setsNoField[T](e.Detail)
}
