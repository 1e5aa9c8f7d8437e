package kafka_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Snappy finds no repetition beyond 64 KiB, and gzip none beyond 32 KiB.
func TestRecordThatOnlyZstdFitsIsDeadLettered(t *testing.T) {
	t.Parallel()
	o := newTopic(t)
	noise := make([]byte, 200_000)
	_, _ = rand.Read(noise)
	body := bytes.Repeat(noise, 10)
	client, _ := o.cluster.Admin(t, kgo.ProducerBatchMaxBytes(8<<20), kafkaapi.BestZstd())
	testkit.Must(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: o.work, Value: body}).FirstErr())
	o.consume(redeliver.Config{}, rejecting)
	o.untilEmpty()
	if dead := o.records(o.dlq); len(dead) != 1 || !bytes.Equal(dead[0].Value, body) {
		t.Errorf("%d dead letters, or another body", len(dead))
	}
}

func TestQueuesWithoutSpaceForHeaders(t *testing.T) {
	t.Parallel()
	o := newTopic(t, republish)
	limit := []kadm.AlterConfig{{Name: kafkatopology.MaxMessageBytes, Value: new("10100")}}
	_, err := o.admin.AlterTopicConfigs(t.Context(), limit, o.dlq, o.doc.HoldQueues[0].Name)
	testkit.Must(t, err)
	body := make([]byte, 10_000)
	_, _ = rand.Read(body)
	testkit.Must(t, o.client.ProduceSync(t.Context(), &kgo.Record{Topic: o.work, Value: body}).FirstErr())
	c := o.consume(redeliver.Config{MaxRetries: 1}, func(context.Context, *redeliver.Message) redeliver.Outcome {
		return redeliver.Retry(errBoom)
	})
	if o.untilEmpty(); c.Stats().Handled != 2 {
		t.Errorf("the message lost its retry: %+v", c.Stats())
	}
	if dead := o.records(o.dlq); len(dead) != 1 || !bytes.Equal(dead[0].Value, body) {
		t.Errorf("%d dead letters, or another body", len(dead))
	}
}

func TestAddedPartitionIsReadSoon(t *testing.T) {
	t.Parallel()
	o := newTopic(t)
	var seen calls
	o.consume(redeliver.Config{}, seen.acking())
	o.produce(0, "old")
	seen.are(t, "old@0")
	_, err := o.admin.CreatePartitions(t.Context(), 1, o.work)
	testkit.Must(t, err)
	testkit.WaitFor(t, func() (bool, string) {
		o.client.ForceMetadataRefresh()
		err := o.client.ProduceSync(t.Context(), &kgo.Record{Topic: o.work, Partition: 1, Value: []byte("new")}).FirstErr()
		return err == nil, fmt.Sprint(err)
	})
	seen.are(t, "old@0", "new@0")
}
