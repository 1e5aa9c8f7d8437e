package rmqplan

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Kind says what a step does. The values are stored on the broker.
type Kind string

// The kinds of steps.
const (
	// NewQueue and NewExchange say that To belongs to the resource whose Terraform state has From. They are saved
	// before To is created, so that the next apply can adopt To after an interruption. They never run.
	NewQueue    Kind = "new_queue"
	NewExchange Kind = "new_exchange"
	// Update gives the hold queue From, in which retries wait, new settings.
	Update Kind = "update"
	// Move moves the bindings and messages of queue From to queue To, and deletes From.
	Move Kind = "move"
	// Rename deletes exchange From, whose bindings were copied to exchange To.
	Rename Kind = "rename"
	// Unbind removes Binding.
	Unbind Kind = "unbind"
)

// Step is one pending change. Its JSON is stored on the broker, so fields are only ever added.
type Step struct {
	Kind    Kind                 `json:"kind"`
	From    string               `json:"from,omitempty"`
	To      string               `json:"to,omitempty"`
	Binding *rmqtopology.Binding `json:"binding,omitempty"`

	// Role, Arguments and Policy define queue To. Policy is in the form of [rmqtopology.Policy.Canonical].
	Role      topology.Role      `json:"role,omitempty"`
	Arguments topology.Arguments `json:"arguments,omitempty"`
	Policy    map[string]string  `json:"policy,omitempty"`
	// Exchanges lists the old exchanges that the naming convention created for the queue. Each is deleted after the
	// step, if nothing uses it. For NewQueue it lists the new exchanges, which are deleted if the configuration is
	// reverted.
	Exchanges []string `json:"exchanges,omitempty"`
	Options   Options  `json:"options,omitzero"`
	// Declaring marks a NewQueue whose declaration is under way. Nothing routes to the queue yet.
	Declaring bool `json:"declaring,omitempty"`

	// Transient keeps the step off the broker. It is for a deleted resource, which no later plan could report.
	Transient bool `json:"-"`
	// Inherited marks a step of an earlier run, which may belong to another configuration.
	Inherited bool `json:"-"`
}

// Options are the settings of the resource that added a step. Most are passed to the queue's migration: see the fields
// of the same names in migration.Options. MergePolicy is the attribute merge_policy.
type Options struct {
	Ignore                   []string `json:"ignore,omitempty"`
	Feeders                  []string `json:"feeders,omitempty"`
	Ordered                  bool     `json:"ordered,omitempty"`
	MergePolicy              bool     `json:"merge_policy,omitempty"`
	Discard                  bool     `json:"discard,omitempty"`
	AllowOverflow            bool     `json:"allow_overflow,omitempty"`
	AllowMessageLoss         bool     `json:"allow_message_loss,omitempty"`
	AllowDefaultExchangeLoss bool     `json:"allow_default_exchange_loss,omitempty"`
	// KeepsName keeps the old queue of a Move, because clients may publish to its name.
	KeepsName bool `json:"keeps_name,omitempty"`
	// WatchesName sets KeepsName if a message arrives by name during the Move.
	WatchesName bool `json:"watches_name,omitempty"`
	// NeedsUnusedName is [Change.NeedsUnusedNames]. Only an Update of a work queue uses it, which is never stored.
	NeedsUnusedName bool `json:"-"`
	// WasBound is true if the last applied configuration binds the queue for publishers. The journal does not need it.
	WasBound bool `json:"-"`
	// DeadLetterQueue and HasRetryLoop are not stored either. Without them, expired messages return to the queue.
	DeadLetterQueue string `json:"-"`
	HasRetryLoop    bool   `json:"-"`
}

// IsZero reports whether no stored option is set. A step's JSON must be the same after it was read back, because the
// name of its record is derived from it.
func (o Options) IsZero() bool {
	text, _ := json.Marshal(o) // every field can be encoded
	return string(text) == "{}"
}

// QueueStep returns the step that turns an existing queue into q. The parameter from is the queue's current name.
func QueueStep(from string, q rmqtopology.Queue, o Options) Step {
	s := Step{Kind: Move, From: from, To: q.Name, Role: q.Role, Arguments: q.Arguments, Options: o}
	if from == q.Name {
		s.Kind = Update
	}
	if q.Policy != nil {
		s.Policy = q.Policy.Canonical()
	}
	return s
}

// Queue returns the definition of queue To.
func (s Step) Queue() rmqtopology.Queue {
	kind, _ := s.Arguments[rmqtopology.ArgQueueType].(string)
	q := rmqtopology.Queue{Name: s.To, Role: s.Role, Type: topology.QueueType(kind), Arguments: s.Arguments}
	if policy, err := rmqtopology.ParsePolicy(s.Policy); err == nil && len(s.Policy) > 0 {
		q.Policy = &policy
	}
	return q
}

// Object describes the object that the step changes or deletes.
func (s Step) Object() string {
	switch s.Kind {
	case Unbind:
		return fmt.Sprintf("binding from %q to %q with key %q", s.Binding.Source, s.Binding.Destination, s.Binding.RoutingKey)
	case Rename, NewExchange:
		return fmt.Sprintf("exchange %q", s.From)
	default:
		return fmt.Sprintf("queue %q", s.From)
	}
}

// Name returns the name of the step's queue or exchange, or of its binding's destination.
func (s Step) Name() string {
	if s.Kind == Unbind {
		return s.Binding.Destination
	}
	return s.From
}

// Names returns the queues and exchanges whose changes can end the step's wait.
func (s Step) Names() []string {
	if s.Kind == Unbind {
		return []string{s.Binding.Source, s.Binding.Destination}
	}
	return append(DeadLetterNames(s.Queue().Settings()), s.From, s.To)
}

// DeadLetterNames returns the exchange and the key of a dead-letter route. The key may be the name of a queue.
func DeadLetterNames(settings topology.Arguments) []string {
	var names []string
	for _, key := range []string{rmqtopology.ArgDeadLetterExchange, rmqtopology.ArgDeadLetterKey} {
		if name, _ := settings[key].(string); name != "" {
			names = append(names, name)
		}
	}
	return names
}

// Changes reports whether the step changes or deletes one of the queues or bindings.
func (s Step) Changes(objects rmqtopology.Objects) bool {
	switch s.Kind {
	case Unbind:
		key := s.Binding.Key()
		return slices.ContainsFunc(objects.Bindings, func(b rmqtopology.Binding) bool { return b.Key() == key })
	case Update, Move:
		return slices.ContainsFunc(objects.Queues, func(q rmqtopology.Queue) bool { return q.Name == s.From })
	default:
		return false
	}
}

// RenameBinding returns b with the new name of the queue or exchange that the step moves or renames.
func (s Step) RenameBinding(b rmqtopology.Binding) rmqtopology.Binding {
	toExchange := b.DestinationType == rmqtopology.BindingToExchange
	if s.Kind == Rename && b.Source == s.From {
		b.Source = s.To
	}
	if b.Destination == s.From && (s.Kind == Rename && toExchange || s.Kind == Move && !toExchange) {
		b.Destination = s.To
	}
	return b
}

// RenameBindings returns the bindings with the new name of the queue or exchange that the step moves or renames.
func (s Step) RenameBindings(bindings []rmqtopology.Binding) []rmqtopology.Binding {
	out := make([]rmqtopology.Binding, len(bindings))
	for i, b := range bindings {
		out[i] = s.RenameBinding(b)
	}
	return out
}

// MigratedFrom returns the queue that a migration's temporary object belongs to, or else the name itself. A migration
// recreates a queue, and meanwhile uses a temporary queue and exchange that are named after it. A destroy finishes the
// migration first.
func MigratedFrom(name string) string {
	for strings.HasSuffix(name, topology.MigratingSuffix) {
		name = strings.TrimSuffix(name, topology.MigratingSuffix)
	}
	return name
}
