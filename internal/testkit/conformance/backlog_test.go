package conformance

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

// backlog is a topic in memory with a default consumer, whose handler always fails messages that are "bad".
type backlog struct {
	*redelivertest.Broker
	consumer *redelivertest.Consumer
}

func newBacklog(t *testing.T, fail func(*redeliver.Message) redeliver.Outcome) backlog {
	t.Helper()
	return newBacklogOn(t, redelivertest.Topic{}, fail)
}

func newBacklogOn(t *testing.T, topic redelivertest.Topic, fail func(*redeliver.Message) redeliver.Outcome) backlog {
	t.Helper()
	b := redelivertest.New(t, redelivertest.Manifest(t, topic))
	c := b.Consume(redeliver.Config{Logger: slog.New(slog.DiscardHandler)}, redeliver.HandlerFunc(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if strings.HasPrefix(string(m.Body), "bad") {
			return fail(m)
		}
		return redeliver.Ack()
	}))
	return backlog{b, c}
}

func (b backlog) send(times int, bodies ...string) {
	for range times {
		for _, body := range bodies {
			b.Publish(redeliver.Message{Body: []byte(body)})
		}
		b.Wait()
	}
}

func failing(*redeliver.Message) redeliver.Outcome { return redeliver.Retry(errBoom) }

func TestRetriesThatComeDueTogetherAreNoOutage(t *testing.T) {
	t.Parallel()
	b := newBacklog(t, failing)
	b.send(500, "bad", "good")
	b.Advance(6 * time.Second)
	b.send(1, "good")
	if s, h := b.consumer.Stats(), b.consumer.Health(); s.Acked != 501 || h.Status != redeliver.HealthOK {
		t.Errorf("%d of 501 are acked; health %+v", s.Acked, h)
	}
}

func TestHealthyMessageBehindABurstOfBadOnes(t *testing.T) {
	t.Parallel()
	b := newBacklog(t, failing)
	b.send(500, "bad")
	b.send(1, "good")
	b.Advance(15 * time.Second)
	if s := b.consumer.Stats(); s.Acked != 1 {
		t.Errorf("the healthy message is not handled: %+v", s)
	}
}

func TestIntakeResumesBelowTheBound(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	classic := redelivertest.Topic{Convention: "shove", QueueType: "classic", Strategy: "in_place"}
	b := newBacklogOn(t, classic, func(m *redeliver.Message) redeliver.Outcome {
		switch {
		case string(m.Body) == "bad":
			return redeliver.RetryAfter(20*time.Minute, nil)
		case m.RetryCount == 0:
			return redeliver.RetryAfter(time.Minute, nil)
		}
		return redeliver.Ack()
	})
	b.send(1000, "bad for a minute")
	b.send(redeliver.DefaultMaxWaiting-900, "bad")
	b.send(200, "bad")
	b.send(1, "good")
	if h := b.consumer.Health(); h.Status != redeliver.HealthDegraded {
		t.Errorf("at the bound, health is %+v", h)
	}
	b.Advance(2 * time.Minute)
	if s := b.consumer.Stats(); s.Acked != 1001 {
		t.Errorf("%d of 1,001 are acked", s.Acked)
	}
}

func TestPoisonAmongHealthyMessagesGetsNoExtraCall(t *testing.T) {
	t.Parallel()
	const poison = 500
	topic := redelivertest.Topic{MaxRetries: 1, Delays: []time.Duration{21 * time.Second}}
	b := newBacklogOn(t, topic, failing)
	b.send(poison, "bad")

	const healthy = 200
	for range healthy {
		b.send(1, "good")
		b.Advance(500 * time.Millisecond)
	}
	if s := b.consumer.Stats(); s.DeadLettered != poison || s.Handled != 2*poison+healthy {
		t.Errorf("%+v", s)
	}
}
