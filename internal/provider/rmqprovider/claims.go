package rmqprovider

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

type claim = tfutil.Claim

const (
	creates  = tfutil.Creates
	keeps    = tfutil.Keeps
	destroys = tfutil.Destroys
	leaves   = tfutil.Leaves
	takes    = tfutil.Takes   // a rename with adopt_existing
	ensures  = tfutil.Ensures // an exchange of the contract, or an object with adopt_existing
	// adoptable: the resource has adopt_existing, and the queue has no other arguments than planned.
	adoptable = tfutil.Ensures << 1
	// recreates: the queue gets other arguments.
	recreates = adoptable << 1

	// provides: the object exists after the apply.
	provides = creates | keeps | ensures
)

// claims are a plan's [tfutil.Claims], and the dead-letter queues that its topics name.
type claims struct {
	tfutil.Claims
	mu sync.Mutex
	// targets are the topics, by the key of their dead-letter queue.
	targets map[string]string
	// leavesAny is true once the plan removes a binding, renames an object or recreates a queue.
	leavesAny atomic.Bool
}

func newClaims() *claims { return &claims{targets: map[string]string{}} }

// destroysQueue reports whether the plan destroys or renames a queue, or the one that an object of an interrupted migration stands for.
func (c *claims) destroysQueue(vhost, name string) bool {
	return c.Has(tfutil.ObjectKey("queue", vhost, migratedFrom(name)), destroys|leaves)
}

// migratedFrom is the queue that an object of a migration stands for, or else the name itself. A destroy finishes the migration first.
func migratedFrom(name string) string {
	for strings.HasSuffix(name, topology.MigratingSuffix) {
		name = strings.TrimSuffix(name, topology.MigratingSuffix)
	}
	return name
}

// object is something on the broker that one resource has.
type object struct{ kind, vhost, name string }

func (o object) key() string { return tfutil.ObjectKey(o.kind, o.vhost, o.name) }

// queueObject identifies a queue.
func queueObject(vhost, name string) object { return object{"queue", vhost, name} }

func queueObjects(vhost string, names []string) []object {
	out := make([]object, len(names))
	for i, name := range names {
		out[i] = queueObject(vhost, name)
	}
	return out
}

// claim notes what a plan makes of a resource's objects. It refuses two resources with one object: Terraform orders neither before the
// other, so that one would be refused, or delete what the other has just made. A resource that adopts takes what it finds.
func (rt *changeRuntime) claim(before, after []object, adopts bool, diags *diag.Diagnostics) (ok bool) {
	if rt.Applying.Load() {
		return true
	}
	if len(after) > 0 {
		rt.keepsAny.Store(true)
	}
	errorsBefore := diags.ErrorsCount()
	have := map[object]bool{}
	for _, o := range before {
		have[o] = true
	}
	for _, o := range after {
		switch {
		case have[o]:
			delete(have, o)
			o.refuse(rt.claims.Add(o.key(), keeps), creates|destroys, diags)
		case adopts && len(before) > 0 && o.handover() != 0:
			o.refuse(rt.claims.Add(o.key(), ensures|takes), destroys|leaves, diags)
		case adopts:
			rt.claims.Add(o.key(), ensures)
		default:
			o.refuse(rt.claims.Add(o.key(), creates), creates|keeps|destroys|o.handover(), diags)
		}
	}
	for o := range have {
		if len(after) > 0 {
			rt.claims.leavesAny.Store(true)
			if before := rt.claims.Add(o.key(), leaves); o.handover() != 0 {
				o.refuse(before, creates|takes, diags)
			}
		} else {
			o.refuse(rt.claims.Add(o.key(), destroys), creates|keeps|takes, diags)
		}
	}
	return diags.ErrorsCount() == errorsBefore
}

// handover is the claim that keeps another resource from creating an object. A renamed queue or exchange may outlast the
// apply, so its name is not free.
func (o object) handover() claim {
	if o.kind == "queue" || o.kind == "exchange" {
		return leaves
	}
	return 0
}

// refuse refuses the second claim on an object, if there was one that contradicts it.
func (o object) refuse(before, contradicts claim, diags *diag.Diagnostics) {
	if before&contradicts == 0 {
		return
	}
	diags.AddError(fmt.Sprintf("Two resources have %q", o.name),
		fmt.Sprintf("Two resources in this plan manage %s %q in vhost %q, so one would undo the other. %s Otherwise "+
			"rename one of them, or free the name in an earlier apply.", o.kind, o.name, o.vhost, tfutil.ShiftAdvice))
}

// planUnbinds notes the bindings that a plan removes.
func (rt *changeRuntime) planUnbinds(vhost string, bindings []rmqtopology.Binding, what claim) {
	rt.routingOf(vhost).remove(bindings)
	for _, b := range bindings {
		rt.claims.leavesAny.Store(true)
		rt.claims.Add(tfutil.ObjectKey("binding", vhost, bindingID(vhost, b)), what)
	}
}

// pointsAt notes which dead-letter queue a topic names, and refuses one that the same plan destroys.
func (rt *changeRuntime) pointsAt(vhost, topic, queue string, diags *diag.Diagnostics) {
	o := queueObject(vhost, queue)
	if queue == "" || rt.Applying.Load() {
		return
	}
	rt.claims.mu.Lock()
	rt.claims.targets[o.key()] = topic
	rt.claims.mu.Unlock()
	if rt.claims.Has(o.key(), destroys) && !rt.claims.Has(o.key(), creates) {
		o.refuseTarget(topic, diags)
	}
}

// pointedAt refuses to destroy a dead-letter queue that a topic of the same plan names.
func (rt *changeRuntime) pointedAt(vhost, queue string, diags *diag.Diagnostics) {
	o := queueObject(vhost, queue)
	rt.claims.mu.Lock()
	topic, named := rt.claims.targets[o.key()]
	rt.claims.mu.Unlock()
	if named && !rt.claims.Has(o.key(), creates) {
		o.refuseTarget(topic, diags)
	}
}

func (o object) refuseTarget(topic string, diags *diag.Diagnostics) {
	diags.AddError(fmt.Sprintf("Topic %q needs queue %q", topic, o.name),
		fmt.Sprintf("This plan destroys queue %q in vhost %q, which is the dead-letter queue of topic %q. Keep its resource, "+
			"or give the topic another dead_letter_queue.", o.name, o.vhost, topic))
}
