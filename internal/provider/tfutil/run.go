package tfutil

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Run is the state that one broker's resources share during one plan or one apply.
type Run struct {
	// convention and consumerGroup are the provider's defaults; either may be unknown while planning.
	convention, consumerGroup types.String
	// isStrict makes hazards fail a plan.
	isStrict bool
	// hazardTitles has the titles of the hazards that the run has reported.
	hazardTitles sync.Map
	waiter       *Waiter

	Locks KeyedLocks

	// Refreshed is set once this run refreshes a resource, which marks it as a plan. Applying is set once it writes.
	Refreshed, Applying atomic.Bool

	// stateKeys has the keys of the objects in the Terraform state that were refreshed so far.
	stateKeys sync.Map
	// createdKeys has the keys of the objects that this run created. It distinguishes two resources with the same name
	// from an object that already existed.
	createdKeys sync.Map
	// adoptedKeys has the keys of the existing objects that this run took over and must not delete. Under
	// create_before_destroy a replacement adopts the same object that its predecessor is then told to destroy.
	adoptedKeys sync.Map
}

// NewRun returns the run of one broker. A null convention selects the default convention.
func NewRun(convention, consumerGroup types.String) *Run {
	if convention.IsNull() {
		convention = types.StringValue(string(topology.Redeliver))
	}
	return &Run{convention: convention, consumerGroup: consumerGroup, waiter: &Waiter{}}
}

// Names returns a topic's convention and consumer group. [ValueOrDefault] chooses each from the configuration, the
// provider's default and the state.
func (rt *Run) Names(convention, group, stateConvention, stateGroup types.String) (types.String, types.String) {
	convention = ValueOrDefault(convention, rt.convention, stateConvention)
	if convention.IsUnknown() || topology.Convention(convention.ValueString()).HasConsumerGroups() {
		group = ValueOrDefault(group, rt.consumerGroup, stateGroup)
	}
	return convention, group
}

// MayQueryBroker reports whether ModifyPlan should query the broker. The parameter exists is true if the resource is in
// the state. Terraform plans every resource again during an apply, where the queries can be skipped. A run is
// recognised as an apply once it writes, or if it plans an existing resource without a refresh. A create before the
// first write looks like a plan, so it repeats its queries. That affects at most as many resources as Terraform runs in
// parallel.
func (rt *Run) MayQueryBroker(exists bool) bool {
	return !rt.Applying.Load() && (!exists || rt.Refreshed.Load())
}

// NoteInState records that these objects are in the state.
func (rt *Run) NoteInState(keys ...string) {
	for _, key := range keys {
		rt.stateKeys.Store(key, true)
	}
}

// IsInState reports whether an object is in the part of the state that was refreshed so far.
func (rt *Run) IsInState(key string) bool {
	_, found := rt.stateKeys.Load(key)
	return found
}

// NoteCreated records that this run created an object.
func (rt *Run) NoteCreated(key string) { rt.createdKeys.Store(key, true) }

// ForgetCreated undoes [Run.NoteCreated] for an object that no longer exists.
func (rt *Run) ForgetCreated(key string) { rt.createdKeys.Delete(key) }

// WasCreated reports whether this run created an object.
func (rt *Run) WasCreated(key string) bool {
	_, created := rt.createdKeys.Load(key)
	return created
}

// NoteAdopted notes that this run took an object over.
func (rt *Run) NoteAdopted(key string) { rt.adoptedKeys.Store(key, true) }

// WasAdopted reports whether this run took an object over.
func (rt *Run) WasAdopted(key string) bool {
	_, adopted := rt.adoptedKeys.Load(key)
	return adopted
}

// KeyedLocks is a set of mutexes, one for each key. It serialises work on the same object.
type KeyedLocks struct {
	locks sync.Map // of *sync.Mutex
}

// Lock locks all keys, in sorted order to avoid deadlocks, and returns a function that unlocks them.
func (k *KeyedLocks) Lock(keys ...string) (release func()) {
	keys = slices.Compact(slices.Sorted(slices.Values(keys)))
	heldLocks := make([]*sync.Mutex, 0, len(keys))
	for _, key := range keys {
		entry, _ := k.locks.LoadOrStore(key, &sync.Mutex{})
		l := entry.(*sync.Mutex)
		l.Lock()
		heldLocks = append(heldLocks, l)
	}
	return func() {
		for _, l := range heldLocks {
			l.Unlock()
		}
	}
}

// RuntimeOf finds a broker's runtime, of type T, in the provider data that every resource receives.
func RuntimeOf[T any](data any, target *T, diags *diag.Diagnostics) {
	if data == nil {
		return // only validation runs without a configured provider
	}
	runtimes, _ := data.([]any)
	for _, rt := range runtimes {
		if rt, ok := rt.(T); ok {
			*target = rt
			return
		}
	}
	diags.AddError("Unexpected provider data", fmt.Sprintf("The provider passed %T to a resource. This is a bug in the provider.", data))
}

// ObjectKey returns the map key that identifies a broker object, such as a queue or exchange, within a run.
func ObjectKey(kind, vhost, name string) string { return kind + "\x00" + vhost + "\x00" + name }

// TypeName is the provider's name, and the prefix of every resource type.
const TypeName = "redeliver"
