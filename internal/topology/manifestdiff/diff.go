// Package manifestdiff compares two manifests, for "manifest diff" and the summary of a plan.
package manifestdiff

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Change is one difference between two manifests. Old is empty for an addition, and New is empty for a removal.
type Change struct {
	What string `json:"what"`
	Old  string `json:"old"`
	New  string `json:"new"`
	// Meaning explains how a changed queue argument affects messages.
	Meaning string `json:"meaning,omitempty"`
}

// Between lists the objects, arguments and fields in which two manifests differ.
func Between(before, after topology.Manifest) []Change {
	out := []Change{}
	oldObjects, newObjects := rmqtopology.ObjectsOf(before), rmqtopology.ObjectsOf(after)
	if len(oldObjects.Queues) > 0 && len(newObjects.Queues) > 0 {
		out = append(out, objectChanges(oldObjects, newObjects)...)
	}
	previous, current := flatFields(before), flatFields(after)
	for _, key := range slices.Sorted(maps.Keys(union(previous, current))) {
		if previous[key] != current[key] {
			out = append(out, Change{What: key, Old: previous[key], New: current[key]})
		}
	}
	return out
}

func objectChanges(before, after rmqtopology.Objects) []Change {
	var out []Change
	compare := func(kind string, previous, current map[string]string) {
		for _, name := range slices.Sorted(maps.Keys(union(previous, current))) {
			label := kind + " " + name
			if _, exists := current[name]; !exists {
				out = append(out, Change{What: label, Old: "there"})
			} else if _, exists := previous[name]; !exists {
				out = append(out, Change{What: label, New: "there"})
			} else if previous[name] != current[name] {
				out = append(out, Change{What: label, Old: previous[name], New: current[name]})
			}
		}
	}
	exchanges := func(o rmqtopology.Objects) map[string]string {
		entries := map[string]string{}
		for _, e := range o.Exchanges {
			entries[e.Name] = e.Type
		}
		return entries
	}
	bindings := func(o rmqtopology.Objects) map[string]string {
		entries := map[string]string{}
		for _, b := range o.Bindings {
			label := fmt.Sprintf("%s -> %s (%s) %s", b.Source, b.Destination, b.RoutingKey, argumentsText(b.Arguments))
			entries[strings.TrimSpace(label)] = ""
		}
		return entries
	}
	queues := func(o rmqtopology.Objects) (map[string]string, map[string]rmqtopology.Queue) {
		entries, byName := map[string]string{}, map[string]rmqtopology.Queue{}
		for _, q := range o.Queues {
			entries[q.Name], byName[q.Name] = "", q
		}
		return entries, byName
	}
	compare("exchange", exchanges(before), exchanges(after))
	oldNames, previous := queues(before)
	newNames, current := queues(after)
	compare("queue", oldNames, newNames)
	for _, name := range slices.Sorted(maps.Keys(previous)) {
		q, exists := current[name]
		if !exists {
			continue
		}
		oldQueue := previous[name]
		for _, d := range rmqtopology.DiffQueue(oldQueue, rmqtopology.LiveQueue{
			Name: name, Type: q.Type, Durable: true, Arguments: q.Arguments,
		}) {
			out = append(out, Change{What: "queue " + name + ": " + d.Key, Old: d.Want, New: d.Live, Meaning: d.Explanation})
		}
	}
	compare("binding", bindings(before), bindings(after))
	return out
}

func argumentsText(args topology.Arguments) string {
	if len(args) == 0 {
		return ""
	}
	return topology.CanonicalJSON(args)
}

// flatFields returns the values of a manifest by their dotted JSON paths. It omits the fingerprint, and the parts that
// [objectChanges] compares.
func flatFields(m topology.Manifest) map[string]string {
	m.HoldQueues, m.Bindings, m.WorkQueue.Arguments = nil, nil, nil
	for _, target := range []**topology.ManifestTarget{&m.DeadLetter, &m.Parked} {
		if *target != nil {
			clone := **target
			clone.Arguments = nil
			*target = &clone
		}
	}
	if m.Sequence != nil {
		clone := *m.Sequence
		clone.Shards = nil
		m.Sequence = &clone
	}
	m.Fingerprint = ""
	var tree map[string]any
	if json.Unmarshal(m.Encode(), &tree) != nil {
		return nil // a manifest encodes as an object
	}
	out := map[string]string{}
	flatten("", tree, out)
	return out
}

func flatten(path string, value any, out map[string]string) {
	tree, ok := value.(map[string]any)
	if !ok {
		text, _ := json.Marshal(value)
		out[path] = string(text)
		return
	}
	for key, child := range tree {
		if path != "" {
			key = path + "." + key
		}
		flatten(key, child, out)
	}
}

func union(a, b map[string]string) map[string]string {
	out := maps.Clone(a)
	maps.Copy(out, b)
	return out
}
