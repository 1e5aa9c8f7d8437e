package rmqtopology

import (
	"cmp"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// BindingToQueue and BindingToExchange are the destination types of a binding.
const (
	BindingToQueue    = "queue"
	BindingToExchange = "exchange"
)

// Key identifies the binding by value: two bindings are the same on the broker
// exactly when their keys are. It is stable and made for maps and sorting, not
// for reading.
func (b Binding) Key() string {
	kind := cmp.Or(b.DestinationType, BindingToQueue)
	args := make(map[string]any, len(b.Arguments))
	for key, value := range b.Arguments {
		args[key] = topology.CanonicalValue(value)
	}
	return topology.CanonicalJSON([]any{b.Source, kind, b.Destination, b.RoutingKey, args})
}

// DiffBindings compares bindings by value. It returns the wanted bindings that the broker lacks, and the live bindings
// that are not wanted. Both lists keep their order and have no duplicates. Bindings to the default exchange are
// ignored, because they cannot be added or removed.
func DiffBindings(want, live []Binding) (missing, unexpected []Binding) {
	return subtractBindings(want, live), subtractBindings(live, want)
}

// subtractBindings returns the bindings of a that are not in b.
func subtractBindings(a, b []Binding) []Binding {
	seen := make(map[string]bool, len(b))
	for _, binding := range b {
		seen[binding.Key()] = true
	}
	var out []Binding
	for _, binding := range a {
		if key := binding.Key(); !seen[key] && binding.Source != "" {
			seen[key] = true
			out = append(out, binding)
		}
	}
	return out
}

// IsOfMigration reports whether a binding starts at a migration's switch or branch.
func (b Binding) IsOfMigration() bool { return strings.HasSuffix(b.Source, topology.MigratingSuffix) }

// Describe formats the binding for display.
func (b Binding) Describe() string {
	text := b.Source + " -> " + b.Destination + " (" + b.RoutingKey + ")"
	if len(b.Arguments) > 0 {
		text += " " + topology.CanonicalJSON(b.Arguments)
	}
	return text
}
