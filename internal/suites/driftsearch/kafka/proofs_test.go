package kafka_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

func aged(age time.Duration) kgo.Record {
	return kgo.Record{Key: []byte("k"), Value: []byte("v"), Timestamp: time.Now().Add(-age)}
}

func sized(bytes int) kgo.Record { return kgo.Record{Key: []byte("k"), Value: make([]byte, bytes)} }

func refuses(queue string, r kgo.Record, want error) step {
	return func(t *testing.T, b *broker, tp *topic) {
		if err := b.produce(t, tp.Name+queue, r); !errors.Is(err, want) {
			t.Errorf("producing: %v, want %v", err, want)
		}
	}
}

func refusesCompressedDeadLetter(t *testing.T, b *broker, tp *topic) {
	client, _ := b.cluster.Admin(t, kgo.DefaultProduceTopic(tp.Name+dead))
	if err := client.ProduceSync(t.Context(), new(sized(2000))).FirstErr(); !errors.Is(err, kerr.InvalidRecord) {
		t.Errorf("producing: %v, want a refusal", err)
	}
}

func accepts(queue string, r kgo.Record) step { return refuses(queue, r, nil) }

func holds(queue string, want int) step {
	return func(t *testing.T, b *broker, tp *topic) {
		testkit.WaitFor(t, func() (bool, string) {
			n := b.count(t, tp.Name+queue)
			return n == want, fmt.Sprintf("%d records, want %d", n, want)
		})
	}
}

func isUnharmed(queue string) step { return steps(accepts(queue, sized(1)), holds(queue, filled+1)) }

// oldBacklog replaces the work topic with one that has the config, and whose only record is older than the configured
// retention.
func oldBacklog(config string) step {
	return steps(remove(work), create(work), drain, set(work, "retention.ms=604800000"), set(work, config),
		accepts(work, aged(30*24*time.Hour)))
}

// keepsConfig checks that the apply has left KEY=VALUE on a Kafka topic.
func keepsConfig(queue, config string) step {
	return func(t *testing.T, b *broker, tp *topic) {
		topics, err := kafkaadmin.ReadSettings(t.Context(), b.client, tp.Name+queue)
		testkit.Must(t, err)

		key, value, _ := strings.Cut(config, "=")
		if got := topics[tp.Name+queue].Configs[key]; got != value {
			t.Errorf("%s is %q after the apply, want %q", key, got, value)
		}
	}
}

// repeatsRecords joins the group, and deletes it again.
func repeatsRecords(t *testing.T, b *broker, tp *topic) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	client, _ := b.cluster.Admin(t, kgo.ConsumerGroup(tp.Name+group), kgo.ConsumeTopics(tp.Name), kgo.DisableAutoCommit())
	if records := client.PollFetches(ctx).Records(); len(records) == 0 || records[0].Offset != 0 {
		t.Errorf("the group continues with %v, want the first record", records)
	}

	client.LeaveGroup()
	deleteGroup(t, b, tp)
}

// movesKeys shows that some keys leave the only partition that the topic had.
func movesKeys(t *testing.T, b *broker, tp *topic) {
	client, _ := b.cluster.Admin(t)
	for i := range 20 {
		r := &kgo.Record{Topic: tp.Name, Key: []byte{byte(i)}}
		testkit.Must(t, client.ProduceSync(t.Context(), r).FirstErr())
		if r.Partition != 0 {
			return
		}
	}
	t.Error("every key stays in its partition")
}
