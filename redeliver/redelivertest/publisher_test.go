package redelivertest_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

func TestPublisherDelays(t *testing.T) {
	t.Parallel()
	const refused, day = -1, 24 * time.Hour
	ladder, onSQS := redelivertest.Topic{Strategy: "republish"}, redelivertest.Topic{Broker: "sqs"} // 5s, 30s, 2m
	for name, tc := range map[string]struct {
		topic       redelivertest.Topic
		delay, want time.Duration
	}{
		"none":                  {redelivertest.Topic{}, 0, 0},
		"in the past":           {redelivertest.Topic{}, -time.Hour, 0},
		"no ladder":             {redelivertest.Topic{}, time.Second, refused},
		"a tier":                {ladder, 5 * time.Second, 5 * time.Second},
		"between tiers":         {ladder, 5*time.Second + 1, 30 * time.Second},
		"hops":                  {ladder, time.Hour + time.Second, time.Hour + 5*time.Second},
		"hops, hybrid":          {redelivertest.Topic{Strategy: "hybrid"}, time.Hour + time.Second, time.Hour + time.Second},
		"over a year":           {ladder, 367 * day, refused},
		"acemq":                 {redelivertest.Topic{Strategy: "republish", Convention: "acemq"}, time.Minute, 2 * time.Minute},
		"acemq does not hop":    {redelivertest.Topic{Strategy: "republish", Convention: "acemq"}, time.Hour, refused},
		"sqs":                   {onSQS, 1001 * time.Millisecond, 2 * time.Second},
		"sqs, longest":          {onSQS, 15 * time.Minute, 15 * time.Minute},
		"sqs, too long":         {onSQS, 15*time.Minute + 1, refused},
		"sqs, beyond retention": {redelivertest.Topic{Broker: "sqs", Retention: 10 * time.Minute, MaxRetries: 1}, 10 * time.Minute, refused},
		"sqs, fifo":             {redelivertest.Topic{Broker: "sqs", Sequenced: true}, time.Second, refused},
		"sequenced":             {redelivertest.Topic{Sequenced: true}, time.Second, refused},
		"shards, without delay": {redelivertest.Topic{Sequenced: true, Convention: "shove", Shards: 3}, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := redelivertest.New(t, redelivertest.Manifest(t, tc.topic))
			start, msg, cfg := b.Now(), redeliver.Outgoing{Body: []byte("order"), Delay: tc.delay}, redeliver.Config{}
			if tc.topic.Sequenced {
				msg.OrderingKey = "customer"
				if tc.topic.Broker == "" {
					cfg.Sequence = &redeliver.Sequence{Key: redeliver.KeyFromHeader(redeliver.OrderingKeyHeader)}
				}
			}
			var waited []time.Duration
			b.Consume(cfg, redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome {
				waited = append(waited, b.Now().Sub(start))
				return redeliver.Ack()
			}))
			err := b.Publisher(redeliver.PublisherConfig{}).Publish(t.Context(), msg)
			b.Advance(2 * time.Hour)
			if tc.want == refused {
				if !errors.Is(err, redeliver.ErrUnsupportedDelay) || len(waited) > 0 {
					t.Errorf("got %v; handled after %v", err, waited)
				}
			} else if err != nil || len(waited) != 1 || waited[0] != tc.want {
				t.Errorf("got %v; handled after %v, want %s", err, waited, tc.want)
			}
		})
	}
}

// Neither a delay nor the headers of a received message use up a new message's retries.
func TestPublishedMessageStartsFresh(t *testing.T) {
	t.Parallel()
	b := redelivertest.New(t, redelivertest.Manifest(t, redelivertest.Topic{Strategy: "republish", MaxRetries: 2, GiveUpAfter: 10 * time.Minute}))
	calls := 0
	b.Consume(redeliver.Config{}, redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome {
		calls++
		return redeliver.Retry(errors.New("busy"))
	}))
	headers := map[string]any{"x-redeliver-retry-count": 2, "x-redeliver-first-seen": 1}
	if err := b.Publisher(redeliver.PublisherConfig{}).Publish(t.Context(), redeliver.Outgoing{Headers: headers, Delay: time.Hour}); err != nil {
		t.Fatal(err)
	}
	b.Advance(2 * time.Hour)
	if calls != 3 || len(b.Dead()) != 1 || len(headers) != 2 || headers["x-redeliver-first-seen"] != 1 {
		t.Errorf("%d calls, %d dead letters, caller's headers %v", calls, len(b.Dead()), headers)
	}
}

func TestPublisherErrors(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		topic redelivertest.Topic
		msg   redeliver.Outgoing
	}{
		"key without order": {redelivertest.Topic{}, redeliver.Outgoing{OrderingKey: "a"}},
		"order without key": {redelivertest.Topic{Sequenced: true}, redeliver.Outgoing{}},
		"header type":       {redelivertest.Topic{}, redeliver.Outgoing{Headers: map[string]any{"a": struct{}{}}}},
		"binary on sqs":     {redelivertest.Topic{Broker: "sqs"}, redeliver.Outgoing{Body: []byte{0xff}}},
	} {
		b := redelivertest.New(t, redelivertest.Manifest(t, tc.topic))
		if err := b.Publisher(redeliver.PublisherConfig{}).Publish(t.Context(), tc.msg); !errors.Is(err, redeliver.ErrInvalidMessage) {
			t.Errorf("%s: %v", name, err)
		}
	}
	b := redelivertest.New(t, redelivertest.Manifest(t, redelivertest.Topic{}))
	b.Remove("orders")
	if err := b.Publisher(redeliver.PublisherConfig{}).Publish(t.Context(), redeliver.Outgoing{}); !errors.Is(err, redeliver.ErrUnroutable) {
		t.Errorf("without the queue: %v", err)
	}
}
