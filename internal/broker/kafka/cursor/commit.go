package cursor

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Kafka deletes the offsets of an idle group after seven days, and all records would then wait again. A commit of this
// version can name its own retention, which is a century here. Later versions cannot.
const (
	commitVersion   = 4
	retentionMillis = 100 * 365 * 24 * 60 * 60 * 1000
)

// joinVersion is the last one in which a join is a single request. Later ones leave a pending member after a refusal.
const joinVersion = 3

func oldVersions() kgo.Opt {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.OffsetCommit.Int16(), commitVersion)
	versions.SetMaxKeyVersion(kmsg.JoinGroup.Int16(), joinVersion)
	return kgo.MaxVersions(versions)
}

// Commit is what is stored for one partition.
type Commit struct {
	Partition int32
	Offset    int64
	Metadata  string
}

// committer stores commits that do not expire. Without a member, Kafka refuses it while the group has any.
type committer struct {
	client     *kgo.Client
	queue      topology.KafkaQueue
	member     string
	generation int32
}

// commit returns the first error of any partition.
func (c *committer) commit(ctx context.Context, commits []Commit) error {
	topic := kmsg.OffsetCommitRequestTopic{Topic: c.queue.Topic}
	for _, commit := range commits {
		p := kmsg.NewOffsetCommitRequestTopicPartition()
		p.Partition, p.Offset, p.Metadata = commit.Partition, commit.Offset, &commit.Metadata
		topic.Partitions = append(topic.Partitions, p)
	}
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group, request.RetentionTimeMillis = c.queue.Group, retentionMillis
	request.MemberID, request.Generation = c.member, c.generation
	request.Topics = []kmsg.OffsetCommitRequestTopic{topic}
	response, err := request.RequestWith(ctx, c.client)
	if err != nil {
		return err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != len(commits) {
		return errors.New("the broker did not answer for every partition")
	}
	for _, p := range response.Topics[0].Partitions {
		if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
			return err
		}
	}
	return nil
}

// Keep stores the commits of a group's members again, so that they do not expire. It does nothing while the group has
// members.
func Keep(ctx context.Context, cfg kafkaapi.Config, q topology.KafkaQueue) error {
	ctx, cancel := context.WithTimeout(ctx, kafkaapi.RequestTimeout)
	defer cancel()
	client, err := kafkaapi.Dial(ctx, cfg, oldVersions())
	if err != nil {
		return err
	}
	defer client.Close()
	stored, err := fetchCommits(ctx, client, q.Group)
	if err != nil || len(stored[q.Topic]) == 0 {
		return err
	}
	var commits []Commit
	for id, commit := range stored[q.Topic] {
		commits = append(commits, Commit{id, commit.At, commit.Metadata})
	}
	c := committer{client: client, queue: q, generation: -1}
	if err = kafkaapi.Retry(ctx, func() error { return c.commit(ctx, commits) }); hasMembers(err) {
		return nil
	}
	return err
}

// hasMembers reports whether Kafka refused a request because the group's members are others.
func hasMembers(err error) bool {
	return errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.RebalanceInProgress) ||
		errors.Is(err, kerr.IllegalGeneration)
}
