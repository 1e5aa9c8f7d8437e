package redelivertest_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

func TestOnlyTheLastAttemptIsMarked(t *testing.T) {
	t.Parallel()
	topics := map[string]redelivertest.Topic{
		"in_place": {}, "classic": {Convention: "custom", QueueType: "classic"}, "republish": {Strategy: "republish"},
		"hybrid": {Strategy: "hybrid"}, "broker_delayed": {Strategy: "broker_delayed"},
		"dead_letter_loop": {Strategy: "dead_letter_loop"}, "sqs": {Broker: "sqs"}, "nats": {Broker: "nats"},
		"redis": {Broker: "redis"}, "kafka": {Broker: "kafka"}, "hold topics": {Broker: "kafka", Strategy: "republish"},
	}
	limits := map[string]struct {
		maxRetries, lowered int
		giveUpAfter         time.Duration
	}{
		"no retries": {maxRetries: redeliver.NoRetries}, "max_retries": {maxRetries: 3},
		"lowered": {maxRetries: 9, lowered: 2}, "give_up_after": {maxRetries: 9, giveUpAfter: 20 * time.Second},
	}
	for name, topic := range topics {
		for limitName, limit := range limits {
			t.Run(name+"/"+limitName, func(t *testing.T) {
				t.Parallel()
				topic := topic
				topic.MaxRetries, topic.GiveUpAfter = limit.maxRetries, limit.giveUpAfter
				b := redelivertest.New(t, redelivertest.Manifest(t, topic), redelivertest.Version("4.3"))
				var marks []bool
				cfg := redeliver.Config{MaxRetries: limit.lowered, Logger: slog.New(slog.DiscardHandler)}
				b.Consume(cfg, redeliver.HandlerFunc(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
					marks = append(marks, m.LastAttempt)
					return redeliver.Retry(errors.New("the bank does not answer"))
				}))
				b.Publish(redeliver.Message{ID: "1", Body: []byte("order"), Timestamp: b.Now()})
				b.Finish()
				if len(b.Dead()) != 1 || slices.Index(marks, true) != len(marks)-1 || len(marks) > 6 {
					t.Errorf("got the marks %v and %d dead letters, want one last mark and 1", marks, len(b.Dead()))
				}
			})
		}
	}
}
