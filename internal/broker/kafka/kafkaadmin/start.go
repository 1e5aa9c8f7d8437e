package kafkaadmin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
)

// startOffset is the commit of a group that has not run. Its metadata tells status that the offset is exact, and that
// the group is ours.
func startOffset(topic string, partition int32, at int64) kadm.Offset {
	metadata, _ := progress.State{Mark: at}.Encode(progress.MaxMetadata)
	return kadm.Offset{Topic: topic, Partition: partition, At: at, Metadata: metadata, LeaderEpoch: -1}
}

// commitFirstOffsets commits offset 0 in the partitions that a change has created, and in the unused partitions of a
// hold queue that it has added. Kafka can delete a record with an old timestamp within minutes, and only a commit shows
// that the group has missed it.
//
// A failure is ignored. Managing a topic needs no permission to commit, and a group with members refuses the commit
// but soon makes its own.
func commitFirstOffsets(ctx context.Context, client *kgo.Client, c Change, r Report) {
	byGroup := map[string]kadm.Offsets{}
	for _, s := range c.To.Sources {
		live, offsets := r.Live[s.Topic], byGroup[s.Group]
		q, isListed := c.To.topic(s.Topic)
		_, wasSource := c.From.source(s.Topic)
		for partition := range max(q.Partitions, live.Partitions) {
			if partition >= live.Partitions || !isListed && !wasSource && live.End[partition] == 0 {
				offsets.Add(startOffset(s.Topic, partition, 0))
			}
		}
		if s.Group != "" && !c.FailureQueue && len(offsets) > 0 {
			byGroup[s.Group] = offsets
		}
	}
	ctx, cancel := context.WithTimeout(ctx, kafkaapi.RequestTimeout)
	defer cancel()
	for group, offsets := range byGroup {
		_ = commitRequest(client, group, offsets).run(ctx, kadm.NewClient(client), false)
	}
}
