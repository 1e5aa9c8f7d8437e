package rmqplan

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestBindingOwners(t *testing.T) {
	t.Parallel()
	b := rmqtopology.Binding{Source: "e", Destination: "q", RoutingKey: "k"}
	one, implicit := []rmqtopology.Binding{b}, []rmqtopology.Binding{{Destination: "q", RoutingKey: "q"}}
	rules{
		`Warning: Messages may be delivered twice, to "q" and "r"`: {checkRebind("/", "q", "r"), checkRebind("/", "q", "q")},
		`Error: A binding of "q" would be missing|it is busy|key "k"`: {
			checkHandover("/", "it is busy", b), checkHandover("/", "", b),
		},
		`Error: The bindings of "q" have two owners|of a redeliver_`: {
			checkBindingOwners("/", "q"), checkBindingOwners("/", ""),
		},
		`Warning[exclusive_bindings]: Topic "t" loses bindings|key "k"`: {
			checkTurnExclusive("/", "t", one), checkTurnExclusive("/", "t", nil),
		},
		`Warning: Topic "t" loses bindings|key "k"|unless a redeliver_`: {
			checkLostBindings("t", one, nil),
			checkLostBindings("t", one, one), checkLostBindings("t", implicit, nil),
		},
		`Warning[bindings]: Queue "q" has unmanaged bindings|exchange "e" with key "k"|unless a redeliver_`: {
			CheckKeptBindings("Queue", "/", "q", one, nil),
			CheckKeptBindings("Queue", "/", "q", one, one), CheckKeptBindings("Queue", "/", "q", nil, one),
		},
		`Warning[bindings]: Queue "q" needs a second apply to remove bindings|exchange "e" with key "k"`: {
			CheckPostponedBindings("Queue", "/", "q", one), CheckPostponedBindings("Queue", "/", "q", nil),
		},
		`Error: A binding of "q" has two owners|key "k"`: {
			checkRemovedByQueue("/", b, true), checkRemovedByQueue("/", b, false),
		},
	}.check(t)
}
