package rmqplan

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/findings"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/judge"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// Findings are the results of a check. There are none if it passes.
type Findings []topology.Finding

// Refuses reports whether any finding refuses the plan.
func (fs Findings) Refuses() bool {
	return slices.ContainsFunc(fs, topology.Finding.Refuses)
}

// Err returns the first refusal as the error of an apply, or nil.
func (fs Findings) Err() error {
	if i := slices.IndexFunc(fs, topology.Finding.Refuses); i >= 0 {
		return errors.New(fs[i].Title + ". " + fs[i].String())
	}
	return nil
}

// Unacknowledged returns the findings that acknowledge_warnings does not list.
func (fs Findings) Unacknowledged(acknowledged []string) Findings {
	return slices.DeleteFunc(slices.Clone(fs), func(f topology.Finding) bool {
		return f.Rule != "" && f.IsAcknowledged(acknowledged)
	})
}

// Fold returns what a resource reports: one finding for each cause, and no warning beside a refusal.
func (fs Findings) Fold() (folded Findings) {
	if fs.Refuses() {
		fs = slices.DeleteFunc(slices.Clone(fs), func(f topology.Finding) bool { return !f.Refuses() })
	}

	for _, group := range findings.GroupBy(fs, func(f topology.Finding) string { return f.Title }) {
		f := group[0]
		f.Effect = findings.Plain.Detail(group)
		f.Cause = ""
		f.Fix = ""

		if f.IsHazard {
			ids := each.Map(group, func(hazard topology.Finding) string { return hazard.ID() })
			f.Effect += fmt.Sprintf("\nTo accept this, set acknowledge_warnings = [%s].", quoteDistinct(ids))
		}
		if f.IsProvisional && f.Rule != "" {
			f.Effect += "\n" + findings.UnseenResourceAdvice
		}
		folded = append(folded, f)
	}
	return folded
}

func quoteDistinct(names []string) string {
	var quoted []string
	for _, same := range findings.GroupBy(names, strconv.Quote) {
		quoted = append(quoted, strconv.Quote(same[0]))
	}
	return strings.Join(quoted, ", ")
}

// asOneCause gives the findings about a resource's several queues the title of the first, so that they fold.
func (fs Findings) asOneCause() Findings {
	for i := range fs {
		fs[i].Title = fs[0].Title
	}
	return fs
}

// provisional marks findings that a resource which Terraform has not planned yet may remove.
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

// refuseError refuses with an error's text. It finds nothing if the error is nil.
func refuseError(title, attribute string, err error) Findings {
	return newRefusal(title, "").Because(err).At(attribute).When(err != nil)
}

// newHazard returns a warning that fails a strict plan.
func newHazard(rule topology.Rule, title, detail string) topology.Finding {
	return hazards(Findings{newWarning(title, detail).Named(rule)})[0]
}

// hazards turns the findings of package judge into warnings that fail a strict plan.
func hazards(judged []topology.Finding) Findings {
	found := slices.Clone(judged)
	for i := range found {
		found[i].Severity = topology.SeverityWarning
		found[i].IsHazard = true
	}
	return found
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
