package kafkaadmin

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// write is one request that changes the cluster.
type write struct {
	topic   string
	creates bool
	// send only validates the request if dry is set.
	send func(ctx context.Context, adm *kadm.Client, dry bool) error
	// shows reports whether a broker has applied the request.
	shows func(kafkatopology.Topic) bool
}

// run sends the request until Kafka's answer is final. A request that timed out may have been carried out, and Kafka
// then refuses its repetition.
func (w write) run(ctx context.Context, adm *kadm.Client, dry bool) error {
	timedOut := false
	return kafkaapi.Retry(ctx, func() error {
		err := w.send(ctx, adm, dry)
		if timedOut && !dry && (errors.Is(err, kerr.TopicAlreadyExists) || errors.Is(err, kerr.InvalidPartitions)) {
			return nil
		}
		timedOut = timedOut || errors.Is(err, kerr.RequestTimedOut)
		return err
	})
}

// refused adds the broker's own text to an error, because that has the reason of a policy.
func refused(doing, topic, operation, message string, err error) error {
	if err == nil {
		return nil
	}
	if message != "" && !kafkaapi.IsDenied(err) {
		err = explained{err, message}
	}
	return failed(doing, "topic", []string{topic}, operation, err)
}

type explained struct {
	error
	message string
}

func (e explained) Error() string { return e.message }
func (e explained) Unwrap() error { return e.error }

func create(q topology.KafkaQueue) write {
	return write{
		topic: q.Topic, creates: true, shows: func(t kafkatopology.Topic) bool { return t.Partitions > 0 },
		send: func(ctx context.Context, adm *kadm.Client, dry bool) error {
			response, err := sendCreate(ctx, adm, q, dry)
			return refused("creating", q.Topic, "Create", response.ErrMessage, err)
		},
	}
}

func sendCreate(
	ctx context.Context, adm *kadm.Client, q topology.KafkaQueue, dry bool,
) (kadm.CreateTopicResponse, error) {
	configs := map[string]*string{}
	for key, value := range q.Configs {
		configs[key] = &value
	}
	send := adm.CreateTopics
	if dry {
		send = adm.ValidateCreateTopics
	}
	all, err := send(ctx, q.Partitions, cmp.Or(q.ReplicationFactor, -1), configs, q.Topic)
	return all[q.Topic], cmp.Or(err, all[q.Topic].Err)
}

func grow(q topology.KafkaQueue) write {
	return write{
		topic: q.Topic, shows: func(t kafkatopology.Topic) bool { return t.Partitions >= q.Partitions },
		send: func(ctx context.Context, adm *kadm.Client, dry bool) error {
			send := adm.UpdatePartitions
			if dry {
				send = adm.ValidateUpdatePartitions
			}
			all, err := send(ctx, int(q.Partitions), q.Topic)
			return refused("adding partitions to", q.Topic, "Alter", all[q.Topic].ErrMessage, cmp.Or(err, all[q.Topic].Err))
		},
	}
}

// alter sends only the configs that change. Some hosted brokers refuse a request that has any other.
func alter(topic string, configs []kadm.AlterConfig) write {
	return write{
		topic: topic,
		send: func(ctx context.Context, adm *kadm.Client, dry bool) error {
			send := adm.AlterTopicConfigs
			if dry {
				send = adm.ValidateAlterTopicConfigs
			}
			all, err := send(ctx, configs, topic)
			response, _ := all.On(topic, nil)
			return refused("changing the configs of", topic, "AlterConfigs", response.ErrMessage, cmp.Or(err, response.Err))
		},
		shows: func(t kafkatopology.Topic) bool {
			want := topology.KafkaQueue{Configs: map[string]string{}}
			for _, c := range configs {
				if c.Value != nil {
					want.Configs[c.Name] = *c.Value
				}
			}
			return len(kafkatopology.Diff(want, t)) == 0
		},
	}
}

func commit(group string, offsets kadm.Offsets) write {
	return write{send: func(ctx context.Context, adm *kadm.Client, dry bool) error {
		sent := offsets
		if dry { // Kafka checks the permissions first, and then stores nothing for a partition that does not exist
			sent = nil
			for topic := range offsets {
				sent.AddOffset(topic, math.MaxInt32, 0, -1)
			}
		}
		if err := adm.CommitAllOffsets(ctx, group, sent); err != nil && (!dry || kafkaapi.IsDenied(err)) {
			return failed("committing the start position of", "group", []string{group}, "Read on the topic and", err)
		}
		return nil
	}}
}

// Write makes a change that [Check] has just passed. written says that the new topics are complete, even if an old one
// could not be deleted. Otherwise it deletes the topics that it has created.
func Write(ctx context.Context, client *kgo.Client, c Change, r Report) (written bool, err error) {
	// An interruption must not leave a topic that no state knows.
	deadline, limited := ctx.Deadline()
	if ctx = context.WithoutCancel(ctx); limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline)
		defer cancel()
	}
	adm := kadm.NewClient(client)
	var created []string
	for _, w := range r.requests() {
		if err := w.run(ctx, adm, false); err != nil {
			return false, errors.Join(err, deleteUnused(ctx, client, created))
		}
		if w.creates {
			created = append(created, w.topic)
		}
	}
	for _, w := range r.writes {
		await(ctx, client, w.topic, w.shows)
	}
	if c.Deletes() {
		err = deleteTopics(ctx, client, c.Left())
	}
	return true, err
}

// deleteUnused deletes new topics, unless a publisher has already found them.
func deleteUnused(ctx context.Context, client *kgo.Client, names []string) error {
	for _, name := range names {
		await(ctx, client, name, func(t kafkatopology.Topic) bool { return t.Partitions > 0 })
	}
	live, err := ReadTopics(ctx, client, names...)
	if err != nil {
		return err
	}
	return deleteTopics(ctx, client, slices.DeleteFunc(names, func(name string) bool {
		return slices.ContainsFunc(live[name].End, func(end int64) bool { return end > 0 })
	}))
}

func deleteTopics(ctx context.Context, client *kgo.Client, names []string) error {
	for _, name := range names {
		response, err := kafkaapi.Retried(ctx, func() (kadm.DeleteTopicResponse, error) {
			return kadm.NewClient(client).DeleteTopic(ctx, name)
		})
		if err != nil && !kafkaapi.IsMissing(err) {
			return refused("deleting", name, "Delete", response.ErrMessage, err)
		}
		await(ctx, client, name, func(t kafkatopology.Topic) bool { return t.Partitions == 0 })
	}
	return nil
}

// await waits until the brokers show a write, which the controller confirms first. Each read asks the next broker. The
// write is made in any case, so a failure only ends the wait.
func await(ctx context.Context, client *kgo.Client, topic string, shows func(kafkatopology.Topic) bool) {
	ctx, cancel := context.WithTimeout(ctx, kafkaapi.RequestTimeout)
	defer cancel()
	for seen := 0; seen < max(1, len(client.DiscoveredBrokers())); {
		live, err := ReadSettings(ctx, client, topic)
		if seen++; err == nil && shows(live[topic]) {
			continue
		}
		if seen = 0; sleep.For(ctx, 20*time.Millisecond) != nil {
			return
		}
	}
}
