package redeliver

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"
)

// ErrSNSEnvelope is why [JSONCodec] refuses a notification of Amazon SNS that is still in its envelope. The message is
// parked: decoded as it is, it would reach the handler as an empty value.
var ErrSNSEnvelope = errors.New("it is an Amazon SNS envelope; wrap the handler in redeliver.UnwrapSNS, " +
	"or set raw_message_delivery on the subscription")

// UnwrapSNS is a [Middleware] for a queue that subscribes to an Amazon SNS topic without raw message delivery. The
// handler gets the published message as the body, and its attributes among the headers: binary ones as bytes, all
// others as text. Other messages pass unchanged. Dead letters keep their envelope. The signature is not checked.
func UnwrapSNS(next Handler) Handler {
	return HandlerFunc(func(ctx context.Context, msg *Message) Outcome {
		e, ok := envelopeOf(msg.Body)
		if !ok {
			return next.Handle(ctx, msg)
		}
		inner := *msg
		inner.Body = []byte(*e.Message)
		inner.Headers = make(map[string]any, len(msg.Headers)+len(e.MessageAttributes))
		maps.Copy(inner.Headers, msg.Headers)
		for name, attribute := range e.MessageAttributes {
			inner.Headers[name] = attribute.Value
			if attribute.Type != "Binary" {
				continue
			}
			if value, err := base64.StdEncoding.DecodeString(attribute.Value); err == nil {
				inner.Headers[name] = value
			}
		}
		return next.Handle(ctx, &inner)
	})
}

// envelope is a notification of Amazon SNS.
type envelope struct {
	Type, TopicArn    string
	Message           *string
	MessageAttributes map[string]struct{ Type, Value string }
}

func envelopeOf(body []byte) (*envelope, bool) {
	if !bytes.Contains(body, []byte(`"TopicArn"`)) {
		return nil, false
	}
	e := new(envelope)
	return e, json.Unmarshal(body, e) == nil && e.Type == "Notification" && e.TopicArn != "" && e.Message != nil
}

// missesEnvelope reports whether the body is an envelope, and T is not made for one: it reads neither the topic nor the
// message.
func missesEnvelope[T any](body []byte) bool {
	e, ok := envelopeOf(body)
	if !ok {
		return false
	}
	core, err := json.Marshal(map[string]string{"TopicArn": e.TopicArn, "Message": *e.Message})
	return err == nil && ignores[T](core)
}

// ignores reports whether T has fields, and a JSON object sets none of them.
func ignores[T any](object []byte) bool {
	var empty, read T
	if errors.Join(json.Unmarshal([]byte("{}"), &empty), json.Unmarshal(object, &read)) != nil {
		return false
	}
	value := fmt.Sprintf("%#v", read)
	return value == fmt.Sprintf("%#v", empty) && !strings.HasSuffix(value, "{}") // a type without fields expects nothing
}
