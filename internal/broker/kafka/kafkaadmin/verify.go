package kafkaadmin

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// KindTopic is the kind of every object on Kafka. A group is no object, because it exists only while it has members
// or offsets.
const KindTopic verify.Kind = "topic"

// Verify reads each Kafka topic of a manifest. A topic that the user may not read is reported as unknown, and causes no
// error.
func Verify(ctx context.Context, client *kgo.Client, m topology.Manifest) (verify.Report, error) {
	return Listing{client: client}.Verify(ctx, m)
}

// Verify is like the function [Verify], for one of the listing's manifests.
func (l Listing) Verify(ctx context.Context, m topology.Manifest) (verify.Report, error) {
	v := verifier{Report: verify.Report{Topic: m.Topic}, manifest: m}
	for _, q := range kafkatopology.Parts(m) {
		o := verify.Object{Kind: KindTopic, Name: q.Topic, Role: q.Role, Status: verify.Missing}
		switch live, found, err := l.topic(ctx, q.Topic); {
		case kafkaapi.IsDenied(err):
			o.Status, v.Unseen = verify.Unknown, append(v.Unseen, err.Error())
		case err != nil:
			return verify.Report{}, err
		case found && live.Configs == nil:
			o.Status, v.Unseen = verify.Unknown, append(v.Unseen, ConfigsDenied(q.Topic).Error())
		case found:
			o.Status, o.Differences = verify.Present, v.compare(q, live)
			if live.ReplicationFactor == 1 && isSingleBroker(l.client) {
				v.AcceptOneReplica(&o, kafkatopology.KeyReplicationFactor, kafkatopology.MinInSync)
			}
			if topology.Breaking(o.Differences) {
				o.Status = verify.Drifted
			}
			if o.Messages, err = l.unreadFailures(ctx, q, live); err != nil {
				return verify.Report{}, err
			}
		default:
			use := kafkatopology.Use{Role: q.Role}
			if work := m.WorkQueue.Kafka.Topic; q.Topic != work {
				use.Source.Name = work
			}
			o.Absence = topology.Finding{Loss: topology.LossCertain, Effect: kafkatopology.DeletionEffect(use)}
		}
		v.Objects = append(v.Objects, o)
	}

	if err := v.judgeGroup(ctx, l); err != nil {
		return verify.Report{}, err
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
func (l Listing) unreadFailures(
	ctx context.Context, q kafkatopology.Part, live kafkatopology.Topic,
) (*verify.Depth, error) {
	if !q.IsFailureQueue() {
		return nil, nil //nolint:nilnil // a report has nil for a count that is not known
	}
	group, err := l.group(ctx, q.Group)
	if kafkaapi.IsDenied(err) {
		return nil, nil //nolint:nilnil // as above
	}
	unreadCount := countUnsettled(group, live, live.End)
	return &verify.Depth{Queue: q.Topic, Total: unreadCount, Ready: unreadCount, Exists: true, Known: true}, err
}

type verifier struct {
	verify.Report
	manifest topology.Manifest
	// work is the live work topic, which is verified first.
	work kafkatopology.Topic
}

// compare lists the differences from the manifest's settings, and from the settings that the queue's role needs. It
// adds the queue's hazards and tolerated configs to the report.
func (v *verifier) compare(q kafkatopology.Part, live kafkatopology.Topic) []topology.Difference {
	work := v.manifest.WorkQueue.Kafka
	subject := kafkatopology.Subject{Topic: live, Use: kafkatopology.Use{Role: q.Role}, Configured: q.Configs}
	if q.Topic == work.Topic {
		v.work = live
	} else {
		subject.Source = kafkatopology.Topic{Name: work.Topic, Configs: v.work.Configs}
	}
	if v.manifest.Discovery == nil {
		subject.Delay = q.Wait
	}

	judgment := kafkatopology.Judge(subject)
	v.Tolerated = append(v.Tolerated, judgment.Tolerated...)

	diffs := kafkatopology.Diff(q.KafkaQueue, live)
	for _, r := range judgment.Risks {
		isListed := slices.ContainsFunc(diffs, func(d topology.Difference) bool { return d.Key == r.Difference.Key })
		switch {
		case isListed:
		case r.Refuses(), r.Rule == kafkatopology.RuleSizeLimit && !work.AcceptsSizeLimits:
			diffs = append(diffs, r.Difference)
		default:
			v.AddHazards(r)
		}
	}

	if len(q.Configs) > 0 {
		for _, key := range slices.DeleteFunc(kafkatopology.Unmanaged(q.KafkaQueue, live), live.HasSafeDefault) {
			d := live.Difference(key, "", live.Configs[key])
			d.Meaning = topology.NotStated
			diffs = append(diffs, d)
		}
	}
	return diffs
}

// judgeGroup adds the notes on the work topic's group, if the user may read it.
func (v *verifier) judgeGroup(ctx context.Context, l Listing) error {
	if !v.work.HasRecords() || v.manifest.Discovery != nil {
		return nil
	}

	group, err := l.group(ctx, v.manifest.WorkQueue.Kafka.Group)
	if kafkaapi.IsDenied(err) {
		return nil
	}
	if err != nil {
		return err
	}

	v.Tolerated = append(v.Tolerated, kafkatopology.JudgeGroup(v.work, group)...)
	return nil
}
