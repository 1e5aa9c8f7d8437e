package routes

import (
	"slices"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// allKeys returns the keys of up to n of these words.
func allKeys(n int, words ...string) []string {
	keys := slices.Clone(words)
	if n > 1 {
		for _, rest := range allKeys(n-1, words...) {
			for _, word := range words {
				keys = append(keys, word+"."+rest)
			}
		}
	}
	return keys
}

func TestCommonProbeFindsEveryOverlap(t *testing.T) {
	t.Parallel()
	patterns := allKeys(3, "a", "b", "*", "#")
	keys := allKeys(4, "a", "b")

	for i, first := range patterns {
		for _, second := range patterns[i:] {
			a := rmqtopology.Binding{Source: "x", Destination: "one", RoutingKey: first}
			b := rmqtopology.Binding{Source: "x", Destination: "two", RoutingKey: second}
			m := New(VHost{Exchanges: []Exchange{{Name: "x", Type: "topic"}}, Bindings: []rmqtopology.Binding{a, b}})
			reachesBoth := func(key string) bool { return len(m.Publish("x", Message{Key: key}).Certain) == 2 }

			p, found := m.CommonProbe(a, b)
			if found != slices.ContainsFunc(keys, reachesBoth) || found && !reachesBoth(p.Message.Key) {
				t.Errorf("%q and %q: got %q, %t", first, second, p.Message.Key, found)
			}
		}
	}
}
