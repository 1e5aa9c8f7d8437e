package natstopology

import (
	"fmt"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
)

// auditTitles has the title of each audit rule's hazard. It is a format for the finding's object.
var auditTitles = map[topology.AuditRule]string{
	RuleMemoryStorage:   "Stream %q loses messages in a crash",
	RuleMaxAge:          "Stream %q deletes old messages",
	RuleDiscardOld:      "Stream %q deletes messages at a limit",
	RuleNoInterest:      "Stream %q drops every message",
	RuleClosed:          "Stream %q refuses all publishes",
	RuleFewerReplicas:   "Stream %q has fewer replicas",
	RuleMaxDeliver:      "Consumer %q strands messages",
	RuleBackOff:         "Consumer %q lengthens retries",
	RuleAckPolicy:       "Consumer %q drops failed messages",
	RuleConsumerExpires: "Consumer %q is not permanent",
}

// auditLimits lists the settings whose values are a rule's cause, so that accepting one limit hides no later limit.
var auditLimits = map[topology.AuditRule][]string{
	RuleMaxAge:     {MaxAge},
	RuleDiscardOld: {MaxMessages, MaxBytes, MaxPerSubject},
}

func hazardsOf(findings []topology.Finding, s topology.JetStreamSettings) (hazards []drift.Hazard) {
	for _, f := range findings {
		var limits []string
		for _, name := range auditLimits[f.Rule] {
			if s[name] != "" {
				limits = append(limits, name+"="+s[name])
			}
		}

		hazards = append(hazards, drift.Hazard{
			Rule: string(f.Rule), Cause: strings.Join(limits, "+"),
			Title: fmt.Sprintf(auditTitles[f.Rule], f.Object), Effect: f.Consequence, Fix: f.Fix,
		})
	}
	return hazards
}

// StreamHazards is [AuditStream] for the plan and verify.
func StreamHazards(name string, s topology.JetStreamSettings, consumers int) []drift.Hazard {
	return hazardsOf(AuditStream(name, s, consumers), s)
}

// ConsumerHazards is [AuditConsumer] for the plan and verify.
func ConsumerHazards(stream, name string, c topology.JetStreamSettings) []drift.Hazard {
	return hazardsOf(AuditConsumer(stream, name, c), c)
}

// ReplicaHazards is [AuditReplicas] for the plan and verify.
func ReplicaHazards(
	stream string, s topology.JetStreamSettings, queue string, q topology.JetStreamSettings,
) []drift.Hazard {
	return hazardsOf(AuditReplicas(stream, s, queue, q), nil)
}

// settingHazard describes a difference. The parameter object starts a sentence, such as `Stream "orders"`.
func settingHazard(rule topology.AuditRule, object string, d topology.Difference) drift.Hazard {
	fix := "Apply the configuration that manages the stream, or change the setting back."
	if Stream.IsImmutable(d.Key) {
		fix = cannotUndo(d.Key) + ", so recreate the stream after you have saved its messages."
	}

	return drift.Hazard{
		Rule: string(rule), Cause: d.Key,
		Title:  fmt.Sprintf("%s has the setting %s", object, d.Key),
		Effect: fmt.Sprintf("%s has %s = %s. %s", object, d.Key, topology.OrAbsent(d.Live), d.Explanation),
		Fix:    fix,
	}
}

// MissingStreamHazard describes a deleted stream that the configuration does not manage.
func MissingStreamHazard(role topology.Role, stream string) drift.Hazard {
	return drift.Hazard{
		Rule: string(RuleMissingStream), Cause: stream,
		Title:  fmt.Sprintf("Stream %q does not exist", stream),
		Effect: DeletedStreamEffect(role),
		Fix:    "Create the stream and apply again, or remove it from the configuration.",
	}
}

// DeletedStreamEffect says what the deletion of a queue's stream does to messages.
func DeletedStreamEffect(role topology.Role) string {
	const loss = "The stream's messages were deleted with it. Until it exists again, "
	if role == topology.RoleWork {
		return loss + "the topic receives no messages: JetStream publishes fail, and core NATS publishes are lost."
	}
	return loss + "the messages that should go to it stay in their topic, and are redelivered."
}

// DeletedConsumerEffect says what the deletion of a consumer does to the messages of a stream with this retention.
func DeletedConsumerEffect(retention string) string {
	const effect = "No message is delivered, and retry counts start again."
	if retention == RetentionInterest {
		return effect + " The stream has dropped the messages that no other consumer needs, and drops new ones."
	}
	return effect
}
