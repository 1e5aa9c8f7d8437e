package kafkatopology

import (
	"strconv"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// StandIn returns the settings with which to create p's Kafka topic without Terraform. If the manifest has no configs
// for that topic, StandIn fills in settings for development: one partition, unlimited retention, and a size limit that
// fits records republished from the work topic.
func (p Part) StandIn(workConfigs map[string]string) topology.KafkaQueue {
	if len(p.Configs) > 0 {
		return p.KafkaQueue
	}
	limit, _ := strconv.Atoi(workConfigs[MaxMessageBytes])
	return TopicOptions{Partitions: 1, MaxMessageBytes: limit}.queue(Identity{}, p.Topic, p.Group, Forever, !p.Existing)
}
