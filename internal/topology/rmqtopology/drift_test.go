package rmqtopology

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// TestPlanAndVerifyAgree: what the resources of a topic find as they made it, its manifest finds in order. What somebody changed
// by hand both find, but for what the manifest leaves to another resource than the topic's.
func TestPlanAndVerifyAgree(t *testing.T) {
	t.Parallel()
	comparePlanAndVerify(t, testtier.RandWithSeed(t, 2472744009)) // a policy restores a removed TTL
	comparePlanAndVerify(t, testtier.Rand(t))
}

func comparePlanAndVerify(t *testing.T, r *rand.Rand) {
	t.Helper()
	clean, drifted := 0, 0
	for range testtier.Size(3000, 20_000) {
		s := randomSpec(t, r)
		resources, ok := s.asResources(r)
		m, err := s.Manifest()
		if !ok || err != nil {
			continue // no resource can have that
		}
		policies := randomPolicies(r)
		live := map[string]LiveQueue{}
		for i, q := range resources {
			if r.IntN(4) == 0 {
				q = q.ViaPolicy()
				resources[i] = q
			}
			if q.Policy != nil {
				policies = append(policies, *q.Policy)
			}
			live[q.Name] = LiveQueue{Name: q.Name, Type: q.Type, Durable: true, Arguments: q.Arguments.Clone()}
		}
		changed, key := LiveQueue{}, ""
		if r.IntN(2) == 0 {
			changed = live[pickOf(r, resources).Name]
			key = changeByHand(r, &changed)
			live[changed.Name] = changed
		}
		for _, stated := range ObjectsOf(m).Queues {
			at := slices.IndexFunc(resources, func(q Queue) bool { return q.Name == stated.Name })
			if at < 0 {
				t.Fatalf("queue %q of the manifest has no resource", stated.Name)
			}
			want := resources[at]
			unplanned := topology.Breaking(DiffQueue(want, live[want.Name])) || len(want.Contradictions(want.Effects(policies, ""))) > 0
			if want.Name == changed.Name && policyRestores(stated, changed, key, policies) {
				unplanned = len(want.Contradictions(want.Effects(policies, ""))) > 0
			}
			differences, overridden := stated.Drift(m.Convention, live[want.Name], policies, "")
			found := topology.Breaking(differences) || len(overridden) > 0
			leftOpen := want.Role != topology.RoleWork && want.Name == changed.Name && stated.Arguments[key] == nil
			if unplanned == found || unplanned && leftOpen {
				clean += map[bool]int{false: 1}[found]
				drifted += map[bool]int{true: 1}[found]
				continue
			}
			t.Fatalf("%s of %s: a plan finds drift: %t, verify: %t (%v, %v)\nwant %v, policy %+v\nlive %v, changed %q\nmanifest %v\npolicies %+v",
				want.Name, m.Convention, unplanned, found, differences, overridden, want.Arguments, want.Policy, live[want.Name].Arguments, key, stated.Arguments, policies)
		}
	}
	if clean < 1000 || drifted < 100 {
		t.Errorf("%d clean queues and %d others say little", clean, drifted)
	}
}

// policyRestores reports whether a policy sets a removed argument, or lowers a limit, to its wanted value. A plan
// repairs the argument. Verify must pass, because a manifest does not say whether a setting is an argument or a policy.
func policyRestores(want Queue, live LiveQueue, key string, policies []Policy) bool {
	effects := Queue{Name: live.Name, Type: live.Type, Arguments: live.Arguments}.Effects(policies, "")
	isLimit := want.LiveLimits(topology.Custom, policies)[key] != nil
	return (live.Arguments[key] == nil || isLimit) && slices.ContainsFunc(effects, func(e Effect) bool {
		return e.Key == key && e.Effective == topology.CanonicalJSON(want.Arguments[key])
	})
}

func pickOf[T any](r *rand.Rand, all []T) T { return all[r.IntN(len(all))] }

func days(n int) int64 { return int64(n) * (24 * time.Hour).Milliseconds() }

func randomExtra(r *rand.Rand, role topology.Role) topology.Arguments {
	all := topology.Arguments{
		ArgMessageTTL: days(1 + r.IntN(90)), ArgMaxLength: int64(r.IntN(10_000)), ArgMaxLengthBytes: int64(1_000_000), ArgOverflow: "drop-head", "x-made-up": "1",
	}
	if role == topology.RoleDeadLetter || role == topology.RoleParked {
		all[ArgDeadLetterExchange] = "archive"
	}
	extra := topology.Arguments{}
	for range r.IntN(3) {
		key := pickOf(r, slices.Sorted(maps.Keys(all)))
		extra[key] = all[key]
	}
	return extra
}

// randomSpec is a topic with the extra arguments of all its resources.
func randomSpec(t *testing.T, r *rand.Rand) Spec {
	t.Helper()
	s := plain(t, pickOf(r, topology.Conventions()))
	if !s.Convention.HasParkedQueue() || r.IntN(2) == 0 {
		s.ParkedQueue = ""
	}
	s.QueueType = pickOf(r, QueueTypes(s.Convention))
	if r.IntN(2) == 0 && len(s.HoldDelays) > 0 {
		s.Retry.Strategy = topology.Republish
	}
	s.Extra = map[topology.Role]topology.Arguments{}
	for _, role := range []topology.Role{topology.RoleWork, topology.RoleHold, topology.RoleDeadLetter, topology.RoleParked} {
		s.Extra[role] = randomExtra(r, role)
	}
	return s
}

// asResources are the queues as the topic's resources have them, each of which knows its own extra arguments. The topic keeps
// those of the work queue. ok is false where a resource refuses them.
func (s *Spec) asResources(r *rand.Rand) (queues []Queue, ok bool) {
	dead := *s
	dead.QueueType = pickOf(r, QueueTypes(s.Convention)) // work_queue_type of the queue's own resource
	builds := []func() (Objects, error){s.BuildWorkQueue, dead.BuildDeadLetterQueue}
	if s.ParkedQueue != "" {
		builds = append(builds, dead.BuildParkedQueue)
	}
	if len(s.HoldDelays) > 0 {
		builds = append(builds, s.BuildLadder)
	}
	for _, build := range builds {
		objects, err := build()
		if err != nil {
			return nil, false
		}
		queues = append(queues, objects.Queues...)
	}
	s.Extra = map[topology.Role]topology.Arguments{topology.RoleWork: s.Extra[topology.RoleWork]}
	return queues, true
}

func randomPolicies(r *rand.Rand) []Policy {
	var out []Policy
	for i := range r.IntN(2) {
		out = append(out, Policy{
			Name: fmt.Sprint("p", i), Pattern: pickOf(r, []string{"^orders$", "^orders", "^other"}), ApplyTo: "queues", Priority: i, Operator: r.IntN(2) == 0,
			Definition: pickOf(r, []topology.Arguments{{"message-ttl": days(1 + r.IntN(90))}, {"max-length": int64(r.IntN(10_000))}, {"overflow": "drop-head"}}),
		})
	}
	return out
}

// changeByHand makes a queue otherwise than it was, and returns the argument that differs.
func changeByHand(r *rand.Rand, q *LiveQueue) string {
	key := pickOf(r, []string{ArgMessageTTL, ArgMaxLength, ArgExpires, ArgDeadLetterKey, ArgDeliveryLimit, "x-other"})
	if _, has := q.Arguments[key]; has && r.IntN(2) == 0 {
		delete(q.Arguments, key)
	} else {
		q.Arguments[key] = int64(77)
	}
	return key
}
