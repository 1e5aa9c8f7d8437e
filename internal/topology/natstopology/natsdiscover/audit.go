package natsdiscover

import (
	"fmt"
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// Audit reports the settings of all streams and durable consumers that lose messages or leave them stuck.
func (a Account) Audit() []topology.Finding {
	var findings []topology.Finding
	for _, s := range a {
		findings = append(findings, natstopology.AuditStream(s.Name, s.Settings, s.AllConsumers)...)
		for _, c := range s.Consumers {
			settings := maps.Clone(c.Settings)
			if c.Expires != "" {
				settings[natstopology.InactiveTimeout] = c.Expires
			}
			findings = append(findings, natstopology.AuditConsumer(s.Name, c.Name, settings)...)
		}
	}
	settings := map[string]topology.JetStreamSettings{}
	for _, s := range a {
		settings[s.Name] = s.Settings
	}
	for _, t := range a.Topics() {
		for _, name := range []string{t.DeadLetterQueue, t.ParkedQueue} {
			findings = append(findings,
				natstopology.AuditReplicas(t.Stream.Name, t.Stream.Settings, name, settings[name])...)
		}
	}
	return slices.Concat(findings, a.auditConsumers(), a.auditQueues(), a.auditUnread())
}

// Notes names the streams that lack the replicas of a new stream.
func (a Account) Notes() []string {
	var unreplicated []string
	for _, s := range a {
		if s.IsInCluster && natstopology.LimitOf(s.Settings, natstopology.Replicas) == 1 {
			unreplicated = append(unreplicated, s.Name)
		}
	}
	if len(unreplicated) == 0 {
		return nil
	}

	return []string{"A stream with one replica loses its messages with its server's disk. " +
		"New streams get up to three. Set replicas on " + topology.QuotedList(unreplicated) + "."}
}

// queue describes the stream to the plan's judge, as one whose configuration is not known.
func (s Stream) queue() natstopology.LiveQueue {
	return natstopology.LiveQueue{
		Role: s.Role(), Want: topology.JetStreamQueue{Stream: s.Name, Existing: true},
		Stream: s.Config, Messages: s.Messages, Bytes: s.Bytes, Consumers: s.AllConsumers,
	}
}

// hazardsOf returns a queue's hazards with these rules. The audit has its own findings for the other rules.
func hazardsOf(q natstopology.LiveQueue, rules ...topology.Rule) []topology.Finding {
	return slices.DeleteFunc(natstopology.Judge(q).Hazards, func(h topology.Finding) bool {
		return !slices.Contains(rules, h.Rule)
	})
}

// auditConsumers finds the consumers that receive nothing, or that stop before their stream does.
func (a Account) auditConsumers() (findings []topology.Finding) {
	for _, s := range a {
		for _, c := range s.Consumers {
			q := s.queue()
			q.Want.Consumer = c.Name
			q.Want.Subjects = natstopology.ListOf(c.Settings, natstopology.FilterSubjects)
			q.Consumer = c.Config
			q.IsPaused = c.IsPaused

			hazards := hazardsOf(q, natstopology.RulePaused, natstopology.RuleNoSubject, natstopology.RuleFewerReplicas)
			findings = append(findings, topology.AuditFindings(s.Name+"/"+c.Name, hazards...)...)
		}
	}
	return findings
}

// auditQueues judges the dead-letter and parked queues, and the streams of their topics. Another stream may be sealed
// or confirm nothing on purpose.
func (a Account) auditQueues() (findings []topology.Finding) {
	queues := map[string]natstopology.LiveQueue{}
	for _, s := range a {
		queues[s.Name] = s.queue()
	}

	hasFailureQueue := map[string]bool{}
	copies := map[string][]topology.Finding{}
	for _, t := range a.Topics() {
		work := t.Stream.queue()
		work.Want.Subjects = natstopology.ListOf(t.Consumer.Settings, natstopology.FilterSubjects)

		for _, name := range []string{t.DeadLetterQueue, t.ParkedQueue} {
			q, exists := queues[name]
			if !exists {
				continue
			}

			q.Work = t.Stream.Settings
			queues[name] = q
			hasFailureQueue[t.Stream.Name] = true
			copies[name] = natstopology.CopyHazards([]natstopology.LiveQueue{work, q})
		}

		if t.DeadLetterQueue != "" && t.ParkedQueue != "" {
			both := []natstopology.LiveQueue{queues[t.DeadLetterQueue], queues[t.ParkedQueue]}
			copies[t.ParkedQueue] = append(copies[t.ParkedQueue], natstopology.CopyHazards(both)...)
		}
	}

	for _, s := range a {
		if s.Role() == topology.RoleWork && !hasFailureQueue[s.Name] {
			continue
		}

		q := queues[s.Name]
		hazards := hazardsOf(q, natstopology.RuleSetting, natstopology.RulePermanent, natstopology.RuleLimit)
		findings = append(findings, topology.AuditFindings(s.Name, append(hazards, copies[s.Name]...)...)...)
	}
	return findings
}

// auditUnread finds the streams that have a dead-letter or parked queue, but no consumer.
func (a Account) auditUnread() []topology.Finding {
	isFailureQueue := map[string]bool{}
	for _, s := range a {
		isFailureQueue[s.Name] = s.Role() != topology.RoleWork
	}

	var f topology.Findings
	for _, s := range a {
		names := topology.Names{Topic: s.Name}
		hasFailureQueue := isFailureQueue[names.DeadLetterQueue()] || isFailureQueue[names.ParkedQueue()]
		// An interest stream has a graver finding.
		keepsMessages := s.Settings[natstopology.Retention] != natstopology.RetentionInterest

		f.Object = s.Name
		f.Add(s.AllConsumers == 0 && hasFailureQueue && keepsMessages,
			natstopology.RuleNoConsumer, topology.SeverityWarning,
			fmt.Sprintf("Stream %q delivers no messages. It has a queue for failed messages, but no consumer.", s.Name),
			"Create the consumer, for example with terraform apply.")
	}
	return f.List
}
