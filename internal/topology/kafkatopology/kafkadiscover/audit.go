package kafkadiscover

import (
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// Audit reports the Kafka topic settings that lose records. The parameter brokers is the size of the cluster.
func (f Found) Audit(brokers int) (findings []topology.Finding) {
	uses := map[string]kafkatopology.Use{}
	for name, role := range f.Failures {
		uses[name] = kafkatopology.Use{Role: role, HasRetries: true}
	}
	for _, t := range f.Topics {
		parts := kafkatopology.Parts(t.Manifest())
		for _, part := range parts {
			use := kafkatopology.Use{Role: part.Role, Delay: part.Wait}
			// Several groups can read one work topic, and only some of them may retry.
			use.HasRetries = len(parts) > 1 || uses[part.Topic].HasRetries
			if part.Topic != t.Topic {
				use.Source = f.Cluster.Topics[t.Topic]
			}
			uses[part.Topic] = use
		}
	}
	for name, t := range f.Cluster.Topics {
		findings = append(findings, kafkatopology.AuditTopic(t, uses[name], brokers)...)
	}
	return findings
}
