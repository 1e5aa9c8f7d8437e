package kafkaadmin

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// KindTopic is the kind of every object on Kafka. A group is not verified, because it exists only while it has members
// or offsets.
const KindTopic verify.Kind = "topic"

// Verify reads each Kafka topic of a manifest. A topic that the user may not read is reported as unknown, and causes no
// error.
func Verify(ctx context.Context, client *kgo.Client, m topology.Manifest) (verify.Report, error) {
	v := verifier{Report: verify.Report{Topic: m.Topic}, manifest: m}
	for _, q := range kafkatopology.Parts(m) {
		o := verify.Object{Kind: KindTopic, Name: q.Topic, Role: q.Role, Status: verify.Missing}
		topics, err := ReadTopics(ctx, client, q.Topic)
		switch live, found := topics[q.Topic]; {
		case kafkaapi.IsDenied(err):
			o.Status, v.Unseen = verify.Unknown, append(v.Unseen, err.Error())
		case err != nil:
			return verify.Report{}, err
		case found && live.Configs == nil:
			o.Status, v.Unseen = verify.Unknown, append(v.Unseen, ConfigsDenied(q.Topic).Error())
		case found:
			o.Status, o.Differences = verify.Present, v.compare(q, live)
			if live.ReplicationFactor == 1 && isSingleBroker(client) {
				v.AcceptOneReplica(&o, kafkatopology.KeyReplicationFactor, kafkatopology.MinInSync)
			}
			if topology.Breaking(o.Differences) {
				o.Status = verify.Drifted
			}
			if o.Messages, err = unreadFailures(ctx, client, q, live); err != nil {
				return verify.Report{}, err
			}
		}
		v.Objects = append(v.Objects, o)
	}
	return v.Report, nil
}

// ConfigsDenied is the error about a topic whose configs the user may not read.
func ConfigsDenied(topic string) error {
	return requestError("reading the configs of", "topic", []string{topic}, "DescribeConfigs",
		kerr.TopicAuthorizationFailed)
}

// unreadFailures counts the records of a dead-letter or parked queue. It is nil for other queues, and if an ACL denies
// reading the group.
func unreadFailures(
	ctx context.Context, client *kgo.Client, q kafkatopology.Part, live kafkatopology.Topic,
) (*verify.Depth, error) {
	if !q.IsFailureQueue() {
		return nil, nil //nolint:nilnil // a report has nil for a count that is not known
	}
	groups, err := ReadGroups(ctx, client, q.Group)
	if kafkaapi.IsDenied(err) {
		return nil, nil //nolint:nilnil // as above
	}
	unreadCount := countUnsettled(groups[q.Group], live, live.End)
	return &verify.Depth{Queue: q.Topic, Total: unreadCount, Ready: unreadCount, Exists: true, Known: true}, err
}

type verifier struct {
	verify.Report
	manifest topology.Manifest
	// workConfigs are the live configs of the work topic, which is verified first.
	workConfigs map[string]string
}

// compare lists the differences from the manifest's settings, and from the settings that the queue's role needs.
func (v *verifier) compare(q kafkatopology.Part, live kafkatopology.Topic) []topology.Difference {
	diffs := kafkatopology.Diff(q.KafkaQueue, live)
	add := func(d topology.Difference) {
		if !slices.ContainsFunc(diffs, func(have topology.Difference) bool { return have.Key == d.Key }) {
			diffs = append(diffs, d)
		}
	}
	isWork := q.Topic == v.manifest.WorkQueue.Kafka.Topic
	if isWork {
		v.workConfigs = live.Configs
	}
	for _, d := range kafkatopology.Losses(live.Configs) {
		isAcceptable := d.Key == kafkatopology.RetentionBytes && q.Role != topology.RoleHold &&
			v.manifest.WorkQueue.Kafka.AcceptsSizeLimits
		// Report a config that can lose records as drift. In two cases it may be intended, and causes only a warning:
		// it is a retention.bytes that the manifest accepts, or it is on a work topic whose configs are unmanaged.
		if isAcceptable || isWork && len(q.Configs) == 0 {
			v.warn(q, d)
		} else {
			add(d)
		}
	}
	if d, isTooSmall := kafkatopology.TooSmall(live.Configs, v.workConfigs); isTooSmall {
		add(d)
	}
	retention := kafkatopology.RetentionOf(live.Configs)
	switch {
	case retention == 0:
	case q.IsFailureQueue():
		v.warn(q, kafkatopology.Difference(kafkatopology.RetentionMs, "-1", live.Configs[kafkatopology.RetentionMs]))
	case q.Wait > topology.MaxWaitAge(retention) && v.manifest.Discovery == nil:
		add(topology.Difference{
			Key: kafkatopology.RetentionMs, Want: fmt.Sprint("over ", q.Wait.Milliseconds()),
			Live: live.Configs[kafkatopology.RetentionMs], Meaning: topology.ChangesBehaviour,
			Explanation: "Kafka can delete a record while it waits for a retry.",
		})
	}
	if len(q.Configs) > 0 {
		for _, key := range kafkatopology.Unmanaged(q.KafkaQueue, live) {
			diffs = append(diffs, topology.Difference{
				Key: key, Live: live.Configs[key], Meaning: topology.NotStated,
				Explanation: "It is set on the topic, and the manifest does not manage it.",
			})
		}
	}
	return diffs
}

func (v *verifier) warn(q kafkatopology.Part, d topology.Difference) {
	v.Warnings = append(v.Warnings, fmt.Sprintf("Topic %q has %s=%s. %s", q.Topic, d.Key, d.Live, d.Explanation))
}
