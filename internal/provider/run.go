package provider

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// run is what the resources of one broker note for each other during one plan or one apply.
type run struct {
	// convention and consumerGroup are the provider's defaults; either may be unknown while planning.
	convention, consumerGroup types.String

	locks keyedLocks

	// refreshed: this run reads what is there, so that it is a plan. applying: it writes.
	refreshed, applying atomic.Bool

	noted sync.Mutex
	// seen are the objects that the state has, as far as they were refreshed.
	seen map[string]bool
	// created are the objects that this run made, to tell "two resources with one name" from "it was there".
	created map[string]bool
	// adopted are the objects that this run took over, and does not delete: under create_before_destroy a replacement adopts
	// the very object that its predecessor is then told to destroy.
	adopted sync.Map
}

func newRun(convention, consumerGroup types.String) *run {
	if convention.IsNull() {
		convention = types.StringValue(string(topology.Redeliver))
	}
	return &run{convention: convention, consumerGroup: consumerGroup, seen: map[string]bool{}, created: map[string]bool{}}
}

// names are a topic's convention and consumer group as configured, or else the provider's defaults, or else the state's.
func (rt *run) names(convention, group, hadConvention, hadGroup types.String) (types.String, types.String) {
	convention = defaulted(convention, rt.convention, hadConvention)
	if convention.IsUnknown() || topology.Convention(convention.ValueString()).HasConsumerGroups() {
		group = defaulted(group, rt.consumerGroup, hadGroup)
	}
	return convention, group
}

// asksLive reports whether a plan may ask the broker. An apply plans every resource again, and need not ask: it is told by
// what it writes and, before that, by an existing resource that this run did not refresh. What an apply creates before
// its first write cannot be told from a plan, and is looked at again: at most as many resources as go side by side.
func (rt *run) asksLive(exists bool) bool {
	return !rt.applying.Load() && (!exists || rt.refreshed.Load())
}

// see notes that the state has objects.
func (rt *run) see(keys ...string) {
	rt.noted.Lock()
	defer rt.noted.Unlock()
	for _, key := range keys {
		rt.seen[key] = true
	}
}

func (rt *run) wasSeen(key string) bool {
	rt.noted.Lock()
	defer rt.noted.Unlock()
	return rt.seen[key]
}

func (rt *run) noteCreated(key string) {
	rt.noted.Lock()
	defer rt.noted.Unlock()
	rt.created[key] = true
}

func (rt *run) forgetCreated(key string) {
	rt.noted.Lock()
	defer rt.noted.Unlock()
	delete(rt.created, key)
}

func (rt *run) wasCreated(key string) bool {
	rt.noted.Lock()
	defer rt.noted.Unlock()
	return rt.created[key]
}

func (rt *run) noteAdopted(key string) { rt.adopted.Store(key, true) }

func (rt *run) wasAdopted(key string) bool {
	_, adopted := rt.adopted.Load(key)
	return adopted
}

// keyedLocks serialises work on objects of one name.
type keyedLocks struct {
	mu    sync.Mutex
	locks map[string]*sync.Mutex
}

// lock takes the locks of all keys, in one order so that two callers never wait for each other, and returns their release.
func (k *keyedLocks) lock(keys ...string) (release func()) {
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

// defaulted is an attribute as it is configured, or else the provider's default, or else what the state has.
func defaulted(configured, fallback, state types.String) types.String {
	switch {
	case !configured.IsNull():
		return configured
	case !fallback.IsUnknown():
		return fallback
	default:
		return state
	}
}

// runtimeOf finds the runtime of a broker's resources in what the provider hands to all.
func runtimeOf[T any](data any, found *T, diags *diag.Diagnostics) {
	if data == nil {
		return // validation runs without a configured provider, and nothing else does
	}
	runtimes, _ := data.([]any)
	for _, rt := range runtimes {
		if rt, ok := rt.(T); ok {
			*found = rt
			return
		}
	}
	diags.AddError("Unexpected provider data", fmt.Sprintf("The provider handed a resource %T. This is a bug in the provider.", data))
}

// objectKey names a queue or exchange across the run.
func objectKey(kind, vhost, name string) string { return kind + "\x00" + vhost + "\x00" + name }

// TypeName is what every resource's name starts with.
const TypeName = "redeliver"
