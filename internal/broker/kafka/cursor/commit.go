package cursor

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Kafka deletes the offsets of an idle group after seven days, and all records would then count as unread again. An
// OffsetCommit request of this version can name its own retention, which is a century here. Later versions cannot.
const (
	commitVersion   = 4
	retentionMillis = 100 * 365 * 24 * 60 * 60 * 1000
)

// joinVersion is the last version of JoinGroup in which a join is a single request. Later versions leave a pending
// member after a refusal.
const joinVersion = 3

// offeredVersions asks a broker for the versions of its requests.
func offeredVersions(ctx context.Context, broker kmsg.Requestor) ([]kmsg.ApiVersionsResponseApiKey, error) {
	request := kmsg.NewPtrApiVersionsRequest() // Kafka 4.4 refuses the zero value's NodeID
	request.ClientSoftwareName = "redeliver"
	request.ClientSoftwareVersion = "1"

	response, err := request.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	return response.ApiKeys, nil
}

// pinRequestVersions chooses commitVersion and joinVersion, or else the lowest that the broker offers.
func pinRequestVersions(offered []kmsg.ApiVersionsResponseApiKey) kgo.Opt {
	versions := kafkaapi.MaxVersions()
	for key, version := range map[kmsg.Key]int16{kmsg.OffsetCommit: commitVersion, kmsg.JoinGroup: joinVersion} {
		for _, api := range offered {
			if api.ApiKey == key.Int16() {
				version = max(version, api.MinVersion)
			}
		}
		versions.SetMaxKeyVersion(key.Int16(), version)
	}
	return kgo.MaxVersions(versions)
}

// Commit is the offset and metadata to store for one partition.
type Commit struct {
	Partition int32
	Offset    int64
	Metadata  string
}

// committer stores commits that do not expire. If memberID is empty, Kafka refuses the commits while the group has
// members.
type committer struct {
	queue      topology.KafkaQueue
	memberID   string
	generation int32
}

// commit returns the first error of any partition.
func (c committer) commit(ctx context.Context, to kmsg.Requestor, commits []Commit) error {
	topic := kmsg.OffsetCommitRequestTopic{Topic: c.queue.Topic}
	for _, commit := range commits {
		p := kmsg.NewOffsetCommitRequestTopicPartition()
		p.Partition, p.Offset, p.Metadata = commit.Partition, commit.Offset, &commit.Metadata
		topic.Partitions = append(topic.Partitions, p)
	}
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group, request.RetentionTimeMillis = c.queue.Group, retentionMillis
	request.MemberID, request.Generation = c.memberID, c.generation
	request.Topics = []kmsg.OffsetCommitRequestTopic{topic}
	response, err := request.RequestWith(ctx, to)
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

// isMembershipError reports whether Kafka refused a request because the sender is not a current member of the group, or
// the group is rebalancing.
func isMembershipError(err error) bool {
	return errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.RebalanceInProgress) ||
		errors.Is(err, kerr.IllegalGeneration)
}
