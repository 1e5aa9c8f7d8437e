package plansummary

import (
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// Summary describes what a plan does to the provider's resources. Its JSON is the command's output.
type Summary struct {
	// Errored says that the plan failed, and therefore lacks some changes.
	Errored bool `json:"errored"`
	// Topics has the topics with a change or with drift.
	Topics []Topic `json:"topics"`
	// Others has the resources that belong to no topic, or to several.
	Others []Resource `json:"other_resources"`
	// Checks has the check blocks and conditions that failed.
	Checks []Check `json:"failed_checks,omitempty"`
	// Notes say what the summary cannot show.
	Notes []string `json:"notes"`
}

// Topic has the changed resources of one topic.
type Topic struct {
	Name   string `json:"name"`
	Broker string `json:"broker"`
	// Location is the vhost on RabbitMQ, and the region and account on SQS.
	Location      string     `json:"location,omitempty"`
	ConsumerGroup string     `json:"consumer_group,omitempty"`
	Resources     []Resource `json:"resources"`
	// Redeploy is nil unless the topic's resource exists both before and after the apply.
	Redeploy *Redeploy `json:"redeploy,omitempty"`

	// ownNames has the names of the objects that are named after the topic.
	ownNames []string
}

// Check is a check block or a condition that failed.
type Check struct {
	Address  string   `json:"address"`
	Messages []string `json:"messages,omitempty"`
}

// Redeploy says when consumers need the new manifest.
type Redeploy struct {
	// Order is that of "manifest diff", "not_needed" or "unknown".
	Order  string `json:"order"`
	Advice string `json:"advice"`
}

// Action is what an apply does to a resource or an object. Terraform's rarer actions keep their own names.
type Action string

const (
	actionNone    Action = "no-op"
	actionCreate  Action = "create"
	actionUpdate  Action = "update"
	actionReplace Action = "replace"
	actionDelete  Action = "delete"
	actionForget  Action = "forget"
	actionDefer   Action = "defer"
	actionInvoke  Action = "invoke"
	// Only objects have these actions.
	actionRecreate Action = "recreate"
	actionRemove   Action = "remove"
	actionAdopt    Action = "adopt"
	// actionAffect is for a queue to which a changed policy applies.
	actionAffect Action = "affect"
)

// Resource is a resource that changes or has drifted.
type Resource struct {
	Address   string `json:"address"`
	Action    Action `json:"action"`
	MovedFrom string `json:"moved_from,omitempty"`
	Imported  bool   `json:"imported,omitempty"`
	// Deposed says that this is the old object of an unfinished replacement.
	Deposed bool `json:"deposed,omitempty"`
	// SharedBy names the topics that use the resource, if there are several.
	SharedBy []string `json:"shared_by,omitempty"`
	// Edits has the changed attributes, or those that a new resource sets.
	Edits []Change `json:"edits,omitempty"`
	Drift []Drift  `json:"drift,omitempty"`
	// Objects says what the apply does on the broker.
	Objects []ObjectChange `json:"objects,omitempty"`
	Notes   []string       `json:"notes,omitempty"`
	// Failure says why the apply will fail, and what to do.
	Failure string `json:"failure,omitempty"`

	typeName string
}

// Change is a changed attribute or setting. A value is "" if it is not set, and may be "(unknown)" or "(sensitive)".
type Change struct {
	Setting string `json:"setting,omitempty"`
	Old     string `json:"old,omitempty"`
	New     string `json:"new,omitempty"`
	// Effect says what the new value means for messages.
	Effect string        `json:"effect,omitempty"`
	Loss   topology.Loss `json:"loss,omitempty"`
}

// Object is something on a broker, such as a queue or a binding.
type Object struct {
	Kind string `json:"kind,omitempty"`
	Name string `json:"name,omitempty"`
}

// ObjectChange is what the apply does to one object.
type ObjectChange struct {
	Object
	Action Action `json:"action"`
	// Successor names the object that replaces this object.
	Successor string        `json:"successor,omitempty"`
	Settings  []Change      `json:"settings,omitempty"`
	Effect    string        `json:"effect,omitempty"`
	Loss      topology.Loss `json:"loss,omitempty"`
}

func (o ObjectChange) with(f topology.Finding) ObjectChange {
	o.Effect, o.Loss = f.Effect, f.Loss
	return o
}

// Drift is a change that was made outside Terraform. Without an object, it concerns an attribute.
type Drift struct {
	Object
	Change
	Event   Event   `json:"event"`
	Outcome Outcome `json:"outcome"`
}

// Event is what happened outside Terraform.
type Event string

const (
	eventChanged Event = "changed"
	eventDeleted Event = "deleted"
	// eventUnfit is for an object of which the state says only whether it is as it should be.
	eventUnfit Event = "deleted or changed"
	eventAdded Event = "added"
)

// Outcome is what the apply does about drift.
type Outcome string

const (
	outcomeRepaired Outcome = "repaired"
	// outcomeKept covers drift that is ignored, adopted by the configuration, or only refreshed.
	outcomeKept Outcome = "kept"
	// outcomeSuperseded means that the apply sets a third value, or removes the object.
	outcomeSuperseded Outcome = "superseded"
	outcomeUnknown    Outcome = "unknown"
)

// Read summarizes the output of "terraform show -json PLAN".
func Read(raw []byte) (Summary, error) {
	plan, err := decodePlan(raw)
	if err != nil {
		return Summary{}, err
	}

	resources := plan.resources()
	topics, others := groupByTopic(resources)
	hidden := findSecrets(plan, resources, topics)

	s := Summary{
		Errored: plan.Errored, Topics: []Topic{}, Others: summarizeAll(others), Checks: plan.failedChecks(),
		Notes: plan.notes(),
	}
	for _, t := range topics {
		if summary := t.summarize(); len(summary.Resources) > 0 {
			s.Topics = append(s.Topics, summary)
		}
	}

	hidden.maskSummary(&s)
	return s, nil
}

func (p planFile) notes() []string {
	var notes []string
	if p.Complete != nil && !*p.Complete && !p.Errored {
		notes = append(notes, "The plan is partial, as with -target, so a later plan may change more.")
	}

	foreign := 0
	for _, c := range p.Changes {
		if c.Mode == modeManaged && !c.isOurs() && c.action() != actionNone {
			foreign++
		}
	}
	if foreign > 0 {
		noun := plural.Of(foreign, "resource of another provider", "resources of other providers")
		notes = append(notes, fmt.Sprintf("The plan also changes %d %s.", foreign, noun))
	}

	return append(notes, "Warnings are not in a plan's JSON. Read them in the output of the plan.")
}

func (p planFile) failedChecks() (failed []Check) {
	for _, check := range p.Checks {
		for _, instance := range check.Instances {
			if instance.Status != "fail" && instance.Status != "error" {
				continue
			}

			c := Check{Address: instance.Address.Display}
			for _, problem := range instance.Problems {
				c.Messages = append(c.Messages, problem.Message)
			}
			failed = append(failed, c)
		}
	}
	return failed
}
