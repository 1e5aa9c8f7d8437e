package rmqplan

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// Edit is what one plan does to a topic, a ladder, or a dead-letter or parked queue. It follows from the configuration
// and the state.
type Edit struct {
	// Resource has no queues if the plan destroys it, or if they depend on unknown values.
	Resource
	// IsKnown is true if the plan keeps or creates the resource, and its whole configuration is known.
	IsKnown bool
	// DeleteNonEmpty is the value of delete_non_empty.
	DeleteNonEmpty bool
	// Found has the findings that came up while the configuration was resolved.
	Found Findings

	// PlannedArguments has each queue's arguments after the apply, with the live values of the ignored ones.
	PlannedArguments map[string]map[string]string
	// KeepsRoutes is true if the queues' dead letters must reach their target despite ignored arguments.
	KeepsRoutes bool
	Policies    OwnPolicies

	// NewBindings are the configured bindings that the plan adds. UpdatesBindings is true if it does so in an update.
	NewBindings     []rmqtopology.Binding
	UpdatesBindings bool

	// Change is nil unless the resource is updated in its vhost. If its queues are unknown, UnknownInputs names the
	// attributes that they wait for.
	Change        *Change
	UnknownInputs []string
	Import        Import
	Removal       Removal

	// Target is set if the plan deletes a queue that other queues may dead-letter to.
	Target *Target
	// Topic is nil unless the resource is a topic.
	Topic *TopicEdit
}

// EditFacts are what a plan knows about the broker and the run. A check that lacks its facts finds nothing.
type EditFacts struct {
	Facts
	Conflict    Conflict
	NeededQueue NeededQueue
	OwnPolicies OwnPolicyFacts
	Bindings    BindingFacts
	Change      ChangeFacts
	Deletion    Deletion
	// Target is [Edit.Target] with its sources, or nil if they are not known.
	Target *Target
	Topic  TopicFacts
}

// Judge returns the findings that no other resource of the plan can change.
func (e *Edit) Judge(f EditFacts) Findings {
	found := slices.Concat(
		e.Found,
		e.checkSettings(f.Facts),
		e.checkIgnoredRoutes(f.Facts),
		e.checkOwnPolicies(f),
		e.checkChange(f.Change),
		e.checkTopic(f),
		f.Bindings.Check(e.VHost),
		f.Deletion.Check(),
		f.NeededQueue.check(),
	)
	found = append(e.explainRecreation(found, f.Change), e.checkImport(f.Change)...)

	// A resource that is refused gets no queue, so it is in no conflict yet.
	if found.Refuses() {
		return found
	}
	return append(found, f.Conflict.Check()...)
}

// JudgeOpen returns the findings that depend on the other resources of the plan, as far as they are planned.
func (e *Edit) JudgeOpen(f EditFacts) Findings {
	var found Findings
	if f.Target != nil {
		found = f.Target.Check()
	}
	for _, q := range f.Topic.FailureQueues {
		found = append(found, q.Check()...)
	}
	if !e.IsKnown {
		return found
	}

	return slices.Concat(
		found,
		e.checkPolicies(f.Facts),
		e.checkEndingPolicies(f.Facts),
		e.checkDeliveryLimit(f.Facts),
		f.Routes.check(func(m *routes.Map, settings routes.SettingsOf) Findings {
			return append(e.checkRoutes(f.Facts, m, settings), e.checkCustomRoutes(m, settings)...)
		}),
	)
}

func (e *Edit) checkSettings(f Facts) Findings {
	if !e.IsKnown {
		return nil
	}
	return e.Resource.Check(f)
}

// Conflict is an object that two resources of the plan manage. Terraform does not order them, so the second would fail,
// or delete the object that the first has just created.
type Conflict struct{ Kind, VHost, Name string }

// Check refuses a conflict, unless it is the zero value.
func (c Conflict) Check() Findings {
	return newRefusal(fmt.Sprintf("Two resources have %q", c.Name), fmt.Sprintf("Two resources in this plan manage %s "+
		"%q in vhost %q, so one would undo the other. If only the address changed, such as a for_each key, add a moved "+
		"block. If the items of a list have shifted, change count to for_each, and add a moved block from each old index "+
		"to its key. Otherwise rename one of them, or free the name in an earlier apply.", c.Kind, c.Name, c.VHost),
	).When(c.Name != "")
}
