package nats_test

import (
	"testing"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func TestWaitBeyondTheMessagesTTLIsDeadLettered(t *testing.T) {
	t.Parallel()
	const wait = 2 * time.Hour
	for name, c := range map[string]struct {
		ttl     string
		maxAge  time.Duration
		outcome redeliver.Outcome
		isDead  bool
	}{
		"duration":                {"1h", 0, redeliver.RetryAfter(wait, errBoom), true},
		"seconds":                 {"3600", 0, redeliver.RetryAfter(wait, errBoom), true},
		"deferred":                {"1h", 0, redeliver.DeferFor(wait), true},
		"shorter than max_age":    {"1h", 9 * time.Hour, redeliver.RetryAfter(wait, errBoom), true},
		"longer than max_age":     {"9h", time.Hour, redeliver.RetryAfter(wait, errBoom), true},
		"longer than the wait":    {"3h", 0, redeliver.RetryAfter(wait, errBoom), false},
		"zero":                    {"00", 0, redeliver.RetryAfter(wait, errBoom), false},
		"never, in spite of ages": {"never", time.Hour, redeliver.RetryAfter(wait, errBoom), false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			spec := orders()
			spec.ExistingStream, spec.Subjects = "events", []string{"events.orders"}
			o := newTopic(t, spec)
			o.changeStream("events", func(s *jetstream.StreamConfig) { s.AllowMsgTTL, s.MaxAge = true, c.maxAge })
			o.publish("a", nil, natsgo.Header{"Nats-TTL": {c.ttl}})
			running := o.consume(redeliver.Config{}, always(c.outcome))
			conformance.WaitForStats(t, running, func(s redeliver.Stats) bool {
				return s.DeadLettered+s.Retried+s.Deferred > 0
			})
			dead := o.dead()
			if len(dead) == 1 != c.isDead {
				t.Fatalf("the dead letters are %+v", dead)
			}
			if c.isDead && (dead[0].Cause != string(consumer.CauseRetention) || dead[0].Headers["Nats-TTL"] != nil ||
				dead[0].Headers["x-redeliver-nats-ttl"] != c.ttl) {
				t.Errorf("the dead letter is %+v", dead[0])
			}
		})
	}
}
