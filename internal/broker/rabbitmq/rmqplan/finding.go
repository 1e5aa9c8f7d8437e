package rmqplan

import (
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/judge"
)

// Findings are the results of a check. There are none if it passes.
type Findings []topology.Finding

// Refuses reports whether any finding refuses the plan.
func (fs Findings) Refuses() bool {
	return slices.ContainsFunc(fs, topology.Finding.Refuses)
}

// provisional marks the findings of a check that depends on policies or routes.
func (fs Findings) provisional() Findings {
	for i := range fs {
		fs[i].IsProvisional = true
	}
	return fs
}

func newRefusal(title, detail string) topology.Finding {
	return topology.Finding{Severity: topology.SeverityError, Title: title, Effect: detail}
}

func newWarning(title, detail string) topology.Finding {
	return topology.Finding{Severity: topology.SeverityWarning, Title: title, Effect: detail}
}

// newHazard returns a warning with a rule, which fails a strict plan.
func newHazard(rule topology.Rule, title, detail string) topology.Finding {
	return topology.Finding{Severity: topology.SeverityWarning, Rule: rule, Title: title, Effect: detail}
}

// RefuseExisting refuses to create an object that exists. It only warns unless Terraform is certainly running a plan.
// An apply plans its creates again, and with create_before_destroy the old object still exists then. An error would
// keep Terraform from restoring that object to the state.
func RefuseExisting(isPlan bool, summary, detail string) topology.Finding {
	if isPlan {
		return newRefusal(summary, detail)
	}
	return newWarning(summary, detail+"\nApply refuses to create it.")
}

// The values of acknowledge_warnings that the checks know.
const (
	// WarningPolicy accepts that a policy changes the queue's settings.
	WarningPolicy = rmqtopology.RulePolicy
	// WarningDefaultType confirms that no application declares the classic queue without its type.
	WarningDefaultType = "default_queue_type"
	// WarningCycle accepts that dead letters return to their queue.
	WarningCycle = judge.RuleCycle
	// WarningDeliveryLimit accepts that the queue drops messages at its delivery limit.
	WarningDeliveryLimit = rmqtopology.RuleDeliveryLimit
	// WarningLibraryArguments confirms that applications declare the queue as it is configured, or declare nothing.
	WarningLibraryArguments = "library_arguments"
	// WarningMissingHoldQueues confirms that no application needs one hold queue per retry.
	WarningMissingHoldQueues = "missing_hold_queues"
	// WarningRoute accepts a dead-letter route that the provider cannot verify but the user knows to work.
	WarningRoute = judge.RuleRoute
)
