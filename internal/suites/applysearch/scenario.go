package applysearch

import (
	"fmt"
	"strings"
	"time"
)

// Scenario is a Terraform configuration and the edits that follow its first apply.
type Scenario struct {
	// Estate is the initial Terraform configuration, with the broker setup that it is applied to.
	Estate Estate `json:"estate"`
	Steps  []Step `json:"steps"`
	// MayRefuseEstate lets the test pass if the provider rejects the plan of the initial configuration.
	MayRefuseEstate bool `json:"may_refuse_estate,omitempty"`
}

// Step is one edit and the conditions under which it is applied.
type Step struct {
	Changes      []Change     `json:"changes"`
	Load         Load         `json:"load"`
	Interruption Interruption `json:"interruption,omitzero"`
	Outage       Outage       `json:"outage,omitzero"`
	// MustApply makes a refused plan a failure.
	MustApply bool `json:"must_apply,omitempty"`
	// Loses says that the edit opts out of the promises. It must then lose messages, and its summary must say so.
	Loses bool `json:"loses,omitempty"`
	// PlanRevert also plans the old configuration, if the edit applies at the first try.
	PlanRevert bool `json:"plan_revert,omitempty"`
}

// Load is the traffic during a step. The zero value means [Empty].
type Load string

// The loads.
const (
	// Empty leaves all queues empty.
	Empty Load = "empty"
	// Full stores messages before the plan, on every route (a path from a publisher to one queue).
	Full Load = "full"
	// Live runs a confirming publisher on every route and a consumer, from before the plan until after the apply.
	Live Load = "live"
	// LiveAfterPlan is [Live] that starts once the plan is saved, so that the plan sees no message in flight.
	LiveAfterPlan Load = "live after the plan"
	// Trickle is [LiveAfterPlan] with one message a second for each consumer, and no retry, so that queues are empty.
	Trickle Load = "trickle"
)

// Signal is how an apply is interrupted.
type Signal string

// The signals. Both go to Terraform and the provider.
const (
	Interrupt Signal = "SIGINT"
	Kill      Signal = "SIGKILL"
)

// Interruption stops an apply. The zero value lets it finish, and so does an apply that ends before the signal.
type Interruption struct {
	Signal Signal `json:"signal"`
	// After is the number of the event that triggers the signal, counted from 1. If the broker is a [WriteWatcher], the
	// events are the provider's writes to it. Otherwise they are the starts and ends of resource changes.
	After int `json:"after"`
	// Delay is the time between that event and the signal.
	Delay time.Duration `json:"delay,omitempty"`
	// Revert applies the old configuration afterwards, instead of the new one.
	Revert bool `json:"revert,omitempty"`
}

func (s Step) String() string {
	var b strings.Builder
	for _, c := range s.Changes {
		fmt.Fprintf(&b, "%s; ", c)
	}
	fmt.Fprintf(&b, "load %s", s.Load)
	if i := s.Interruption; i.Signal != "" {
		fmt.Fprintf(&b, "; %s %s after event %d, revert = %t", i.Signal, i.Delay, i.After, i.Revert)
	}
	if s.hasOutage() {
		fmt.Fprintf(&b, "; %s", s.Outage)
	}
	return b.String()
}

// RefusedDeletion deletes a topic whose traffic starts after the plan, and then restores the configuration.
func RefusedDeletion(e Estate, topic string) Scenario {
	return Scenario{Estate: e, Steps: []Step{{
		Changes:      []Change{{Address: topic, Attribute: Remove, Value: "true"}},
		Load:         LiveAfterPlan,
		Interruption: Interruption{Revert: true},
	}}}
}

// addressesFor returns the resources that the step's changes [Remove] or [Replace].
func (s Step) addressesFor(action string) (addresses []string) {
	for _, c := range s.Changes {
		if c.Attribute == action {
			addresses = append(addresses, c.Address)
		}
	}
	return addresses
}

func (s Step) hasOutage() bool { return s.Outage.Fault != "" }

// violation is a broken guarantee about applies. The field promise holds an id from the package documentation, such as
// "A4" (applies converge), or "test" for a fault of the search itself.
type violation struct {
	promise string
	// summary names the kind of fault, without ids or counts, so that equal faults compare as equal.
	summary string
	detail  string
}

func (v violation) kind() string { return v.promise + ": " + v.summary }

// leavesUnknownState reports whether later steps would start from an unknown state.
func (v violation) leavesUnknownState() bool {
	return v.promise == "test" || v.promise == "A4" && v.summary != verifyFails
}

// failure is a scenario whose last step broke promises.
type failure struct {
	scenario   Scenario
	violations []violation
	// estateBefore is the configuration that the last step edited.
	estateBefore Estate
	// transcript has the configurations and Terraform's output.
	transcript string
}

func (f *failure) String() string {
	var b strings.Builder
	for _, v := range f.violations {
		// CI's summary shows only the first line of a failure.
		fmt.Fprintf(&b, "%s: %s\n", v.kind(), strings.ReplaceAll(v.detail, "\n", "\n    "))
	}
	fmt.Fprintf(&b, "--- setup: %v\n", f.scenario.Estate.Setup)
	for i, step := range f.scenario.Steps {
		fmt.Fprintf(&b, "--- step %d: %s\n", i+1, step)
	}
	return b.String() + f.transcript
}
