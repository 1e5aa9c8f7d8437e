package redelivertest_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

// Most of these retries wait without their messages.
func TestOperatorActsOnLargeRetries(t *testing.T) {
	t.Parallel()
	const count, half = 100, 50
	body := bytes.Repeat([]byte("x"), 900_000)

	for name, topic := range map[string]redelivertest.Topic{
		"rabbitmq": {Broker: "rabbitmq"},
		"kafka":    {Broker: "kafka"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			topic.MaxRetries = 3
			topic.Delays = []time.Duration{5 * time.Minute}
			o := newOnCall(t, topic, redeliver.Config{})
			for _, id := range numbered(count) {
				o.Publish(redeliver.Message{ID: id, Body: body})
			}

			listed := o.list(count)
			o.act(retrying.DeadLetter, retrying.Done, listed[:half]...)
			dead := o.Dead()
			for _, m := range dead {
				recordsFailure := m.LastError != "" && m.Attempts == 1
				if !bytes.Equal(m.Body, body) || name == "kafka" && !recordsFailure {
					t.Errorf("%s has %d bytes, %d attempts and the error %q", m.ID, len(m.Body), m.Attempts, m.LastError)
				}
			}

			o.isFixed.Store(true)
			o.act(retrying.Retry, retrying.Done, o.list(half)...)
			o.list(0)

			o.mu.Lock()
			defer o.mu.Unlock()
			if len(dead) != half || len(o.succeeded) != half || o.succeeded[0] != string(body) {
				t.Errorf("%d are dead-lettered and %d succeeded, want %d each", len(dead), len(o.succeeded), half)
			}
		})
	}
}
