package kafka_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/kafkatransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/kafka"
)

func failing(context.Context, *redeliver.Message) redeliver.Outcome { return redeliver.Retry(errBoom) }

func rejecting(context.Context, *redeliver.Message) redeliver.Outcome {
	return redeliver.Reject(errBoom)
}

func TestDeadLetterKeepsKeyOriginAndError(t *testing.T) {
	t.Parallel()
	for _, convention := range []topology.Convention{topology.Redeliver, topology.Spring} {
		t.Run(string(convention), func(t *testing.T) {
			t.Parallel()
			o := newTopic(t, partitions(2), republish, func(s *kafkatopology.Spec) {
				s.Convention, s.Retry.Delays = convention, []time.Duration{100 * time.Millisecond, 200 * time.Millisecond}
			})
			own := []kgo.RecordHeader{{Key: "twice", Value: []byte("1")}, {Key: "null"}, {Key: "twice", Value: []byte{0xff}}}
			begun := time.Now().Truncate(time.Millisecond)
			tombstone := &kgo.Record{
				Topic: o.work, Partition: 1, Key: []byte{0, 1}, Headers: own,
				Timestamp: begun.Add(-time.Hour),
			}
			testkit.Must(t, o.client.ProduceSync(t.Context(), tombstone).FirstErr())
			c := o.consume(redeliver.Config{}, failing)
			conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.DeadLettered == 1 && s.Handled == 4 })
			o.untilEmpty()
			r := o.records(o.dlq)[0]
			if !bytes.Equal(r.Key, tombstone.Key) || r.Value != nil || !reflect.DeepEqual(r.Headers[:3], own) ||
				r.Timestamp.Before(begun) {
				t.Errorf("the dead letter is %+v", r)
			}
			want := map[string]any{
				kafkatopology.HeaderTopic: o.work, kafkatopology.HeaderPartition: "1", kafkatopology.HeaderOffset: "0", kafkatopology.HeaderGroup: o.group,
				o.doc.Headers.Error: "retries exhausted: boom",
			}
			if convention == topology.Spring {
				want["retry_topic-attempts"], want["kafka_original-topic"], want["kafka_original-partition"] = int64(4),
					o.work, int64(1)
				want["kafka_dlt-original-consumer-group"] = o.group
			}
			m := kafkatransport.MessageOf(r)
			for name, value := range want {
				if m.Headers[name] != value {
					t.Errorf("header %s is %#v, want %#v", name, m.Headers[name], value)
				}
			}
			if m.ID != o.work+":1:0" {
				t.Errorf("the id is %q", m.ID)
			}
		})
	}
}

func TestLargestRecordIsDeadLettered(t *testing.T) {
	t.Parallel()
	o := newTopic(t)
	body := make([]byte, kafkatopology.DefaultMaxMessageBytes-200)
	_, _ = rand.Read(body)
	p := o.publisher()
	testkit.Must(t, p.Publish(t.Context(), redeliver.Outgoing{Body: body}))
	err := p.Publish(t.Context(), redeliver.Outgoing{Body: slices.Concat(body, []byte(strings.Repeat(rand.Text(),
		9000)), body[:500])})
	if !errors.Is(err, redeliver.ErrInvalidMessage) {
		t.Errorf("a record above the limit: %v", err)
	}
	o.consume(redeliver.Config{}, rejecting)
	o.untilEmpty()
	if dead := o.records(o.dlq); len(dead) != 1 || !bytes.Equal(dead[0].Value, body) {
		t.Errorf("%d dead letters, or another body", len(dead))
	}
}

func TestPublisherKeepsTheOrderOfAKey(t *testing.T) {
	t.Parallel()
	o := newTopic(t, partitions(3), sequenced)
	var out []redeliver.Outgoing
	for _, id := range numbered("m", 50) {
		out = append(out, redeliver.Outgoing{ID: id, OrderingKey: "k", Body: []byte(id), Headers: map[string]any{"n": 7}})
	}
	testkit.Must(t, o.publisher().Publish(t.Context(), out...))
	stored := o.stored(o.work)
	for i, m := range stored {
		if len(stored) != len(out) || m.ID != out[i].ID || m.RoutingKey != "k" || m.Headers["n"] != "7" {
			t.Fatalf("record %d of %d is %+v", i, len(stored), m)
		}
	}
}

func TestReplayTopicIsRead(t *testing.T) {
	t.Parallel()
	o := newTopic(t)
	r := &kgo.Record{Topic: kafkatopology.ReplayTarget(o.doc), Value: []byte("replayed")}
	testkit.Must(t, o.client.ProduceSync(t.Context(), r).FirstErr())
	var seen calls
	o.consume(redeliver.Config{}, seen.acking(first("", redeliver.Retry(errBoom))))
	o.untilEmpty()
	seen.are(t, "replayed@0", "replayed@1")
}

// The cursor starts as a replay with a filter leaves it.
func TestHandleDeadSharesTheCursor(t *testing.T) {
	t.Parallel()
	o := newTopic(t)
	o.produce(0, numbered("m", 4)...)
	o.consume(redeliver.Config{Workers: 1, Prefetch: 1}, rejecting)
	o.untilEmpty()
	cursor := *o
	cursor.work, cursor.group = o.dlq, kafkatopology.CursorGroup(o.dlq)
	var replayed progress.State
	replayed.Settle(1, 2)
	metadata, _ := replayed.Encode(progress.MaxMetadata)
	cursor.commit(0, metadata)

	var seen calls
	c := o.run(kafka.HandleDead(t.Context(), o.config(topology.AccessOperator),
		func(ctx context.Context, m *redeliver.DeadMessage) error {
			if m.Cause != "rejected" || m.OriginalQueue != o.doc.WorkQueue.Name {
				t.Errorf("the dead letter is %+v", m)
			}
			if string(m.Body) == "m2" {
				return errBoom
			}
			seen.acking()(ctx, &m.Message)
			return nil
		}))
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Acked == 2 && s.Retried > 0 })
	testkit.Must(t, c.Close())
	seen.are(t, "m0@0", "m3@0")
	if s := cursor.committed(0); s.Offset() != 2 || s.Count(0, 4) != 1 {
		t.Errorf("the cursor is %+v", s)
	}
}

func TestOpenSaysWhatIsMissing(t *testing.T) {
	t.Parallel()
	o := newTopic(t, republish)
	open := func(kind error, text string, change func(*kafka.Config)) {
		t.Helper()
		cfg := o.config(topology.AccessConsumer)
		cfg.Handler = redeliver.HandlerFunc(failing)
		change(&cfg)
		c, err := kafka.Open(t.Context(), cfg)
		if err == nil {
			_ = c.Close()
		}
		message := fmt.Sprint(err)
		if !errors.Is(err, kind) || !strings.Contains(message, text) || strings.Contains(message, cfg.SASL.Password) {
			t.Errorf("got %v, want %v and %q", err, kind, text)
		}
	}
	open(redeliver.ErrCredentials, "credentials", func(cfg *kafka.Config) { cfg.SASL.Password = "not-the-password" })
	all := kafkatest.ACLsFor(t, o.doc, topology.AccessConsumer)
	for i, acl := range all {
		if slices.Contains(acl.Operations, kadm.OpDescribeConfigs) { // the consumer can do without the retention
			continue
		}
		user := o.cluster.User(t, slices.Delete(slices.Clone(all), i, i+1)...)
		open(redeliver.ErrPermission, acl.Name, func(cfg *kafka.Config) { cfg.SASL.Username = user.Username })
	}
	conforming{o}.Remove(o.dlq)
	open(redeliver.ErrQueueNotFound, o.dlq, func(*kafka.Config) {})
}

func TestConsumerFollowsARecreatedTopic(t *testing.T) {
	t.Parallel()
	o := newTopic(t)
	var seen calls
	c := o.consume(redeliver.Config{}, seen.acking())
	o.produce(0, "old0", "old1")
	o.untilEmpty()
	conforming{o}.Remove(o.work)
	testkit.WaitFor(t, func() (bool, string) { return c.Health().Status != redeliver.HealthOK, "health is ok" })
	o.cluster.CreateTopic(t, o.work, 1, nil)
	testkit.Must(t, o.publisher().Publish(t.Context(), redeliver.Outgoing{Body: []byte("new")}))
	seen.are(t, "old0@0", "old1@0", "new@0")
}

// The consumer's session ends in between, because its work topic is recreated too.
func TestRemovedHoldTopicStopsNoConsumer(t *testing.T) {
	t.Parallel()
	protocols(t, func(t *testing.T, protocol []kgo.Opt) {
		t.Helper()
		o := newTopic(t, republish)
		hold := o.doc.HoldQueues[0].Kafka.Topic
		var seen calls
		c := o.consume(redeliver.Config{}, seen.acking(first("fails", redeliver.Retry(errBoom))), protocol...)
		o.produce(0, "before")
		o.untilEmpty()
		conforming{o}.Remove(hold)
		conformance.WaitForHealth(t, c, redeliver.HealthDegraded, hold)
		o.produce(0, "without")
		seen.are(t, "before@0", "without@0")

		conforming{o}.Remove(o.work)
		o.cluster.CreateTopic(t, o.work, 1, nil)
		conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Reconnects > 0 })
		p := o.publisher()
		testkit.Must(t, p.Publish(t.Context(), redeliver.Outgoing{Body: []byte("reconnected")}))
		seen.are(t, "before@0", "without@0", "reconnected@0")
		o.untilCommitted(0, func(s progress.State) bool { return s.Offset() == 1 })

		o.cluster.CreateTopic(t, hold, 1, nil)
		testkit.Must(t, p.Publish(t.Context(), redeliver.Outgoing{Body: []byte("fails")}))
		testkit.WaitFor(t, func() (bool, string) {
			return slices.Contains(seen.all(), "fails@1"), fmt.Sprint(seen.all(), c.Health())
		})
	})
}
