package kafka_test

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Kafka keeps the old record for as long as the live record, which the second consumer never reads.
func TestOldRecordKeepsItsRetriesAfterARestart(t *testing.T) {
	t.Parallel()
	o := newTopic(t)
	o.produce(0, "live")
	record := &kgo.Record{Topic: o.work, Value: []byte("old"), Timestamp: time.Now().Add(-30 * topology.Day)}
	testkit.Must(t, o.client.ProduceSync(t.Context(), record).FirstErr())
	before := o.consume(redeliver.Config{}, new(calls).acking(first("old", redeliver.DeferFor(time.Second))))
	conformance.WaitForStats(t, before, func(s redeliver.Stats) bool { return s.Acked == 1 && s.Deferred > 0 })
	testkit.Must(t, before.Close())
	var seen calls
	o.consume(redeliver.Config{}, seen.acking(failing))
	o.untilEmpty()
	seen.are(t, "old@0", "old@1", "old@2", "old@3")
}

// The consumer has the only copy, which a restart would lose.
func TestWaitingRecordThatKafkaDeletesIsDeadLettered(t *testing.T) {
	t.Parallel()
	for name, order := range map[string]func(*kafkatopology.Spec){"unordered": partitions(1), "sequenced": sequenced} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := newTopic(t, order)
			o.produce(0, "deleted", "kept")
			c := o.consume(redeliver.Config{}, func(context.Context, *redeliver.Message) redeliver.Outcome {
				return redeliver.RetryAfter(8*topology.Day, errBoom)
			})
			conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Held == 2 })
			o.deleteBefore(1)
			conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.DeadLettered == 1 && s.Held == 1 })
			dead := o.stored(o.dlq)
			if len(dead) != 1 || string(dead[0].Body) != "deleted" ||
				consumer.ParseDead(dead[0], o.doc.Headers).Cause != string(consumer.CauseRetention) {
				t.Errorf("the dead letters are %+v", dead)
			}
		})
	}
}
