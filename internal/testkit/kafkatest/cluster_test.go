package kafkatest

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

func TestUserHasExactlyItsACLs(t *testing.T) {
	t.Parallel()
	c := Shared(t)
	allowed, other := c.Name(t), c.Name(t)
	c.CreateTopic(t, allowed, 1, nil)
	c.CreateTopic(t, other, 1, nil)
	client, err := kafkaapi.Dial(t.Context(), c.User(t, TopicACL(allowed, kadm.OpWrite)))
	testkit.Must(t, err)
	defer client.Close()
	testkit.Must(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: allowed}).FirstErr())
	if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: other}).FirstErr(); !kafkaapi.IsDenied(err) {
		t.Errorf("writing without an ACL: %v", err)
	}
}

func TestProvision(t *testing.T) {
	t.Parallel()
	c := Shared(t)
	name := c.Name(t)
	m := c.Provision(t, kafkatopology.Spec{
		Identity:        kafkatopology.Identity{Names: topology.Names{Topic: name}},
		TopicOptions:    kafkatopology.TopicOptions{Partitions: 2},
		DeadLetterQueue: name + "-dlq", ParkedQueue: name + "-parked",
		Retry: topology.RetryPolicy{Strategy: topology.Republish, MaxRetries: 1, Delays: []time.Duration{time.Second}},
	})
	client, err := kafkaapi.Dial(t.Context(), c.UserFor(t, m, topology.AccessConsumer))
	testkit.Must(t, err)
	defer client.Close()
	topics, err := kadm.NewClient(client).ListTopics(t.Context())
	want := []string{name, name + "-dlq", name + "-hold-1s", name + "-parked", name + "-replay"}
	if got := topics.Names(); err != nil || !slices.Equal(got, want) {
		t.Errorf("the consumer sees %v, want %v: %v", got, want, err)
	}
}

func TestRecordsSurviveFaults(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	c, ctx, topic := New(t, Options{Nodes: 3}), t.Context(), Name(t)
	c.CreateTopic(t, topic, 1, nil)
	client, _ := c.Admin(t, kgo.DefaultProduceTopic(topic))
	written := int64(0)
	write := func() {
		t.Helper()
		record, err := client.ProduceSync(ctx, &kgo.Record{}).First()
		if err != nil || record.Offset != written {
			t.Fatalf("record %d has offset %d: %v", written, record.Offset, err)
		}
		written++
	}
	write()
	first, err := c.Leader(ctx, topic, 0)
	testkit.Must(t, err)
	second, err := c.ChangeLeader(ctx, topic, 0)
	if err != nil || second == first {
		t.Fatalf("the leader changed from %d to %d: %v", first, second, err)
	}
	write()
	testkit.Must(t, c.Kill(second))
	write()
	c.User(t) // a node that is down does not stop this
	testkit.Must(t, c.Restart(ctx, second))
	write()
}
