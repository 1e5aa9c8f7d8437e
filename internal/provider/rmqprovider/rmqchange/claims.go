package rmqchange

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/terraform-plugin-framework/diag"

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
	// hasRefusedLoss is true once the plan has failed because queues hold messages.
	hasRefusedLoss atomic.Bool
}

// DestroysQueue reports whether the plan destroys or renames a queue. A temporary object of an interrupted migration
// counts as the queue that was being migrated.
func (c *Claims) DestroysQueue(vhost, name string) bool {
	return c.Has(tfutil.ObjectKey("queue", vhost, rmqplan.MigratedFrom(name)), Destroys|RenamesFrom)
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

// Claim records the plan's actions on a resource's objects. It refuses two resources with the same object. Terraform
// does not order them, so the second would fail, or delete the object that the first has just created. A resource with
// adopt_existing may take over an existing object.
func (rt *Runtime) Claim(before, after []Object, adopts bool, diags *diag.Diagnostics) (ok bool) {
	if rt.Applying.Load() {
		return true
	}
	if len(after) > 0 {
		rt.Claims.KeepsAny.Store(true)
	}
	errorsBefore := diags.ErrorsCount()
	oldObjects := map[Object]bool{}
	for _, o := range before {
		oldObjects[o] = true
	}
	for _, o := range after {
		switch {
		case oldObjects[o]:
			delete(oldObjects, o)
			o.refuseConflict(rt.Claims.Add(o.Key(), Keeps), Creates|Destroys, diags)
		case adopts && len(before) > 0 && o.renameConflict() != 0:
			o.refuseConflict(rt.Claims.Add(o.Key(), ensures|takesOver), Destroys|RenamesFrom, diags)
		case adopts:
			rt.Claims.Add(o.Key(), ensures)
		default:
			o.refuseConflict(rt.Claims.Add(o.Key(), Creates), Creates|Keeps|Destroys|o.renameConflict(), diags)
		}
	}
	for o := range oldObjects {
		if len(after) > 0 {
			rt.Claims.RemovesOrRecreatesAny.Store(true)
			earlierClaims := rt.Claims.Add(o.Key(), RenamesFrom)
			if o.renameConflict() != 0 {
				o.refuseConflict(earlierClaims, Creates|takesOver, diags)
			}
		} else {
			o.refuseConflict(rt.Claims.Add(o.Key(), Destroys), Creates|Keeps|takesOver, diags)
		}
	}
	return diags.ErrorsCount() == errorsBefore
}

// renameConflict returns RenamesFrom for a queue or exchange, and 0 for other objects. The old queue or exchange of a
// rename may outlast the apply, so no other resource can take its name.
func (o Object) renameConflict() Claim {
	if o.Kind == "queue" || o.Kind == "exchange" {
		return RenamesFrom
	}
	return 0
}

// refuseConflict adds an error if the object's earlier claims include a conflicting claim.
func (o Object) refuseConflict(earlierClaims, conflictingClaims Claim, diags *diag.Diagnostics) {
	if earlierClaims&conflictingClaims == 0 {
		return
	}
	diags.AddError(fmt.Sprintf("Two resources have %q", o.Name),
		fmt.Sprintf("Two resources in this plan manage %s %q in vhost %q, so one would undo the other. %s Otherwise "+
			"rename one of them, or free the name in an earlier apply.", o.Kind, o.Name, o.VHost, tfutil.AddressChangeAdvice))
}

// PlanUnbinds notes the bindings that a plan removes.
func (rt *Runtime) PlanUnbinds(vhost string, bindings []rmqtopology.Binding, claim Claim) {
	rt.RoutingOf(vhost).Remove(bindings)
	for _, b := range bindings {
		rt.Claims.RemovesOrRecreatesAny.Store(true)
		rt.Claims.Add(tfutil.ObjectKey("binding", vhost, BindingID(vhost, b)), claim)
	}
}

// ClaimTarget records a topic's dead-letter queue, and refuses it if the same plan destroys it.
func (rt *Runtime) ClaimTarget(vhost, topic, queue string, diags *diag.Diagnostics) {
	o := QueueObject(vhost, queue)
	if queue == "" || rt.Applying.Load() {
		return
	}
	rt.Claims.topicsByTarget.Store(o.Key(), topic)
	if rt.Claims.Has(o.Key(), Destroys) && !rt.Claims.Has(o.Key(), Creates) {
		o.refuseTarget(topic, diags)
	}
}

// RefuseClaimedTarget refuses to destroy a dead-letter queue that a topic of the same plan names.
func (rt *Runtime) RefuseClaimedTarget(vhost, queue string, diags *diag.Diagnostics) {
	o := QueueObject(vhost, queue)
	value, _ := rt.Claims.topicsByTarget.Load(o.Key())
	if topic, isTarget := value.(string); isTarget && !rt.Claims.Has(o.Key(), Creates) {
		o.refuseTarget(topic, diags)
	}
}

func (o Object) refuseTarget(topic string, diags *diag.Diagnostics) {
	diags.AddError(fmt.Sprintf("Topic %q needs queue %q", topic, o.Name),
		fmt.Sprintf("This plan destroys queue %q in vhost %q, which is the dead-letter queue of topic %q. Keep its "+
			"resource, or give the topic another dead_letter_queue.", o.Name, o.VHost, topic))
}

// VHostKey identifies a vhost in claims and locks.
func VHostKey(name string) string { return tfutil.ObjectKey("vhost", name, "") }
