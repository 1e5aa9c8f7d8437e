package sqstopology

import (
	"fmt"
	"maps"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The audit rules of SQS.
const (
	RuleTargetMissing    topology.Rule = "redrive-target-missing"
	RuleRedriveDenied    topology.Rule = "redrive-denied"
	RuleRetentionShorter topology.Rule = "dlq-retention-below-source"
	RuleRetentionShort   topology.Rule = "dlq-retention-short"
	RuleManagedKey       topology.Rule = "managed-key-blocks-service"
	RulePolicyDenies     topology.Rule = HazardPolicyDenies
	RuleRedrives         topology.Rule = HazardRedrives
	RuleMessageSize      topology.Rule = "dlq-message-size"
)

// AuditRules lists the audit rules of SQS.
func AuditRules() []topology.Rule {
	return []topology.Rule{
		RuleTargetMissing, RuleRedriveDenied, RuleRetentionShorter, RuleRetentionShort, RuleManagedKey,
		RulePolicyDenies, RuleRedrives, RuleMessageSize,
	}
}

// AuditAccess checks the access policy of a queue. The findings' Scope, which is the region, is left empty.
func AuditAccess(name string, queue Attributes) []topology.Finding {
	denials := Denials(name, queue.ARN(), queue[AttrPolicy])
	return append(AuditSenders(name, queue), topology.AuditFindings(name, denials...)...)
}

// Audit checks the redrive policy of a queue. The parameter target holds the attributes of its dead-letter queue, and
// is nil if that queue does not exist. The findings' Scope, which is the region, is left empty.
func Audit(name string, queue, target Attributes) []topology.Finding {
	arn, receives, ok := queue.RedriveTarget()
	if !ok {
		return nil
	}
	var out []topology.Finding
	report := func(rule topology.Rule, severity topology.Severity, consequence, fix string) {
		out = append(out, topology.Finding{
			Rule: rule, Severity: severity, Object: name,
			Related: []string{arn, queue.ARN()}, Effect: consequence, Fix: fix,
		})
	}
	retention := topology.FormatDuration(queue.Retention())
	stuckText := fmt.Sprintf("Failed messages stay in queue %q until SQS deletes them after %s, "+
		"because its dead-letter queue %q", name, retention, arn)
	if target == nil {
		report(RuleTargetMissing, topology.SeverityError, stuckText+" does not exist.",
			"Create that queue, or name another one in the redrive policy.")
		return out
	}
	if !target.Allows(queue.ARN()) {
		report(RuleRedriveDenied, topology.SeverityError, stuckText+" does not accept them.",
			fmt.Sprintf("Allow %q in the dead-letter queue's %s.", queue.ARN(), AttrRedriveAllowPolicy))
	}
	retentionFix := fmt.Sprintf("Raise %s of the dead-letter queue to %d (%s).", AttrRetention,
		int(MaxRetention.Seconds()), topology.FormatDuration(MaxRetention))
	timeLeft, isTooShort := timeToInspect(target.Retention(),
		float64(queue.Delay())+float64(receives)*float64(queue.VisibilityTimeout()), queue.FIFO())
	switch {
	case expiresOnArrival(queue.Retention(), target.Retention(), queue.FIFO()):
		report(RuleRetentionShorter, topology.SeverityError,
			fmt.Sprintf("SQS can delete a dead letter of queue %q on arrival, because it counts retention from the first "+
				"send. That queue keeps messages for %s, and %q for %s.",
				name, retention, arn, topology.FormatDuration(target.Retention())), retentionFix)
	case isTooShort:
		if target.Retention() == MaxRetention {
			retentionFix = "Lower maxReceiveCount or the visibility timeout."
		}
		report(RuleRetentionShort, topology.SeverityWarning,
			fmt.Sprintf("A message that fails all its receives in queue %q stays in %q for only %s before SQS deletes it.",
				name, arn, topology.FormatWait(timeLeft)), retentionFix)
	}
	return append(out, auditTarget(name, queue, nameOf(arn), target)...)
}

// auditTarget judges a queue's dead-letter queue as the plan does for a custom topic.
func auditTarget(name string, queue Attributes, targetName string, target Attributes) []topology.Finding {
	// SQS reports its default size as if it were configured.
	stated := maps.Clone(queue)
	if queue.MaxMessageSize() == MaxMessageSize {
		delete(stated, AttrMaxMessageSize)
	}

	work := topology.ManifestQueue{Name: name, ARN: queue.ARN(), Attributes: topology.SQSAttributes(stated)}
	s := Subject{
		Name: targetName, Role: topology.RoleDeadLetter, Live: target,
		Manifest: topology.Manifest{Topic: name, Convention: topology.Custom, WorkQueue: work},
	}

	var j Judgment
	j.judgeSize(s)
	j.judgeRedrive(s)

	for i := range j.Hazards {
		h := &j.Hazards[i]
		h.Related = []string{targetName}
		if h.Rule == WarnSmallDeadSize {
			h.Rule = RuleMessageSize
		}
	}
	return topology.AuditFindings(name, j.Hazards...)
}
