package kafkadiscover

import (
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// Audit reports the Kafka topic settings that lose records. The parameter brokers is the size of the cluster.
func (f Found) Audit(brokers int) (findings []topology.Finding) {
	uses := map[string]kafkatopology.Use{}
	for name, role := range f.Failures {
		uses[name] = kafkatopology.Use{Role: role}
	}
	for _, t := range f.Topics {
		for _, part := range kafkatopology.Parts(t.Manifest()) {
			use := kafkatopology.Use{Role: part.Role, Delay: part.Wait}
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
