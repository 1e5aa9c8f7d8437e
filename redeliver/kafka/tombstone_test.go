package kafka_test

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func TestTombstoneReachesItsHandler(t *testing.T) {
	t.Parallel()
	o := newTopic(t)
	for key, value := range map[string][]byte{"deleted": nil, "empty": {}, "saved": []byte("{}")} {
		testkit.Must(t, o.client.ProduceSync(t.Context(), &kgo.Record{
			Topic: o.work, Key: []byte(key), Value: value,
		}).FirstErr())
	}
	deleted := func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if m.RoutingKey != "deleted" {
			t.Errorf("record %q counts as a tombstone", m.RoutingKey)
		}
		return redeliver.Ack()
	}
	saved := func(context.Context, struct{}, *redeliver.Message) redeliver.Outcome { return redeliver.Ack() }
	c := o.consume(redeliver.Config{}, redeliver.OnTombstone(deleted)(redeliver.JSON(saved)).Handle)
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Acked == 2 && s.DeadLettered+s.Parked == 1 })
}
