package redeliver

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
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
		e, ok := parseEnvelope(msg.Body)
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
		for _, name := range topology.ContentTypeHeaders {
			unquoted, _ := strconv.Unquote(e.MessageAttributes[name].Value) // Spring Cloud Stream writes a JSON string
			inner.ContentType = cmp.Or(inner.ContentType, unquoted, e.MessageAttributes[name].Value)
		}
		for _, name := range topology.ContentEncodingHeaders {
			inner.ContentEncoding = cmp.Or(inner.ContentEncoding, e.MessageAttributes[name].Value)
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

func parseEnvelope(body []byte) (*envelope, bool) {
	if !bytes.Contains(body, []byte(`"TopicArn"`)) {
		return nil, false
	}
	e := new(envelope)
	return e, json.Unmarshal(body, e) == nil && e.Type == "Notification" && e.TopicArn != "" && e.Message != nil
}

// needsSNSUnwrap reports whether the body is an SNS envelope that T does not expect: T decodes neither TopicArn nor
// Message.
func needsSNSUnwrap[T any](body []byte) bool {
	e, ok := parseEnvelope(body)
	if !ok {
		return false
	}
	envelopeJSON, err := json.Marshal(map[string]string{"TopicArn": e.TopicArn, "Message": *e.Message})
	return err == nil && setsNoField[T](envelopeJSON)
}

// setsNoField reports whether T has fields, and a JSON object sets none of them.
func setsNoField[T any](object []byte) bool {
	var empty, decoded T
	if errors.Join(json.Unmarshal([]byte("{}"), &empty), json.Unmarshal(object, &decoded)) != nil {
		return false
	}
	value := fmt.Sprintf("%#v", decoded)
	return value == fmt.Sprintf("%#v", empty) && !strings.HasSuffix(value, "{}") // a type without fields expects nothing
}
