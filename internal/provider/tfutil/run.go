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

	Locks KeyedLocks

	// Refreshed is set once this run refreshes a resource, which marks it as a plan. Applying is set once it writes.
	Refreshed, Applying atomic.Bool

	noted sync.Mutex
	// seen has the objects in the state that were refreshed so far.
	seen map[string]bool
	// created has the objects that this run created. It distinguishes two resources with the same name from an object
	// that already existed.
	created map[string]bool
	// adopted are the objects that this run adopted and must not delete. Under create_before_destroy a replacement
	// adopts the same object that its predecessor is then told to destroy.
	adopted sync.Map
}

// NewRun returns the run of one broker. A convention that is null is the default one.
func NewRun(convention, consumerGroup types.String) *Run {
	if convention.IsNull() {
		convention = types.StringValue(string(topology.Redeliver))
	}
	return &Run{convention: convention, consumerGroup: consumerGroup, seen: map[string]bool{}, created: map[string]bool{}}
}

// Names are a topic's convention and consumer group as configured, or else the provider's defaults, or else the state's.
func (rt *Run) Names(convention, group, hadConvention, hadGroup types.String) (types.String, types.String) {
	convention = Defaulted(convention, rt.convention, hadConvention)
	if convention.IsUnknown() || topology.Convention(convention.ValueString()).HasConsumerGroups() {
		group = Defaulted(group, rt.consumerGroup, hadGroup)
	}
	return convention, group
}

// AsksLive reports whether a plan may query the broker. An apply plans every resource again, and can skip the queries.
// A run is recognised as an apply once it writes, or if it plans an existing resource without a refresh. A create
// before the first write looks like a plan, so it repeats its queries. That affects at most as many resources as
// Terraform runs in parallel.
func (rt *Run) AsksLive(exists bool) bool {
	return !rt.Applying.Load() && (!exists || rt.Refreshed.Load())
}

// See records that these objects are in the state.
func (rt *Run) See(keys ...string) {
	rt.noted.Lock()
	defer rt.noted.Unlock()
	for _, key := range keys {
		rt.seen[key] = true
	}
}

// WasSeen reports whether an object is in the part of the state that was refreshed so far.
func (rt *Run) WasSeen(key string) bool {
	rt.noted.Lock()
	defer rt.noted.Unlock()
	return rt.seen[key]
}

// NoteCreated notes that this run made an object.
func (rt *Run) NoteCreated(key string) {
	rt.noted.Lock()
	defer rt.noted.Unlock()
	rt.created[key] = true
}

// ForgetCreated notes that an object is gone.
func (rt *Run) ForgetCreated(key string) {
	rt.noted.Lock()
	defer rt.noted.Unlock()
	delete(rt.created, key)
}

// WasCreated reports whether this run made an object.
func (rt *Run) WasCreated(key string) bool {
	rt.noted.Lock()
	defer rt.noted.Unlock()
	return rt.created[key]
}

// NoteAdopted notes that this run took an object over.
func (rt *Run) NoteAdopted(key string) { rt.adopted.Store(key, true) }

// WasAdopted reports whether this run took an object over.
func (rt *Run) WasAdopted(key string) bool {
	_, adopted := rt.adopted.Load(key)
	return adopted
}

// KeyedLocks serialises work on objects of one name.
type KeyedLocks struct {
	mu    sync.Mutex
	locks map[string]*sync.Mutex
}

// Lock locks all keys, in sorted order to avoid deadlocks, and returns a function that unlocks them.
func (k *KeyedLocks) Lock(keys ...string) (release func()) {
	keys = slices.Compact(slices.Sorted(slices.Values(keys)))
	held := make([]*sync.Mutex, 0, len(keys))
	for _, key := range keys {
		k.mu.Lock()
		if k.locks == nil {
			k.locks = map[string]*sync.Mutex{}
		}
		l, ok := k.locks[key]
		if !ok {
			l = &sync.Mutex{}
			k.locks[key] = l
		}
		k.mu.Unlock()
		l.Lock()
		held = append(held, l)
	}
	return func() {
		for _, l := range held {
			l.Unlock()
		}
	}
}

// Defaulted is an attribute as it is configured, or else the provider's default, or else what the state has.
func Defaulted(configured, fallback, state types.String) types.String {
	switch {
	case !configured.IsNull():
		return configured
	case !fallback.IsUnknown():
		return fallback
	default:
		return state
	}
}

// RuntimeOf finds a broker's runtime, of type T, in the provider data that every resource receives.
func RuntimeOf[T any](data any, found *T, diags *diag.Diagnostics) {
	if data == nil {
		return // only validation runs without a configured provider
	}
	runtimes, _ := data.([]any)
	for _, rt := range runtimes {
		if rt, ok := rt.(T); ok {
			*found = rt
			return
		}
	}
	diags.AddError("Unexpected provider data", fmt.Sprintf("The provider passed %T to a resource. This is a bug in the provider.", data))
}

// ObjectKey names a queue or exchange across the run.
func ObjectKey(kind, vhost, name string) string { return kind + "\x00" + vhost + "\x00" + name }

// TypeName is what every resource's name starts with.
const TypeName = "redeliver"
