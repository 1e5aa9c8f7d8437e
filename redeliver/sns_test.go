package redeliver_test

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const notification = `{
  "Type" : "Notification", "MessageId" : "1", "TopicArn" : "arn:aws:sns:us-east-1:000000000000:orders",
  "Message" : "{\"article\":\"tea\"}", "Timestamp" : "2026-01-02T03:04:05.678Z",
  "MessageAttributes" : {"shop" : {"Type":"String","Value":"north"}, "seal" : {"Type":"Binary","Value":"AP8="}}
}`

// purchase has fields that an envelope fills by chance.
type purchase struct{ Article, Type, Timestamp string }

func TestUnwrapSNS(t *testing.T) {
	t.Parallel()
	for body, want := range map[string]map[string]any{
		notification:                       {"own": "kept", "shop": "north", "seal": []byte{0, 255}},
		`{"article":"tea"}`:                {"own": "kept"},
		`{"article":"tea","TopicArn":"x"}`: {"own": "kept"},
	} {
		msg := &redeliver.Message{Body: []byte(body), Headers: map[string]any{"own": "kept"}}
		outcome := redeliver.UnwrapSNS(redeliver.JSON(func(_ context.Context, p purchase, m *redeliver.Message) redeliver.Outcome {
			if p != (purchase{Article: "tea"}) || !reflect.DeepEqual(m.Headers, want) {
				t.Errorf("%s: the handler got %+v with headers %v", body, p, m.Headers)
			}
			return redeliver.Ack()
		})).Handle(t.Context(), msg)
		if outcome.Kind() != redeliver.OutcomeAck || string(msg.Body) != body || len(msg.Headers) != 1 {
			t.Errorf("%s: outcome %v; the message is now %+v", body, outcome, msg)
		}
	}
}

func TestUnwrapSNSReadsTheContentType(t *testing.T) {
	t.Parallel()
	for _, value := range []string{`text/csv`, `\"text/csv\"`} {
		body := strings.NewReplacer("shop", "contentType", "north", value).Replace(notification)
		redeliver.UnwrapSNS(redeliver.HandlerFunc(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			if m.ContentType != "text/csv" {
				t.Errorf("%s gives %q", value, m.ContentType)
			}
			return redeliver.Ack()
		})).Handle(t.Context(), &redeliver.Message{Body: []byte(body)})
	}
}

func outcomeAs[T any](ctx context.Context) redeliver.Outcome {
	ack := func(context.Context, T, *redeliver.Message) redeliver.Outcome { return redeliver.Ack() }
	return redeliver.JSON(ack).Handle(ctx, &redeliver.Message{Body: []byte(notification)})
}

func TestEnvelopeIsParkedUnlessTheTypeReadsIt(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]redeliver.Outcome{"struct": outcomeAs[purchase](t.Context()), "pointer": outcomeAs[*purchase](t.Context())} {
		if o.Kind() != redeliver.OutcomePark || !errors.Is(o.Err(), redeliver.ErrSNSEnvelope) {
			t.Errorf("%s: outcome %v, want Park with ErrSNSEnvelope", name, o)
		}
	}
	for name, o := range map[string]redeliver.Outcome{
		"envelope": outcomeAs[struct{ Message string }](t.Context()),
		"map":      outcomeAs[map[string]any](t.Context()),
		"nothing":  outcomeAs[struct{}](t.Context()),
	} {
		if o.Kind() != redeliver.OutcomeAck {
			t.Errorf("%s: outcome %v, want Ack", name, o)
		}
	}
}
