package driftsearch

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
)

// Driver describes the search on one kind of broker.
type Driver[B Broker] struct {
	Name string
	// Open returns the server, vhost or account for one workspace.
	Open func(t *testing.T) B
	// Resources is the configuration of one topic with its queues. The search replaces NAME with the topic's name. The
	// label of each resource must contain NAME.
	Resources string
	// Settings lists the settings that the broker itself knows. Each needs a change, or a reason in Exempt.
	Settings []string
	Exempt   map[string]string
	Changes  []Change[B]
	// Sample is the number of changes outside the full tier.
	Sample int
}

// Broker is the broker of one workspace. It is called for several topics at once.
type Broker interface {
	// Config returns the provider block, and the resources that the topics share.
	Config() string
	// Env returns the variables with which Terraform and verify reach the broker.
	Env() []string
	// Fill stores messages in a new topic's queues.
	Fill(t *testing.T, topic *Topic)
	// Count returns the number of messages in the topic's queues. A missing queue has none.
	Count(t *testing.T, topic *Topic) int
}

// Topic is the topic of one change.
type Topic struct {
	// Name has only letters and digits, and is part of no other topic's name, even in another run.
	Name string
	// Resources is the topic's configuration. A [Step] may edit it.
	Resources string
	// Manifest is set by the first apply.
	Manifest string
	// Said has the diagnostics of the plans since the change.
	Said string
}

// Step acts on one topic. The steps of several topics run at once.
type Step[B Broker] func(t *testing.T, b B, topic *Topic)

// Verdict is the result of verify for a topic.
type Verdict string

// The verdicts. Notes do not count as warnings.
const (
	Passes Verdict = "passes"
	Warns  Verdict = "warns"
	Fails  Verdict = "fails"
)

// Change is one change outside Terraform. Name, Kind and Make are required.
type Change[B Broker] struct {
	Name string
	// Settings lists the elements of [Driver.Settings] that the change covers.
	Settings []string
	Kind     drift.Kind
	// Resources replaces [Driver.Resources].
	Resources string
	// Workspace separates a change that affects other topics, such as a server's setting. Changes with the same value
	// share a workspace without untouched topics. Only the full tier makes them.
	Workspace string

	// Effect is a phrase that the plan and verify must both print. Managed changes and hazards need it.
	Effect string
	// VerifyEffect replaces Effect for verify, such as "missing". For a tolerated change, it is a phrase of the note.
	VerifyEffect string
	// Verify replaces the kind's verdict: Fails for a managed change, Warns for a hazard, and otherwise Passes.
	Verify Verdict
	// Refusal is a phrase of the error with which the plan must refuse the repair. It needs Follow.
	Refusal string
	// Remains is true for a managed change that leaves a hazard after its repair.
	Remains bool

	// Prepare runs before the first apply, for example to create the objects that it imports.
	Prepare Step[B]
	// Make makes the change, after [Broker.Fill].
	Make Step[B]
	// Prove shows the effect with real messages. It runs before the plan.
	Prove Step[B]
	// Follow does what the refusal or the hazard's warning advises. The topic must be silent in the end.
	Follow Step[B]
	// Check runs after the apply, for example to see that a foreign object was kept.
	Check Step[B]
}

func (c Change[B]) verdict() Verdict {
	switch {
	case c.Verify != "":
		return c.Verify
	case c.Kind == drift.KindManaged:
		return Fails
	case c.Kind == drift.KindHazard:
		return Warns
	default:
		return Passes
	}
}

func (c Change[B]) mustBeShown() bool {
	return c.Kind == drift.KindManaged || c.Kind == drift.KindHazard
}
