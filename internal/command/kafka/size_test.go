package kafka_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/kafka"
)

func TestARecordAtTheSizeLimitReturns(t *testing.T) {
	t.Parallel()
	noise := func(size int) []byte {
		b := make([]byte, size)
		_, _ = rand.Read(b)
		return b
	}
	const batchOverhead = 72
	for name, c := range map[string]struct {
		body           []byte
		hasReplayTopic bool
	}{
		"only zstd fits":           {slices.Repeat(noise(450_000), 6)[:2_400_000], true},
		"no space for our headers": {noise(kafkatopology.DefaultMaxMessageBytes - batchOverhead), false},
	} {
		t.Run(name, func(t *testing.T) {
			f := setup(t, func(s *kafkatopology.Spec) { s.ReplayTopic, s.Partitions = &c.hasReplayTopic, 1 })
			producer, _ := f.cluster.Admin(t, kgo.ProducerBatchMaxBytes(8<<20), kafkaapi.BestZstd())
			f.Must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: f.name, Value: c.body}).FirstErr())
			f.rejectUntilDeadLettered()

			f.run("dlq export orders.json backup.jsonl", 0)
			f.run("dlq import orders.json backup.jsonl", 0)
			f.run("dlq replay orders.json", 0, "2 replayed")
			f.run("dlq import orders.json backup.jsonl --replay", 0)

			bodies := f.bodies(kafkatopology.ReplayTarget(f.m))
			if !c.hasReplayTopic {
				bodies = bodies[1:]
			}
			if !slices.Equal(bodies, slices.Repeat([]string{string(c.body)}, 3)) {
				t.Errorf("%d of 3 records have returned, or their bodies have changed", len(bodies))
			}
		})
	}
}

// rejectUntilDeadLettered runs the library's consumer until the dead-letter queue has a record.
func (f *fixture) rejectUntilDeadLettered() {
	f.T.Helper()
	m, err := redeliver.ParseManifest(f.m.Encode())
	f.Must(err)
	c, err := kafka.Open(f.T.Context(), kafka.Config{
		Brokers: f.cluster.Config().Brokers, Manifest: m, Consumer: redeliver.Config{Logger: slog.New(slog.DiscardHandler)},
		Handler: redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome {
			return redeliver.Reject(errors.New("no stock"))
		}),
	})
	f.Must(err)

	ctx, stop := context.WithCancel(f.T.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = c.Run(ctx) })
	defer running.Wait()
	defer stop()
	testkit.WaitFor(f.T, func() (bool, string) {
		n := f.end("@-dlq")
		return n == 1, fmt.Sprint(n, " dead letters")
	})
}
