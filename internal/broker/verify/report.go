package verify

import (
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Kind is the type of a broker object.
type Kind string

// The kinds.
const (
	Queue    Kind = "queue"
	Exchange Kind = "exchange"
	Binding  Kind = "binding"
)

// Status is the result of verifying an object.
type Status string

// The statuses.
const (
	// Present: the object exists and matches the manifest, the description of a topic's expected objects.
	Present Status = "present"
	// Missing: the broker says that the object does not exist.
	Missing Status = "missing"
	// Drifted: it exists, with a difference that changes message handling.
	Drifted Status = "drifted"
	// Unknown: the broker does not show it to this user.
	Unknown Status = "unknown"
)

// Keys of differences that are not a queue's arguments or properties.
const (
	// KeyConsumers: a client consumes a hold queue, in which retries should wait for their delay.
	KeyConsumers = "consumers"
	// KeyWaiting: messages wait to be dead-lettered to a target that does not exist.
	KeyWaiting = "messages_waiting"
	// KeyMigrating: a migration of the queue is not finished.
	KeyMigrating = "migrating"
	// KeyRedriveTarget: an Amazon SQS queue redrives to a dead-letter queue that does not exist.
	KeyRedriveTarget = "redrive_target"
	// KeyRoute: in a topic that follows no naming convention, a queue's messages are not routed to the queue that the
	// manifest expects.
	KeyRoute = "route"
)

// Object is one object of a manifest, with its state on the broker.
type Object struct {
	Kind Kind
	// Name is the queue's or exchange's name. For a binding, it describes the source and destination for display.
	Name string
	// Role is a queue's role, or the role of a binding's destination. It is "" for an exchange.
	Role topology.Role
	// Binding is set only if the object is a binding.
	Binding *rmqtopology.Binding
	Status  Status
	// Absence says what happens to messages while the object is [Missing]. It may be empty.
	Absence topology.Finding
	// Differences lists how the object differs from the manifest. A difference that has no effect is not drift.
	Differences []topology.Difference
	// OverriddenBy lists the policies that override the queue's arguments in a way that the topic's configuration does
	// not allow.
	OverriddenBy []rmqtopology.Effect
	// Consumers is how many consumers a queue has; nil if that is not known.
	Consumers *int
	// Messages is how many messages a queue holds; nil if that is not known.
	Messages *Depth
}

// Report is the result of comparing a manifest with a broker.
type Report struct {
	// VHost and Topic are the manifest's. A topic on Amazon SQS has no vhost.
	VHost, Topic string
	// Objects are everything that the manifest needs, in creation order: exchanges, queues, bindings.
	Objects []Object
	// ExtraBindings are the bindings to the topic that the manifest lacks. They do not affect [Report.AllPresent].
	ExtraBindings []rmqtopology.Binding
	// Unseen describes the information that the broker does not show to this user, one sentence each, with the reason.
	Unseen []string
	// Notes describe the information that the broker does not expose to any user, one sentence each.
	Notes []string
	// Hazards fail a strict verification. Cautions are the other risks. Neither affects [Report.AllPresent].
	Hazards, Cautions []topology.Finding
	// Tolerated describes ordinary settings and objects that the topic does not own.
	Tolerated []topology.Finding
}

// AddHazards adds the hazards that are new.
func (r *Report) AddHazards(hazards ...topology.Finding) {
	for _, h := range hazards {
		isSame := func(other topology.Finding) bool { return other.ID() == h.ID() && other.String() == h.String() }
		if !slices.ContainsFunc(r.Hazards, isSame) {
			r.Hazards = append(r.Hazards, h)
		}
	}
}

// Caution adds a risk that is no hazard, for each of the texts.
func (r *Report) Caution(texts ...string) {
	for _, text := range texts {
		r.Cautions = append(r.Cautions, topology.Finding{Effect: text})
	}
}

// AllPresent reports whether the report has objects, and all of them are [Present].
func (r Report) AllPresent() bool {
	for _, o := range r.Objects {
		if o.Status != Present {
			return false
		}
	}
	return len(r.Objects) > 0
}

// Depth is how many messages a queue holds.
type Depth struct {
	Queue string
	// Total counts all messages: ready, unacknowledged, and waiting (for example, to be dead-lettered or redelivered).
	Total, Ready, Unacknowledged int64
	// Exists is false if there is no such queue.
	Exists bool
	// Known is false if the broker has no counts yet.
	Known bool
}
