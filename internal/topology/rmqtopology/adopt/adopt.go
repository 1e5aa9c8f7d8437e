// Package adopt describes existing queues under the custom convention, which implies no names or arguments. It infers
// their roles by following their routes, and does no I/O. The import-config command and the provider's import both use
// it, so a generated configuration plans no change.
package adopt

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// VHost is a vhost with the queue roles inferred from its routes. It is immutable.
type VHost struct {
	// Names lists the queues that Terraform can own, sorted.
	Names []string

	includesUnmanageable bool
	name                 string
	routes               *routes.Map
	queues               map[string]definitions.Queue
	settings             map[string]topology.Arguments
	hints                map[string]definitions.Hints
	bindings             map[string][]rmqtopology.Binding // by queue
	ownPolicies          map[string]rmqtopology.Policy    // by queue

	// loopHolds has the hold queue of each work queue that is in a dead-letter loop.
	loopHolds map[string]string
	// holds has the hold queues that route back to each work queue.
	holds map[string][]rmqtopology.HoldRef
	// failures has the dead-letter and parked queues of each work queue.
	failures map[string]failureQueues
	roles    map[string]topology.Role
}

// New follows the routes of a vhost.
func New(s definitions.Snapshot) *VHost { return newVHost(s, false) }

// All is like [New], but also gives roles to the queues that Terraform cannot own. Use it to inspect a broker.
func All(s definitions.Snapshot) *VHost { return newVHost(s, true) }

func newVHost(s definitions.Snapshot, includesUnmanageable bool) *VHost {
	v := &VHost{
		includesUnmanageable: includesUnmanageable,
		name:                 s.VHost,
		routes:               s.Routes(),
		ownPolicies:          rmqtopology.OwnPolicies(s.Policies),
		hints:                map[string]definitions.Hints{},
		queues:               map[string]definitions.Queue{},
		settings:             map[string]topology.Arguments{},
		bindings:             map[string][]rmqtopology.Binding{},
		loopHolds:            map[string]string{},
		holds:                map[string][]rmqtopology.HoldRef{},
		failures:             map[string]failureQueues{},
		roles:                map[string]topology.Role{},
	}
	for _, q := range s.Queues {
		v.queues[q.Name], v.settings[q.Name] = q, v.routes.Settings(q.Topology(), q.Policy)
		v.hints[q.Name] = definitions.HintsOf(q.Name)
	}
	for _, b := range s.Bindings {
		if b.DestinationType != rmqtopology.BindingToExchange {
			v.bindings[b.Destination] = append(v.bindings[b.Destination], b)
		}
	}
	v.Names = slices.DeleteFunc(slices.Sorted(maps.Keys(v.queues)), func(name string) bool { return v.Unmanageable(name) != "" })
	v.discountEventNames(v.Names)
	v.findHoldQueues(v.Names)
	v.findFailureQueues(v.Names)
	return v
}

// Unmanageable says why Terraform should not own a queue; "" if it can.
func (v *VHost) Unmanageable(name string) string {
	switch q := v.queues[name]; {
	case v.includesUnmanageable:
	case q.Exclusive:
		return "it is exclusive: the broker deletes it when its connection closes"
	case q.AutoDelete:
		return "it is auto-delete: the broker deletes it when its last consumer leaves"
	case q.Arguments[rmqtopology.ArgExpires] != nil:
		return "it has " + rmqtopology.ArgExpires + ": the broker deletes it when it is unused"
	case !q.Durable:
		return "it is transient: the broker deletes it on restart"
	case q.Type != rmqtopology.Classic && q.Type != rmqtopology.Quorum:
		return "it is a " + string(q.Type) + ": only classic and quorum queues are managed"
	}
	return ""
}

// Role says what a queue appears to be for.
func (v *VHost) Role(name string) topology.Role {
	return cmp.Or(v.roles[name], topology.RoleWork)
}

// Queue is the Terraform configuration of an existing queue.
type Queue struct {
	rmqtopology.CustomQueue
	// Ignore lists the arguments that the Terraform resource would declare, but the live queue gets from a policy.
	Ignore []string
	// Limits are those of a policy that the provider wrote for them alone.
	Limits topology.Arguments
	// ViaPolicy is true if the provider wrote a policy with other settings. Arguments include them.
	ViaPolicy bool
	// Hazards are those of operator policies, which no resource can manage. An import acknowledges them.
	Hazards []topology.Finding
}

// Queue describes a queue in a role. Bindings with arguments are left out: they are resources of their own.
func (v *VHost) Queue(role topology.Role, name string) Queue {
	live := v.queues[name]
	q := Queue{CustomQueue: rmqtopology.CustomQueue{Role: role, VHost: v.name, Name: name, Type: live.Type, Arguments: live.Arguments.Clone()}}
	q.Limits = v.limits(role, name)
	if own, ok := v.ownPolicies[name]; ok && q.Limits == nil {
		q.Arguments, q.ViaPolicy = own.MergeWithArguments(live.Arguments), true
	}
	delete(q.Arguments, rmqtopology.ArgQueueType)
	if role == topology.RoleHold {
		q.Delay = v.ttl(name)
		if ttl, ok := q.Arguments[rmqtopology.ArgMessageTTL].(int64); ok {
			q.Delay = time.Duration(ttl) * time.Millisecond
		} else {
			q.Ignore = []string{rmqtopology.ArgMessageTTL}
		}
		delete(q.Arguments, rmqtopology.ArgMessageTTL)
	}
	for _, b := range v.bindings[name] {
		if len(b.Arguments) == 0 {
			q.Bindings = append(q.Bindings, b)
		}
	}
	slices.SortFunc(q.Bindings, func(a, b rmqtopology.Binding) int { return strings.Compare(a.Key(), b.Key()) })

	custom := rmqtopology.Queue{Role: role, Name: name, Type: live.Type, Arguments: live.Arguments, Custom: true}
	harmful, _ := custom.JudgeEffects(custom.Effects(v.routes.Policies(name), live.Policy))
	for _, e := range harmful {
		if e.Policy.Operator && e.Argument == "" {
			q.Hazards = append(q.Hazards, e.Hazard(name))
		}
	}
	return q
}

func (v *VHost) limits(role topology.Role, name string) topology.Arguments {
	q := rmqtopology.Queue{Role: role, Name: name, Type: v.queues[name].Type}
	return q.LiveLimits(topology.Custom, v.routes.Policies(name))
}

// Topic is the Terraform configuration of an existing work queue.
type Topic struct {
	rmqtopology.Spec
	Holds []rmqtopology.HoldRef
}

// Topic describes a queue as a topic. The broker does not know how often consumers retry, so the retry policy is a
// guess from the queue's hold queues and limits.
func (v *VHost) Topic(name string) Topic {
	q, failures := v.Queue(topology.RoleWork, name), v.failures[name]
	t := Topic{Spec: rmqtopology.Spec{
		Identity: rmqtopology.Identity{Topic: name, VHost: v.name, Convention: topology.Custom}, QueueType: q.Type, Bindings: q.Bindings,
		DeadLetterQueue: failures.deadLetter, ParkedQueue: failures.parked, AllowMessageLoss: failures.deadLetter == "",
		Extra: map[topology.Role]topology.Arguments{topology.RoleWork: q.Arguments}, Limits: q.Limits,
		Retry: topology.RetryPolicy{Jitter: topology.DefaultJitter},
	}}
	if failures.isPublishedTo {
		t.DeadLetterVia = rmqtopology.ViaPublish
	}
	if failures.parked != "" {
		t.Park = topology.ParkPublish
	}
	holds, strategy := v.holds[name], topology.Republish
	if holdQueue, ok := v.loopHolds[name]; ok {
		holds, strategy = []rmqtopology.HoldRef{{Name: holdQueue, Delay: v.Queue(topology.RoleHold, holdQueue).Delay}},
			topology.DeadLetterLoop
	}
	if withHolds, err := t.WithHoldQueues(holds); err == nil && len(holds) > 0 {
		t.Spec, t.Holds = withHolds, holds
		t.Retry.Strategy, t.Retry.MaxRetries = strategy, topology.DefaultMaxRetries
	} else {
		t.Retry = t.GuessInPlaceRetry(v.settings[name])
	}
	return t
}

// ttl is the message TTL that applies to a queue; 0 if there is none.
func (v *VHost) ttl(name string) time.Duration {
	ms, _ := v.settings[name][rmqtopology.ArgMessageTTL].(int64)
	return time.Duration(max(0, min(ms, topology.MaxDelay.Milliseconds()))) * time.Millisecond
}

func (v *VHost) settingsOf(name string) topology.Arguments { return v.settings[name] }

// Route is how a queue dead-letters, by argument or by policy.
func (v *VHost) Route(name string) (routes.Route, bool) { return routes.RouteOf(v.settings[name]) }

// deadLetterTargets are the other queues that a queue's dead letters can reach. Queues that receive every dead
// letter come first.
func (v *VHost) deadLetterTargets(name string) []string {
	route, hasRoute := v.Route(name)
	if !hasRoute {
		return nil
	}
	reached := v.routes.DeadLetters(name, route)
	targets := slices.Clone(reached.Certain)
	if route.KeepsKey && len(reached.Possible) > 0 {
		for _, key := range append(v.routes.Keys(name), routes.Key{Text: name}) {
			targets = append(targets,
				v.routes.Publish(route.Exchange, routes.Message{Key: key.Text, AnyHeaders: true}).Certain...)
		}
	}
	if len(targets) == 0 && len(reached.Possible) == 1 {
		targets = reached.Possible
	}
	return slices.DeleteFunc(slices.Clone(targets), func(target string) bool { return target == name })
}

// Routes returns the vhost's routing map.
func (v *VHost) Routes() *routes.Map { return v.routes }
