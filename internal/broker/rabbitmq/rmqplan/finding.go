package rmqplan

import (
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/judge"
)

// Finding is a reason to refuse a plan, or a warning.
type Finding struct {
	Refuses bool
	// IsHazard marks a warning that fails a strict plan.
	IsHazard bool
	// IsProvisional is true if a resource that Terraform has not planned yet may remove the finding.
	IsProvisional bool
	// Attribute names the attribute to point at, or is "".
	Attribute string
	Summary   string
	// Cause, if there is one, is shown as a sentence before Detail.
	Cause  error
	Detail string
	// Key is set if several resources can find the same problem. A run reports each key once.
	Key string
}

// Findings are the results of a check. There are none if it passes.
type Findings []Finding

// Refuses reports whether any finding refuses the plan.
func (fs Findings) Refuses() bool {
	return slices.ContainsFunc(fs, func(f Finding) bool { return f.Refuses })
}

// provisional marks the findings of a check that depends on policies or routes.
func (fs Findings) provisional() Findings {
	for i := range fs {
		fs[i].IsProvisional = true
	}
	return fs
}

func newRefusal(summary, detail string) Finding {
	return Finding{Refuses: true, Summary: summary, Detail: detail}
}

func newWarning(summary, detail string) Finding { return Finding{Summary: summary, Detail: detail} }

func (f Finding) at(attribute string) Finding {
	f.Attribute = attribute
	return f
}

func (f Finding) because(cause error) Finding {
	f.Cause = cause
	return f
}

func (f Finding) asHazard() Finding {
	f.IsHazard = true
	return f
}

func (f Finding) once(key string) Finding {
	f.Key = key
	return f
}

func (f Finding) when(applies bool) Findings {
	if !applies {
		return nil
	}
	return Findings{f}
}

// RefuseExisting refuses to create an object that exists. It only warns unless Terraform is certainly running a plan.
// An apply plans its creates again, and with create_before_destroy the old object still exists then. An error would
// keep Terraform from restoring that object to the state.
func RefuseExisting(isPlan bool, summary, detail string) Finding {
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
