package plansummary

import (
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

var kafkaLayout = layout{
	computed: []string{"topic_settings"},
	parts: []part{
		{
			kind: "Kafka topic", from: []string{"topic_settings"},
			read: func(v value) objects { return byName(v.get("topic_settings")) },
			diff: diffKafka, isMain: true, isMirror: true,
			deleted: missingKafkaTopic, removed: retiredQueue, destroyed: destroyedQueue,
		},
		retired,
	},
}

func diffKafka(_ *resource, name string, from, to settings) []topology.Difference {
	topic := kafkatopology.Topic{Name: name, Configs: to}

	var differences []topology.Difference
	for _, key := range sortedKeys(to) { // the broker's default for a removed config is unknown
		if from[key] != to[key] {
			differences = append(differences, topic.Difference(key, from[key], to[key]))
		}
	}
	return differences
}

func missingKafkaTopic(r *resource, name string) string {
	use := kafkatopology.Use{Role: r.role}
	if workTopic := r.applied.get("name").text; r.role == topology.RoleWork && name != workTopic {
		use.Source.Name = workTopic
	}
	return kafkatopology.DeletionEffect(use)
}
