package rmqchange

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// Claim is a set of planned actions on a broker object. Each resource records its claims while it is planned, so that
// conflicts between resources can be detected.
type Claim = tfutil.Claim

// The actions that a plan can claim. See [tfutil.Claim].
const (
	Creates     = tfutil.Creates
	Keeps       = tfutil.Keeps
	Destroys    = tfutil.Destroys
	RenamesFrom = tfutil.RenamesFrom
	takesOver   = tfutil.RenamesTo // a rename with adopt_existing
	ensures     = tfutil.Ensures   // a convention's exchange, or an object with adopt_existing
	// adoptable means that the resource has adopt_existing, and the queue's arguments match the plan.
	adoptable = tfutil.Uses << 1
	// Recreates means that the queue is recreated with different arguments.
	Recreates = adoptable << 1
	// KeepsUnknown means that a resource has the policy in its state, and that its new values are unknown.
	KeepsUnknown = Recreates << 1

	// Provides combines the claims under which the object exists after the apply.
	Provides = Creates | Keeps | ensures
)

// Claims are a plan's [tfutil.Claims], and the dead-letter queues that its topics name.
type Claims struct {
	tfutil.Claims
	// topicsByTarget maps the key of a dead-letter queue to the topic that uses it.
	topicsByTarget sync.Map
	// RemovesOrRecreatesAny is true once the plan removes a binding, renames an object or recreates a queue.
	RemovesOrRecreatesAny atomic.Bool
	// KeepsAny is true once the plan keeps or creates an object, which rules out terraform destroy.
	KeepsAny atomic.Bool
	// hasFoundMessages is true once a queue that must be empty holds messages, which fails the plan.
	hasFoundMessages atomic.Bool
}

// DestroysQueue reports whether the plan destroys or renames a queue. A temporary object of an interrupted migration
// counts as the queue that was being migrated.
func (c *Claims) DestroysQueue(vhost, name string) bool {
	return c.Has(tfutil.ObjectKey("queue", vhost, rmqplan.MigratedFrom(name)), Destroys|RenamesFrom)
}

// Surviving returns the queues that the plan neither destroys nor renames, so far.
func (c *Claims) Surviving(vhost string, queues []string) []string {
	return slices.DeleteFunc(slices.Clone(queues), func(name string) bool { return c.DestroysQueue(vhost, name) })
}

// managesPolicy reports whether a resource that is planned so far manages the policy. That resource reports the
// policy's risks when it changes.
func (c *Claims) managesPolicy(vhost, name string) bool {
	return c.Has(tfutil.ObjectKey("policy", vhost, name), Keeps|Destroys|KeepsUnknown)
}

// Object identifies a queue, exchange or binding that one resource manages.
type Object struct{ Kind, VHost, Name string }

// Key identifies the object in claims and locks.
func (o Object) Key() string { return tfutil.ObjectKey(o.Kind, o.VHost, o.Name) }

// QueueObject identifies a queue.
func QueueObject(vhost, name string) Object { return Object{"queue", vhost, name} }

// QueueObjects identifies the named queues.
func QueueObjects(vhost string, names []string) []Object {
	return each.Map(names, func(name string) Object { return QueueObject(vhost, name) })
}

// Claim records the plan's actions on a resource's objects. It returns the first that another resource has too. A
// resource with adopt_existing may take over an existing object.
func (rt *Runtime) Claim(before, after []Object, adopts bool) (conflict rmqplan.Conflict) {
	if rt.Applying.Load() {
		return conflict
	}
	if len(after) > 0 {
		rt.Claims.KeepsAny.Store(true)
	}

	add := func(o Object, claim, conflicting Claim) {
		if rt.Claims.Add(o.Key(), claim)&conflicting != 0 {
			conflict = cmp.Or(conflict, rmqplan.Conflict(o))
		}
	}

	for _, o := range after {
		switch {
		case slices.Contains(before, o):
			add(o, Keeps, Creates|Destroys)
		case adopts && len(before) > 0 && o.renameConflict() != 0:
			add(o, ensures|takesOver, Destroys|RenamesFrom)
		case adopts:
			add(o, ensures, 0)
		default:
			add(o, Creates, Creates|Keeps|Destroys|o.renameConflict())
		}
	}

	for _, o := range before {
		switch {
		case slices.Contains(after, o):
		case len(after) == 0:
			add(o, Destroys, Creates|Keeps|takesOver)
		case o.renameConflict() != 0:
			rt.Claims.RemovesOrRecreatesAny.Store(true)
			add(o, RenamesFrom, Creates|takesOver)
		default:
			rt.Claims.RemovesOrRecreatesAny.Store(true)
			add(o, RenamesFrom, 0)
		}
	}
	return conflict
}

// renameConflict returns RenamesFrom for a queue or exchange, and 0 for other objects. The old queue or exchange of a
// rename may outlast the apply, so no other resource can take its name.
func (o Object) renameConflict() Claim {
	if o.Kind == "queue" || o.Kind == "exchange" {
		return RenamesFrom
	}
	return 0
}

// planUnbinds notes the bindings that a plan removes.
func (rt *Runtime) planUnbinds(vhost string, bindings []rmqtopology.Binding, claim Claim) {
	rt.RoutingOf(vhost).Remove(bindings)
	for _, b := range bindings {
		rt.Claims.RemovesOrRecreatesAny.Store(true)
		rt.Claims.Add(tfutil.ObjectKey("binding", vhost, BindingID(vhost, b)), claim)
	}
}

// topicThatNeeds returns a topic of the plan whose dead-letter queue the plan destroys, if that is this queue.
func (rt *Runtime) topicThatNeeds(queue Object) rmqplan.NeededQueue {
	value, _ := rt.Claims.topicsByTarget.Load(queue.Key())
	topic, isTarget := value.(string)

	isGone := rt.Claims.Has(queue.Key(), Destroys) && !rt.Claims.Has(queue.Key(), Creates)
	if !isTarget || !isGone {
		return rmqplan.NeededQueue{}
	}
	return rmqplan.NeededQueue{VHost: queue.VHost, Queue: queue.Name, Topic: topic}
}

// ClaimBindingsTo returns b's destination if its bindings have two owners. A topic with exclusive_bindings claims
// [Keeps] on them, and a binding resource [tfutil.Uses].
func (rt *Runtime) ClaimBindingsTo(vhost string, b rmqtopology.Binding, claim Claim) (sharedDestination string) {
	if vhost == "" || b.Destination == "" || len(b.Arguments) > 0 {
		return ""
	}

	claim |= rt.Claims.Add(tfutil.ObjectKey("bindings to "+b.DestinationType, vhost, b.Destination), claim)
	if claim != Keeps|tfutil.Uses {
		return ""
	}
	return b.Destination
}

// VHostKey identifies a vhost in claims and locks.
func VHostKey(name string) string { return tfutil.ObjectKey("vhost", name, "") }
