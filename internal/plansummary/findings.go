package plansummary

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// findings returns the losses, failures and actions with which the summary starts.
func (s Summary) findings() (found []topology.Finding) {
	for _, t := range s.labelledTopics() {
		for _, r := range t.Resources {
			found = append(found, r.findings(t.subject())...)
		}

		if t.Redeploy != nil && t.Redeploy.Order != orderNotNeeded {
			f := t.subject()
			f.Severity, f.Kind, f.Effect = topology.SeverityWarning, "topic", t.Redeploy.Advice
			found = append(found, f)
		}
	}

	for _, r := range s.Others {
		found = append(found, r.findings(topology.Finding{})...)
	}
	return append(found, each.Map(s.Checks, Check.finding)...)
}

// findings returns a resource's losses and its failure. The parameter subject has the resource's topic, if any.
func (r Resource) findings(subject topology.Finding) (found []topology.Finding) {
	add := func(o Object, f topology.Finding) {
		f.Kind, f.Object = o.Kind, o.Name
		f.Topic, f.Scope, f.Related = subject.Topic, subject.Scope, subject.Related
		if f.Severity == topology.SeverityError || f.Loss != "" {
			found = append(found, f)
		}
	}
	own := Object{"resource", r.Address}

	if r.Failure != "" {
		add(own, topology.Finding{Severity: topology.SeverityError, Effect: r.Failure})
	}
	add(own, lossOf(r.Edits))
	for _, o := range r.Objects {
		add(o.Object, o.finding())
	}
	for _, d := range r.Drift {
		add(cmp.Or(d.Object, own), d.finding())
	}
	return found
}

// lossOf joins the changes that lose messages.
func lossOf(changes []Change) topology.Finding {
	f := topology.Finding{Severity: topology.SeverityWarning}
	for _, c := range changes {
		if c.Loss != "" {
			edit := topology.Difference{Key: c.Setting, Want: c.Old, Live: c.New}.Edit()
			f.Loss = f.Loss.Or(c.Loss)
			f.Effect = topology.Sentences(f.Effect, c.Effect)
			f.Cause = topology.Sentences(f.Cause, edit.Cause)
		}
	}
	return f
}

func (o ObjectChange) finding() topology.Finding {
	f := lossOf(o.Settings)
	if o.Loss == "" {
		return f
	}

	f.Loss = f.Loss.Or(o.Loss)
	f.Effect = topology.Sentences(f.Effect, o.Effect)
	f.Cause = topology.Sentences(f.Cause, fmt.Sprintf("The plan %ss the %s.", o.Action, o.Kind))
	return f
}

var outcomeSentences = map[Outcome]string{
	outcomeRepaired:   "The apply repairs this drift.",
	outcomeKept:       "The apply keeps this drift.",
	outcomeSuperseded: "The apply supersedes this drift.",
	outcomeUnknown:    "Whether an apply repairs this drift is unknown.",
}

func (d Drift) finding() topology.Finding {
	cause := fmt.Sprintf("The %s was %s outside Terraform.", d.Kind, d.Event)
	if d.Event == eventChanged {
		cause = fmt.Sprintf("%s was changed from %s to %s outside Terraform.",
			d.Setting, cmp.Or(d.Old, "unset"), cmp.Or(d.New, "unset"))
	}

	return topology.Finding{
		Severity: topology.SeverityWarning, Loss: d.Loss, Effect: d.Effect, Cause: cause, Fix: outcomeSentences[d.Outcome],
	}
}

// finding puts a check's lines into one paragraph.
func (c Check) finding() topology.Finding {
	var sentences []string
	for line := range strings.Lines(strings.Join(c.Messages, "\n")) {
		if line = strings.TrimSpace(line); line != "" {
			sentences = append(sentences, strings.TrimSuffix(line, ".")+".")
		}
	}

	effect := cmp.Or(topology.Sentences(sentences...), "The plan's JSON has no message for this check.")
	return topology.Finding{Severity: topology.SeverityError, Object: c.Address, Effect: effect}
}
