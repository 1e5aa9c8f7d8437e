package redelivertest_test

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

const outageMessages = 100

var errDatabaseDown = errors.New("the database is down")

// downtime is a consumer whose handler fails until the test changes its answer.
type downtime struct {
	*redelivertest.Broker
	consumer *redelivertest.Consumer

	mu     sync.Mutex
	answer func(*redeliver.Message) redeliver.Outcome
	// probes counts the calls without a retry left that were not marked as last attempts.
	probes, lastAttempts int
}

// beginDowntime has two retries. They follow after five minutes each, unless the topic has its own delays.
func beginDowntime(t *testing.T, topic redelivertest.Topic, outage redeliver.Outage) *downtime {
	t.Helper()
	topic.MaxRetries = 2
	if topic.Delays == nil {
		topic.Delays = []time.Duration{5 * time.Minute}
	}
	d := &downtime{Broker: redelivertest.New(t, redelivertest.Manifest(t, topic))}
	d.answerWith(redeliver.Retry(errDatabaseDown))
	for i := range outageMessages {
		d.Publish(redeliver.Message{ID: strconv.Itoa(i), Body: []byte(strconv.Itoa(i))})
	}
	d.consumer = d.Consume(redeliver.Config{Outage: outage, Logger: slog.New(slog.DiscardHandler)}, d)
	return d
}

func (d *downtime) answerWith(o redeliver.Outcome) {
	d.answer = func(*redeliver.Message) redeliver.Outcome { return o }
}

func (d *downtime) Handle(_ context.Context, m *redeliver.Message) redeliver.Outcome {
	d.mu.Lock()
	defer d.mu.Unlock()
	if m.LastAttempt {
		d.lastAttempts++
	} else if m.RetryCount == 2 {
		d.probes++
	}
	return d.answer(m)
}

func TestLastAttemptsWaitForTheEndOfAnOutage(t *testing.T) {
	t.Parallel()
	for _, broker := range []string{"rabbitmq", "sqs", "nats", "redis", "kafka"} {
		t.Run(broker, func(t *testing.T) {
			t.Parallel()
			d := beginDowntime(t, redelivertest.Topic{Broker: broker}, redeliver.Outage{})
			d.Advance(15 * time.Minute)
			before := d.probes
			d.Advance(15 * time.Minute)
			if probes := d.probes - before; probes < 179 || probes > 181 || d.lastAttempts > 0 {
				t.Errorf("%d probes in 15 minutes, and %d last attempts", probes, d.lastAttempts)
			}

			d.answerWith(redeliver.Ack())
			d.Advance(redeliver.DefaultOutageMaxPause)
			if s := d.consumer.Stats(); s.Acked != outageMessages || s.Retried != 2*outageMessages {
				t.Errorf("five seconds after the outage: %+v", s)
			}
		})
	}
}

func TestTheWaitOfALastAttemptIsBounded(t *testing.T) {
	t.Parallel()
	const s, m = time.Second, time.Minute
	for name, tt := range map[string]struct {
		topic  redelivertest.Topic
		outage redeliver.Outage
		// All messages are dead-lettered between from and to.
		from, to  time.Duration
		hasProbes bool
	}{
		"three times the delays": {from: 38 * m, to: 43 * m, hasProbes: true},
		"at most an hour": {
			topic: redelivertest.Topic{Delays: []time.Duration{s, 30 * m}}, from: 84 * m, to: 97 * m, hasProbes: true,
		},
		"a short schedule": {topic: redelivertest.Topic{Delays: []time.Duration{s}}, from: m, to: 2 * m},
		"give_up_after":    {topic: redelivertest.Topic{GiveUpAfter: 20 * m}, from: 19 * m, to: 20 * m, hasProbes: true},
		"retention": {
			topic: redelivertest.Topic{Broker: "sqs", Retention: 30 * m}, from: 26 * m, to: 28 * m, hasProbes: true,
		},
		"an explicit MaxDelay": {outage: redeliver.Outage{MaxDelay: m}, from: 9 * m, to: 14 * m},
		"disabled":             {outage: redeliver.Outage{Disabled: true}, from: 7 * m, to: 12 * m},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if tt.topic.Broker == "" {
				tt.topic.Broker = "kafka"
			}
			d := beginDowntime(t, tt.topic, tt.outage)
			if d.Advance(tt.from); len(d.Dead()) > 0 {
				t.Errorf("%d dead letters after %s", len(d.Dead()), tt.from)
			}

			d.Advance(tt.to - tt.from)
			if len(d.Dead()) != outageMessages || d.lastAttempts != outageMessages || (d.probes > 0) != tt.hasProbes {
				t.Errorf("%d dead letters, %d last attempts and %d probes", len(d.Dead()), d.lastAttempts, d.probes)
			}
		})
	}
}

func TestProbesTakeTurns(t *testing.T) {
	t.Parallel()
	d := beginDowntime(t, redelivertest.Topic{}, redeliver.Outage{})
	d.Advance(15 * time.Minute)

	probed := map[string]bool{}
	d.answer = func(m *redeliver.Message) redeliver.Outcome {
		probed[m.ID] = true
		return redeliver.Retry(errDatabaseDown)
	}
	if d.Advance(outageMessages * redeliver.DefaultOutageMaxPause); len(probed) != outageMessages {
		t.Errorf("%d messages were probes", len(probed))
	}
}

func TestOutcomesOfAProbe(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		outcome redeliver.Outcome
		dead    int
	}{
		"a retry without an error": {redeliver.Retry(nil), 0},
		"no outcome":               {redeliver.Outcome{}, 0},
		"a deferral":               {redeliver.DeferFor(time.Hour), 0},
		"a reject":                 {redeliver.Reject(errDatabaseDown), 12},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := beginDowntime(t, redelivertest.Topic{Broker: "sqs"}, redeliver.Outage{})
			d.Advance(15 * time.Minute)

			before := d.probes
			d.answerWith(tt.outcome)
			d.Advance(time.Minute)
			if probes := d.probes - before; probes != 12 || int(d.consumer.Stats().DeadLettered) != tt.dead {
				t.Errorf("%d probes in a minute: %+v", probes, d.consumer.Stats())
			}
		})
	}
}

func TestAProbeKeepsItsRequestedDelay(t *testing.T) {
	t.Parallel()
	d := beginDowntime(t, redelivertest.Topic{}, redeliver.Outage{})
	d.Advance(15 * time.Minute)
	d.answerWith(redeliver.RetryAfter(time.Minute, errDatabaseDown))
	d.Advance(redeliver.DefaultOutageMaxPause)

	d.answerWith(redeliver.Ack())
	if d.Advance(50 * time.Second); d.consumer.Stats().Acked != outageMessages-1 {
		t.Errorf("during the delay: %+v", d.consumer.Stats())
	}
	if d.Advance(10 * time.Second); d.consumer.Stats().Acked != outageMessages {
		t.Errorf("after the delay: %+v", d.consumer.Stats())
	}
}

// No success can end the wait while poison messages keep all others out of the consumer.
func TestPoisonThatFillsAConsumerDoesNotWaitLong(t *testing.T) {
	t.Parallel()
	topic := redelivertest.Topic{MaxRetries: 2, Delays: []time.Duration{5 * time.Minute}}
	b := redelivertest.New(t, redelivertest.Manifest(t, topic))
	for i := range 100 {
		b.Publish(redeliver.Message{ID: strconv.Itoa(i), Type: "poison"}, redeliver.Message{ID: "healthy" + strconv.Itoa(i)})
	}
	cfg := redeliver.Config{MaxHeld: 20, Outage: redeliver.Outage{After: 10}, Logger: slog.New(slog.DiscardHandler)}
	b.Consume(cfg, redeliver.HandlerFunc(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if m.Type == "poison" {
			return redeliver.Retry(errDatabaseDown)
		}
		return redeliver.Ack()
	}))
	if b.Advance(15 * time.Minute); len(b.Dead()) < 20 {
		t.Errorf("%d dead letters", len(b.Dead()))
	}
}
