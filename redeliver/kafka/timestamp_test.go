package kafka_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/kafka"
)

// The copies themselves are new to Kafka's retention, and a replayed message is new to give_up_after.
func TestTimestampSurvivesCopies(t *testing.T) {
	t.Parallel()
	for name, strategy := range map[string]func(*kafkatopology.Spec){"in place": partitions(1), "republish": republish} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := newTopic(t, strategy)
			published := time.UnixMilli(time.Now().Add(-72 * time.Hour).UnixMilli())
			old := &kgo.Record{Topic: o.work, Value: []byte("a"), Timestamp: published}
			testkit.Must(t, o.client.ProduceSync(t.Context(), old).FirstErr())
			var handled calls
			o.consume(redeliver.Config{}, handled.acking(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
				isReplayed := m.Headers[topology.HeaderReplays] != nil
				if !m.Timestamp.Equal(published) || m.FirstSeen.Equal(published) == isReplayed {
					t.Errorf("the message is %+v", m)
				}
				switch {
				case m.RetryCount == 0:
					return redeliver.Retry(errBoom)
				case !isReplayed:
					return redeliver.Reject(errBoom)
				default:
					return redeliver.Ack()
				}
			}))
			handled.are(t, "a@0", "a@1")
			o.untilEmpty()
			if stamped := o.records(o.dlq)[0].Timestamp; time.Since(stamped) > time.Hour {
				t.Errorf("the dead letter's record has the timestamp %v", stamped)
			}
			cfg := o.config(topology.AccessOperator)
			cfg.Consumer.Logger = slog.New(slog.DiscardHandler)
			_, err := kafka.Replay(t.Context(), cfg, redeliver.ReplayOptions{Filter: func(d *redeliver.DeadMessage) bool {
				if !d.Timestamp.Equal(published) || !d.FirstSeen.Equal(published) || time.Since(d.FailedAt) > time.Hour {
					t.Errorf("the dead letter is %+v", d)
				}
				return true
			}})
			testkit.Must(t, err)
			handled.are(t, "a@0", "a@1", "a@0", "a@1")
		})
	}
}

// slowClock makes a client stamp its records an hour early.
type slowClock struct{}

func (slowClock) OnProduceRecordBuffered(r *kgo.Record) { r.Timestamp = time.Now().Add(-time.Hour) }

func TestRefusedTimestampIsExplained(t *testing.T) {
	t.Parallel()
	o := newTopic(t, func(s *kafkatopology.Spec) { s.ExtraConfigs = map[string]string{kafkatopology.AgeLimit: "300000"} })
	testkit.Must(t, o.publisher().Publish(t.Context(), redeliver.Outgoing{Body: []byte("on time")}))

	o.options = []kgo.Opt{kgo.WithHooks(slowClock{})}
	err := o.publisher().Publish(t.Context(), redeliver.Outgoing{Body: []byte("late")})
	if !errors.Is(err, redeliver.ErrRefused) || !strings.Contains(err.Error(), "check its clock") {
		t.Errorf("the error is %v", err)
	}
}
