package kafkadiscover

import (
	"fmt"
	"slices"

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

// AuditNotes names the work topics that lack the age limit of a new topic.
func (f Found) AuditNotes() []string {
	const maxNames = 5

	var names []string
	for _, t := range f.Topics {
		if f.Cluster.Topics[t.Topic].LacksAgeLimit() {
			names = append(names, t.Topic)
		}
	}
	if len(names) == 0 {
		return nil
	}

	names = slices.Compact(slices.Sorted(slices.Values(names)))
	list := topology.QuotedList(names[:min(len(names), maxNames)])
	if len(names) > maxNames {
		list += fmt.Sprintf(" and %d more", len(names)-maxNames)
	}
	return []string{fmt.Sprintf("Kafka confirms a record that is older than the retention of %s, and can delete it at "+
		"once. To refuse such records, as a new topic does, set %s below the retention.", list, kafkatopology.AgeLimit)}
}
