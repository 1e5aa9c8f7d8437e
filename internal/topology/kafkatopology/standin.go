package kafkatopology

import (
	"strconv"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// StandIn returns a part with settings for development if its manifest states none: it has one partition, keeps its
// records, and accepts the copies of the work topic's.
func (p Part) StandIn(workConfigs map[string]string) topology.KafkaQueue {
	if len(p.Configs) > 0 {
		return p.KafkaQueue
	}
	limit, _ := strconv.Atoi(workConfigs[MaxMessageBytes])
	return TopicOptions{Partitions: 1, MaxMessageBytes: limit}.queue(Identity{}, p.Topic, p.Group, Forever, !p.Existing)
}
