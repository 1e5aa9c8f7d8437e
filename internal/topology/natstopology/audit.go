package natstopology

import (
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The audit rules of NATS.
const (
	RuleMemoryStorage   topology.Rule = "nats-no-persistence"
	RuleMaxAge          topology.Rule = "nats-max-age"
	RuleDiscardOld      topology.Rule = "nats-discard-old"
	RuleNoInterest      topology.Rule = "nats-interest-without-consumer"
	RuleMaxDeliver      topology.Rule = "nats-max-deliver"
	RuleBackOff         topology.Rule = "nats-backoff"
	RuleAckPolicy       topology.Rule = "nats-ack-policy"
	RuleConsumerExpires topology.Rule = "nats-consumer-expires"
	RuleFewerReplicas   topology.Rule = "nats-fewer-replicas"
	RuleClosed          topology.Rule = "nats-interrupted-delete"
	RuleNoConsumer      topology.Rule = "nats-no-consumer"
)

// AuditRules lists the audit rules of NATS.
func AuditRules() []topology.Rule {
	return []topology.Rule{
		RuleMemoryStorage, RuleMaxAge, RuleDiscardOld, RuleNoInterest, RuleMaxDeliver, RuleBackOff, RuleAckPolicy,
		RuleConsumerExpires, RuleFewerReplicas, RuleClosed, RuleNoConsumer,
		RulePaused, RuleNoSubject, RuleSetting, RulePermanent, RuleLimit, RuleCopies,
	}
}

// AuditStream reports the settings that can make a stream lose messages. The last parameter is the stream's number of
// consumers. Finding.Scope is left empty.
func AuditStream(name string, s topology.JetStreamSettings, consumers int) []topology.Finding {
	f := topology.Findings{Object: name}
	f.Add(s[Storage] == StorageMemory || s[PersistMode] != "", RuleMemoryStorage, topology.SeverityWarning,
		fmt.Sprintf("Stream %q confirms messages that are only in memory, so a crash can lose them.", name),
		"Recreate the stream with file storage and the default persist_mode.")
	f.Add(s[MaxAge] != "", RuleMaxAge, topology.SeverityWarning,
		fmt.Sprintf("Stream %q deletes messages after %s, even if they are unread or wait for a retry.", name,
			topology.ShowDuration(DurationOf(s, MaxAge))),
		"Remove max_age, or keep it above the longest backlog plus all retry delays.")
	f.Add(s[Discard] != DiscardNew && s[MaxMessages]+s[MaxBytes] != "" || s[MaxPerSubject] != "",
		RuleDiscardOld, topology.SeverityWarning,
		fmt.Sprintf("Stream %q deletes its oldest messages at a limit, even if they are unread or wait for a retry.", name),
		`Set discard to "new". If max_msgs_per_subject is set, remove it.`)
	f.Add(s[Retention] == RetentionInterest && consumers == 0, RuleNoInterest, topology.SeverityError,
		fmt.Sprintf("Stream %q confirms and drops every message, because it has interest retention and no consumer.", name),
		"Create a durable consumer.")
	f.Add(IsClosed(name, s), RuleClosed, topology.SeverityError,
		fmt.Sprintf("Stream %q refuses all publishes, because its delete or rename was interrupted.", name),
		"Run terraform apply with the resource to reopen the stream, or without it to delete the stream.")
	return f.List
}

// IsClosed reports whether the provider has replaced a stream's subjects with [DeletingSubject] before deleting it.
func IsClosed(name string, s topology.JetStreamSettings) bool {
	return s[Subjects] == DeletingSubject(name)
}

// AuditReplicas reports a dead-letter or parked queue that survives fewer failures than its topic's stream.
func AuditReplicas(
	stream string, s topology.JetStreamSettings, queue string, q topology.JetStreamSettings,
) []topology.Finding {
	f := topology.Findings{Object: queue, Related: []string{stream}}
	f.Add(q != nil && LimitOf(q, Replicas) < LimitOf(s, Replicas), RuleFewerReplicas, topology.SeverityWarning,
		fmt.Sprintf("Stream %q has %s replicas, but its failed messages go to stream %q, which has only %s.",
			stream, s[Replicas], queue, q[Replicas]),
		fmt.Sprintf("Set replicas = %s on %q.", s[Replicas], queue))
	return f.List
}

// AuditConsumer reports the settings of a durable consumer that undermine retries. Finding.Scope is left empty.
func AuditConsumer(stream, name string, c topology.JetStreamSettings) []topology.Finding {
	f := topology.Findings{Object: stream + "/" + name, Related: []string{stream, name}}
	subject := fmt.Sprintf("Consumer %q of stream %q", name, stream)
	f.Add(c[MaxDeliver] != "", RuleMaxDeliver, topology.SeverityError,
		fmt.Sprintf("%s stops redelivering a message after %s deliveries, and NATS does not dead-letter it.", subject, c[MaxDeliver]),
		"Remove max_deliver if the application dead-letters messages itself, as redeliver's consumer does. "+
			"NATS then redelivers a failing message without limit.")
	f.Add(c[BackOff] != "", RuleBackOff, topology.SeverityWarning,
		subject+" has a backoff, which lengthens the delay of each delayed nak and replaces ack_wait.",
		"Remove backoff if the application delays its own retries, as redeliver's consumer does. "+
			"NATS then redelivers an unacked message after each ack_wait.")
	f.Add(c[AckPolicy] != "explicit", RuleAckPolicy, topology.SeverityWarning,
		fmt.Sprintf("%s has ack_policy %q, so a message that failed can count as acked.", subject, c[AckPolicy]),
		`Recreate the consumer with ack_policy "explicit".`)
	f.Add(c[InactiveTimeout] != "" || c[MemoryConsumer] != "", RuleConsumerExpires, topology.SeverityWarning,
		subject+" is deleted when it is idle or the server restarts, and loses its position and retry counts.",
		"Remove inactive_threshold and mem_storage.")
	return f.List
}

// IsStore reports whether a stream backs a key-value store, an object store or MQTT, and so is not a queue.
func IsStore(s topology.JetStreamSettings) bool {
	return slices.ContainsFunc([]string{"$KV.", "$O.", "$MQTT."}, func(prefix string) bool { return strings.HasPrefix(s[Subjects], prefix) })
}

// IsDurable reports whether a consumer is meant to outlive its clients.
func IsDurable(c Config) bool {
	return kindText.read(c["durable_name"]) != "" || kindDuration.read(c[InactiveTimeout]) == ""
}
