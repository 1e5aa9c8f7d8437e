package kafkatopology

import (
	"strconv"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// StandIn returns the part's queue. If the manifest has no configs for it, StandIn fills in settings for
// development: one partition, unlimited retention, and a size limit that fits copies of the work topic's records.
func (p Part) StandIn(workConfigs map[string]string) topology.KafkaQueue {
	if len(p.Configs) > 0 {
		return p.KafkaQueue
	}
	limit, _ := strconv.Atoi(workConfigs[MaxMessageBytes])
	return TopicOptions{Partitions: 1, MaxMessageBytes: limit}.queue(Identity{}, p.Topic, p.Group, Forever, !p.Existing)
}
