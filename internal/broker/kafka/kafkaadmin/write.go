package kafkaadmin

import (
	"cmp"
	"context"
	"errors"
	"math"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/cursor"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// writeRequest is one request that changes the cluster.
type writeRequest struct {
	topic    string
	isCreate bool
	// send only validates the request if dryRun is set.
	send func(ctx context.Context, adm *kadm.Client, dryRun bool) error
	// isApplied reports whether a broker has applied the request.
	isApplied func(kafkatopology.Topic) bool
}

// run sends the request until Kafka's answer is final. A request that timed out may have been carried out. After a
// timeout, the answer that the topic or the partitions already exist therefore counts as success.
func (w writeRequest) run(ctx context.Context, adm *kadm.Client, dryRun bool) error {
	timedOut := false
	return kafkaapi.Retry(ctx, func() error {
		err := w.send(ctx, adm, dryRun)
		if timedOut && !dryRun && (errors.Is(err, kerr.TopicAlreadyExists) || errors.Is(err, kerr.InvalidPartitions)) {
			return nil
		}
		// A broker is silent while it forwards the request to a frozen controller, and later sends it to the next one.
		// The client then drops the connection, which also fails the other requests on it.
		if errors.Is(err, os.ErrDeadlineExceeded) || kgo.IsRetryableBrokerErr(err) {
			err = brokerError{errors.Join(err, kerr.RequestTimedOut), err.Error()}
		}
		timedOut = timedOut || errors.Is(err, kerr.RequestTimedOut)
		return err
	})
}

// writeError adds the broker's own text to an error, because that text says why a policy refused the request.
func writeError(action, topic, operation, message string, err error) error {
	if err == nil {
		return nil
	}
	if message != "" && !kafkaapi.IsDenied(err) {
		err = brokerError{err, message}
	}
	return requestError(action, "topic", []string{topic}, operation, err)
}

type brokerError struct {
	error
	message string
}

func (e brokerError) Error() string { return e.message }
func (e brokerError) Unwrap() error { return e.error }

func createRequest(q topology.KafkaQueue) writeRequest {
	return writeRequest{
		topic: q.Topic, isCreate: true, isApplied: func(t kafkatopology.Topic) bool { return t.Partitions > 0 },
		send: func(ctx context.Context, adm *kadm.Client, dryRun bool) error {
			response, err := sendCreate(ctx, adm, q, dryRun)
			return writeError("creating", q.Topic, "Create", response.ErrMessage, err)
		},
	}
}

func sendCreate(
	ctx context.Context, adm *kadm.Client, q topology.KafkaQueue, dryRun bool,
) (kadm.CreateTopicResponse, error) {
	configs := map[string]*string{}
	for key, value := range q.Configs {
		configs[key] = &value
	}
	send := adm.CreateTopics
	if dryRun {
		send = adm.ValidateCreateTopics
	}
	responses, err := send(ctx, q.Partitions, cmp.Or(q.ReplicationFactor, -1), configs, q.Topic)
	return responses[q.Topic], cmp.Or(err, responses[q.Topic].Err)
}

func growRequest(q topology.KafkaQueue) writeRequest {
	return writeRequest{
		topic: q.Topic, isApplied: func(t kafkatopology.Topic) bool { return t.Partitions >= q.Partitions },
		send: func(ctx context.Context, adm *kadm.Client, dryRun bool) error {
			send := adm.UpdatePartitions
			if dryRun {
				send = adm.ValidateUpdatePartitions
			}
			responses, err := send(ctx, int(q.Partitions), q.Topic)
			return writeError("adding partitions to", q.Topic, "Alter", responses[q.Topic].ErrMessage,
				cmp.Or(err, responses[q.Topic].Err))
		},
	}
}

// alterRequest sends only the configs that change. Some hosted brokers refuse a request that has any other config.
func alterRequest(topic string, configs []kadm.AlterConfig) writeRequest {
	return writeRequest{
		topic: topic,
		send: func(ctx context.Context, adm *kadm.Client, dryRun bool) error {
			send := adm.AlterTopicConfigs
			if dryRun {
				send = adm.ValidateAlterTopicConfigs
			}
			responses, err := send(ctx, configs, topic)
			response, _ := responses.On(topic, nil)
			return writeError("changing the configs of", topic, "AlterConfigs", response.ErrMessage, cmp.Or(err, response.Err))
		},
		isApplied: func(t kafkatopology.Topic) bool {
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

// commitRequest commits offsets that do not expire before the group's consumers start, if Kafka allows that.
func commitRequest(client *kgo.Client, group string, offsets kadm.Offsets) writeRequest {
	return writeRequest{send: func(ctx context.Context, adm *kadm.Client, dryRun bool) error {
		toCommit := offsets
		// A commit has no dry run, so commit to a partition that does not exist. Kafka checks the permissions, and then
		// stores nothing.
		if dryRun {
			toCommit = nil
			for topic := range offsets {
				toCommit.AddOffset(topic, math.MaxInt32, 0, -1)
			}
		}
		if err := adm.CommitAllOffsets(ctx, group, toCommit); err != nil && (!dryRun || kafkaapi.IsDenied(err)) {
			return requestError("committing the start position of", "group", []string{group}, "Read on the topic and", err)
		}

		if !dryRun {
			isCommitted := func(topic string, partition int32) bool { return offsets[topic][partition].Topic != "" }
			_ = cursor.KeepIdle(ctx, client, group, isCommitted) // the ordinary commit stays
		}
		return nil
	}}
}

// Write applies a change that has just passed [Check]. isWritten says that the new topics are complete, even if an old
// topic could not be deleted. If a request fails before that, Write deletes the topics that it has created, unless they
// already have records.
func Write(ctx context.Context, client *kgo.Client, c Change, r Report) (isWritten bool, err error) {
	// Ignore cancellation but keep the deadline, so that an interruption leaves no topic that is missing from the
	// Terraform state.
	deadline, hasDeadline := ctx.Deadline()
	ctx = context.WithoutCancel(ctx)
	if hasDeadline {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline)
		defer cancel()
	}
	adm := kadm.NewClient(client)
	var createdTopics []string
	for _, w := range r.requests() {
		if err := w.run(ctx, adm, false); err != nil {
			return false, errors.Join(err, deleteUnused(ctx, client, createdTopics))
		}
		if w.isCreate {
			createdTopics = append(createdTopics, w.topic)
		}
	}
	for _, w := range r.writes {
		awaitApplied(ctx, client, w.topic, w.isApplied)
	}
	commitFirstOffsets(ctx, client, c, r)
	if c.Deletes() {
		// A topic that the check did not find was not counted. It may exist, if a stale broker answered.
		isUncounted := func(name string) bool { return r.Live[name].Name == "" }
		err = deleteTopics(ctx, client, slices.DeleteFunc(c.RemovedTopics(), isUncounted))
	}
	return true, err
}

// deleteUnused deletes new topics, unless they already have records.
func deleteUnused(ctx context.Context, client *kgo.Client, names []string) error {
	for _, name := range names {
		awaitApplied(ctx, client, name, func(t kafkatopology.Topic) bool { return t.Partitions > 0 })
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
		response, err := kafkaapi.RetryValue(ctx, func() (kadm.DeleteTopicResponse, error) {
			return kadm.NewClient(client).DeleteTopic(ctx, name)
		})
		if err != nil && !kafkaapi.IsMissing(err) {
			return writeError("deleting", name, "Delete", response.ErrMessage, err)
		}
		awaitApplied(ctx, client, name, func(t kafkatopology.Topic) bool { return t.Partitions == 0 })
	}
	return nil
}

// awaitApplied waits until the brokers show a write, because the controller confirms it before they do. Each read asks
// the next broker, so it needs as many successful reads in a row as there are brokers. It gives up silently after a
// timeout, because the write has already succeeded.
func awaitApplied(ctx context.Context, client *kgo.Client, topic string, isApplied func(kafkatopology.Topic) bool) {
	ctx, cancel := context.WithTimeout(ctx, kafkaapi.RequestTimeout)
	defer cancel()
	for freshReads := 0; freshReads < max(1, len(client.DiscoveredBrokers())); {
		live, err := ReadSettings(ctx, client, topic)
		freshReads++
		if err == nil && isApplied(live[topic]) {
			continue
		}
		freshReads = 0
		if sleep.For(ctx, 20*time.Millisecond) != nil {
			return
		}
	}
}
