package rmqtopology

import (
	"cmp"
	"maps"
	"slices"
	"sort"
	"strconv"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Keys of differences in a queue's properties, as opposed to its arguments.
const (
	KeyDurable    = "durable"
	KeyAutoDelete = "auto_delete"
	KeyExclusive  = "exclusive"
)

// LiveQueue is a queue as a broker reports it.
type LiveQueue struct {
	Name string
	// Type is the type that the broker reports. If it is "", the arguments decide.
	Type                           topology.QueueType
	Durable, AutoDelete, Exclusive bool
	Arguments                      topology.Arguments
	// Surroundings make the explanations of differences exact. They do not decide what differs.
	Surroundings Surroundings
}

// Surroundings are the broker's version and the vhost's policies. The zero value means that both are unknown.
type Surroundings struct {
	Version  string
	Policies []Policy
}

func (live LiveQueue) situation(role topology.Role) situation {
	q := Queue{Name: live.Name, Type: live.Type, Arguments: live.Arguments}
	return situation{
		role:       role,
		kind:       live.Type,
		version:    live.Surroundings.Version,
		settings:   q.EffectiveSettings(live.Surroundings.Policies, "").Clone(),
		isComplete: live.Surroundings.Version != "",
	}
}

// DiffArguments compares arguments by AMQP value and returns the differences, sorted by key. Integers are compared
// by value and not by width; the string "5000" is not the number 5000; x-queue-type "classic" and its absence are
// equal in effect. For a queue, prefer [DiffQueue], which also considers the queue type.
func DiffArguments(want, live topology.Arguments) []topology.Difference {
	diffs := compareArguments(want, live)
	for i, d := range diffs {
		diffs[i] = situation{settings: live}.explain(d)
	}
	return diffs
}

// compareArguments returns the differences without their explanations.
func compareArguments(want, live topology.Arguments) []topology.Difference {
	var out []topology.Difference
	for _, key := range unionOfKeys(want, live) {
		wantValue, inWant := want[key]
		liveValue, inLive := live[key]
		d := topology.Difference{Key: key, Meaning: topology.ChangesBehaviour}
		if inWant {
			d.Want = topology.CanonicalValue(wantValue)
		}
		if inLive {
			d.Live = topology.CanonicalValue(liveValue)
		}
		if d.Want == d.Live {
			continue
		}
		switch e := knownSettings[key].effect; {
		case key == ArgQueueType && typeOf(d.Want) == typeOf(d.Live), e.isHarmless && !inWant:
			d.Meaning = topology.EqualInEffect
		case !e.isKnown() && !inWant:
			d.Meaning = topology.UnknownArgument
		}
		out = append(out, d)
	}
	return out
}

// DiffQueue compares a live queue with the computed queue, and returns the differences, sorted by key. A difference
// in an argument that a queue of this type ignores is equal in effect.
func DiffQueue(want Queue, live LiveQueue) []topology.Difference {
	diffs := compareArguments(want.Arguments, live.Arguments)
	diffs = diffType(diffs, want, live)
	if want.Type == Classic && !slices.ContainsFunc(diffs, func(d topology.Difference) bool { return d.Key == ArgQueueType && d.Meaning != topology.EqualInEffect }) {
		for i, d := range diffs {
			if reason := knownSettings[d.Key].ignoredByClassic; reason != "" {
				diffs[i].Meaning, diffs[i].Explanation = topology.EqualInEffect, reason
			}
		}
	}
	for _, p := range []struct {
		key        string
		want, live bool
	}{
		{KeyDurable, true, live.Durable},
		{KeyAutoDelete, false, live.AutoDelete},
		{KeyExclusive, false, live.Exclusive},
	} {
		if p.want != p.live {
			d := topology.Difference{Key: p.key, Want: strconv.FormatBool(p.want), Live: strconv.FormatBool(p.live), Meaning: topology.ChangesBehaviour}
			diffs = append(diffs, d)
		}
	}

	for i, d := range diffs {
		if d.Explanation == "" {
			diffs[i] = live.situation(want.Role).explain(d)
		}
	}

	sort.SliceStable(diffs, func(i, j int) bool { return diffs[i].Key < diffs[j].Key })
	return diffs
}

// diffType compares the type that the broker reports, instead of x-queue-type. A vhost's default queue type can create
// a quorum queue without that argument.
func diffType(diffs []topology.Difference, want Queue, live LiveQueue) []topology.Difference {
	if live.Type == "" || want.Type == "" {
		return diffs
	}
	at := slices.IndexFunc(diffs, func(d topology.Difference) bool { return d.Key == ArgQueueType })
	if at < 0 {
		if live.Type == want.Type {
			return diffs
		}
		at = len(diffs)
		diffs = append(diffs, topology.Difference{Key: ArgQueueType})
	}
	d := &diffs[at]
	d.Meaning = topology.EqualInEffect
	if live.Type != want.Type {
		d.Meaning = topology.ChangesBehaviour
		d.Want, d.Live = topology.CanonicalJSON(string(want.Type)), topology.CanonicalJSON(string(live.Type))
	}
	return diffs
}

// typeOf returns the queue type for an x-queue-type value in canonical JSON. An absent value means classic.
func typeOf(argument string) string {
	return cmp.Or(argument, topology.CanonicalJSON(string(Classic)))
}

func unionOfKeys[V any](a, b map[string]V) []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(keys)
	return slices.Compact(keys)
}
