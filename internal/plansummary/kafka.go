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
			diff: diffKafka, isMain: true, isMirror: true, withdrawn: kafkatopology.AgeLimit,
			deleted: missingKafkaTopic, removed: removedKafkaTopic,
			destroyed: destroyedQueue("publishes fail, unless the broker creates topics automatically"),
		},
		retired,
	},
	editEffects: map[string]effect{"dead_letter_queue": removedDeadLetterQueue},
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

func missingKafkaTopic(r *resource, name string) topology.Finding {
	use := kafkatopology.Use{Role: r.role}
	if workTopic := r.applied.get("name").text; r.role == topology.RoleWork && name != workTopic {
		use.Source.Name = workTopic
	}
	return topology.Finding{Loss: topology.LossCertain, Effect: kafkatopology.DeletionEffect(use)}
}

func removedKafkaTopic(r *resource, name string) topology.Finding {
	if r.planned.get("existing").isTrue() && r.planned.get("name").text == name {
		return released
	}
	return retiredQueue(r, name)
}
