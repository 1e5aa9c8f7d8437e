package compat_test

import (
	"context"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

// TestHeaders has a consumer read what a consumer of the first release wrote on a message's third retry, which waits an hour and
// so longer than in any hold queue.
func TestHeaders(t *testing.T) {
	t.Parallel()
	begin := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	due := time.UnixMilli(1767326648000).UTC()
	for convention, old := range map[string]struct {
		headers   map[string]any
		firstSeen time.Time
	}{
		"redeliver": {map[string]any{
			"x-redeliver-error": "boom", "x-redeliver-first-seen": int64(1767323045000),
			"x-redeliver-not-before": int64(1767326648000), "x-redeliver-retry-count": int64(3),
		}, begin},
		"shove": {map[string]any{"x-redeliver-not-before": int64(1767326648000), "x-retry-count": int64(3)}, time.Time{}},
		"acemq": {map[string]any{
			"x-acemq-attempt": int64(4), "x-acemq-error": "boom", "x-acemq-first-seen": int64(1767323045000),
			"x-redeliver-not-before": int64(1767326648000),
		}, begin},
		"rabbitkit": {map[string]any{
			"x-rabbitkit-error-message": "boom", "x-rabbitkit-error-type": "*errors.errorString",
			"x-rabbitkit-first-failed-at": "2026-01-02T03:04:05Z", "x-rabbitkit-last-failed-at": "2026-01-02T03:04:08Z",
			"x-rabbitkit-original-exchange": "", "x-rabbitkit-original-queue": "orders",
			"x-rabbitkit-original-routing-key": "orders", "x-rabbitkit-retry-count": int64(3),
			"x-redeliver-not-before": int64(1767326648000),
		}, time.Time{}},
	} {
		t.Run(convention, func(t *testing.T) {
			t.Parallel()
			broker := redelivertest.New(t, redelivertest.Manifest(t, redelivertest.Topic{
				Name: "orders", Convention: convention, Strategy: "republish", MaxRetries: 5,
				Delays: []time.Duration{time.Second, 2 * time.Second, 3 * time.Second, 4 * time.Second, 5 * time.Second},
			}), redelivertest.Start(begin))
			var handled []redeliver.Message
			var at time.Time
			broker.Consume(redeliver.Config{}, redeliver.HandlerFunc(func(_ context.Context, msg *redeliver.Message) redeliver.Outcome {
				handled, at = append(handled, *msg), broker.Now()
				return redeliver.Ack()
			}))
			broker.Publish(redeliver.Message{Body: []byte("order"), Headers: old.headers})
			broker.Advance(2 * time.Hour)
			broker.Wait()
			if len(handled) != 1 {
				t.Fatalf("the message was handled %d times", len(handled))
			}
			if got := handled[0].RetryCount; got != 3 {
				ca66f50.broken(t, "their retry count of 3 is read as %d", got)
			}
			if got := handled[0].FirstSeen; !got.Equal(old.firstSeen) {
				ca66f50.broken(t, "when they first saw a message, %v, is read as %v", old.firstSeen, got)
			}
			if at.Before(due) {
				ca66f50.broken(t, "a message that they hold until %v is handled at %v", due, at)
			}
		})
	}
}
