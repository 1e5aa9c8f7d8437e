package natstopology

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// auditTitles has the title of each audit rule's hazard.
var auditTitles = map[topology.Rule]string{
	RuleMemoryStorage:   "A stream loses messages in a crash",
	RuleMaxAge:          "A stream deletes old messages",
	RuleDiscardOld:      "A stream deletes messages at a limit",
	RuleNoInterest:      "A stream drops every message",
	RuleClosed:          "A stream refuses all publishes",
	RuleFewerReplicas:   "A stream has fewer replicas",
	RuleMaxDeliver:      "A consumer strands messages",
	RuleBackOff:         "A consumer lengthens retries",
	RuleAckPolicy:       "A consumer drops failed messages",
	RuleConsumerExpires: "A consumer is not permanent",
}

// auditLimits lists the settings whose values are a rule's cause, so that accepting one limit hides no later limit.
var auditLimits = map[topology.Rule][]string{
	RuleMaxAge:     {MaxAge},
	RuleDiscardOld: {MaxMessages, MaxBytes, MaxPerSubject},
}

var lossyRules = []topology.Rule{RuleMemoryStorage, RuleMaxAge, RuleDiscardOld, RuleNoInterest, RuleAckPolicy}

func hazardsOf(findings []topology.Finding, s topology.JetStreamSettings) (hazards []topology.Finding) {
	for _, f := range findings {
		var limits []string
		for _, name := range auditLimits[f.Rule] {
			if s[name] != "" {
				limits = append(limits, name+"="+s[name])
			}
		}

		f.Key = strings.Join(limits, "+")
		f.Loss = topology.LossIf(slices.Contains(lossyRules, f.Rule))
		f.Title = auditTitles[f.Rule]
		if f.Key != "" {
			f.Title += ": " + f.Key
		}
		hazards = append(hazards, f)
	}
	return hazards
}

// StreamHazards is [AuditStream] for the plan and verify.
func StreamHazards(name string, s topology.JetStreamSettings, consumers int) []topology.Finding {
	return hazardsOf(AuditStream(name, s, consumers), s)
}

// ConsumerHazards is [AuditConsumer] for the plan and verify.
func ConsumerHazards(stream, name string, c topology.JetStreamSettings) []topology.Finding {
	return hazardsOf(AuditConsumer(stream, name, c), c)
}

// ReplicaHazards is [AuditReplicas] for the plan and verify.
func ReplicaHazards(
	stream string, s topology.JetStreamSettings, queue string, q topology.JetStreamSettings,
) []topology.Finding {
	return hazardsOf(AuditReplicas(stream, s, queue, q), nil)
}

// settingHazard describes a difference. The parameter object starts a sentence, such as `Stream "orders"`.
func settingHazard(rule topology.Rule, object string, d topology.Difference) topology.Finding {
	fix := "Apply the configuration that manages the stream, or change the setting back."
	if Stream.IsImmutable(d.Key) {
		fix = cannotUndo(d.Key) + ", so recreate the stream after you have saved its messages."
	}

	return topology.Finding{
		Rule: rule, Key: d.Key,
		Loss:   d.Loss,
		Title:  "A stream or consumer has the setting " + topology.TitleOf(object, []topology.Difference{d}),
		Effect: d.Explanation,
		Cause:  fmt.Sprintf("%s has %s = %s.", object, d.Key, cmp.Or(d.Live, "absent")),
		Fix:    fix,
	}
}

// MissingStreamHazard describes a deleted stream that the configuration does not manage.
func MissingStreamHazard(role topology.Role, stream string) topology.Finding {
	return topology.Finding{
		Rule: RuleMissingStream, Key: stream,
		Title:  fmt.Sprintf("Stream %q does not exist", stream),
		Object: stream, Loss: topology.LossCertain,
		Effect: DeletedStreamEffect(role),
		Fix:    "Create the stream and apply again, or remove it from the configuration.",
	}
}

// DeletedStreamEffect says what the deletion of a queue's stream does to messages.
func DeletedStreamEffect(role topology.Role) string {
	const loss = "The stream's messages were deleted with it. Until it exists again, "
	if role == topology.RoleWork {
		return loss + "the topic receives no messages. JetStream publishes fail, and core NATS publishes are lost."
	}
	return loss + "the messages that should go to it stay in their topic, and are redelivered."
}

// DeletedConsumerEffect says what the deletion of a consumer and its repair do to messages. The stream's retention is
// "" if it is unknown.
func DeletedConsumerEffect(retention, deliverPolicy string) topology.Finding {
	f := NewConsumerEffect(retention, deliverPolicy)
	f.Effect = "No message is delivered, and retry counts start again. " + f.Effect
	f.Effect = strings.TrimSpace(f.Effect)
	return f
}

// NewConsumerEffect says which messages a consumer skips or repeats if it starts without its predecessor's position.
func NewConsumerEffect(retention, deliverPolicy string) topology.Finding {
	const (
		repeats = "The new consumer starts at the first message, and repeats those that were acked"
		dropped = "has dropped the messages that no other consumer needs, and drops new ones while the consumer is missing."
	)

	switch {
	case deliverPolicy == DeliverNew:
		return topology.Finding{
			Loss:   topology.LossCertain,
			Effect: `The new consumer skips all unread and unacked messages, because deliver_policy is "new".`,
		}
	case retention == RetentionWorkQueue:
		return topology.Finding{}
	case retention == RetentionInterest:
		return topology.Finding{Loss: topology.LossCertain, Effect: "The stream " + dropped}
	case retention == RetentionLimits:
		return topology.Finding{Effect: repeats + "."}
	}

	return topology.Finding{
		Loss:   topology.LossPossible,
		Effect: repeats + ` if the stream's retention is "limits". With "interest", the stream ` + dropped,
	}
}
