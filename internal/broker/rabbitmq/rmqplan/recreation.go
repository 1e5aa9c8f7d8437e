package rmqplan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/findings"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// explainRecreation says why a refused change recreates a queue, because a plan that fails shows no difference. It
// adds the worst of the drift to the first refusal, or else the edit.
func (e *Edit) explainRecreation(found Findings, f ChangeFacts) Findings {
	const maxListed = 2
	refusal := slices.IndexFunc(found, topology.Finding.Refuses)
	if refusal < 0 {
		return found
	}

	var explanation string
	for _, s := range f.Steps {
		if s.Kind != Update {
			continue
		}

		drift := findings.WorstFirst(e.Change.drift(s.Queue()))
		if unlisted := len(drift) - maxListed; unlisted > 1 {
			drift = append(drift[:maxListed], newWarning("", fmt.Sprintf("It has %d more differences.", unlisted)))
		}
		if len(drift) > 0 {
			explanation = fmt.Sprintf("Queue %q was changed outside Terraform.\n%s\n%s",
				s.From, indented(drift), keepDriftAdvice)
			break
		}

		if f.StepFacts[s.From].Err != nil && explanation == "" {
			explanation = e.explainRefusedEdit(s)
		}
	}

	found[refusal].Fix = topology.Sentences(found[refusal].Fix, explanation)
	return found
}

func (e *Edit) explainRefusedEdit(s Step) string {
	var keys []string
	for _, d := range e.Change.Differences(s.Queue()) {
		keys = append(keys, d.Key)
	}
	if len(keys) == 0 || len(e.Change.LiveArguments[s.From]) == 0 {
		return ""
	}

	cause := fmt.Sprintf("The edit needs a new queue because it changes %s.", strings.Join(keys, ", "))
	return topology.Sentences(cause, e.keepLimitAdvice(s))
}

// keepLimitAdvice says how to keep a work queue that is recreated only because its default delivery limit changes.
func (e *Edit) keepLimitAdvice(s Step) string {
	if e.Spec == nil || e.Spec.DeliveryLimit > 0 || s.Kind != Update || s.Role != topology.RoleWork {
		return ""
	}

	const key = rmqtopology.ArgDeliveryLimit
	q := s.Queue()
	differences := e.Change.Differences(q)
	if len(differences) != 1 || differences[0].Key != key || q.Arguments[key] == nil || !e.Change.isEdited(q, key) {
		return ""
	}

	limit, _ := ParseStateArguments(q.Name, e.Change.LiveArguments[q.Name]).Arguments[key].(int64)
	mostRetries := int(limit) - topology.DeliveryHeadroom
	advice := fmt.Sprintf("The default limit follows max_retries. To keep the queue, set delivery_limit = %d", limit)

	switch {
	case mostRetries <= 0:
		return ""
	case mostRetries < e.Spec.Retry.MaxRetries:
		return fmt.Sprintf("%s, and max_retries to %d or less.", advice, mostRetries)
	default:
		return advice + "."
	}
}
