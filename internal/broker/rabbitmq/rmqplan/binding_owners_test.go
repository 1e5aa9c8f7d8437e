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
		`Warning: Messages may be delivered twice, to "q" and "r"`: {CheckRebind("/", "q", "r"), CheckRebind("/", "q", "q")},
		`Error: A binding of "q" would be missing|it is busy|key "k"`: {
			CheckHandover("/", "it is busy", b), CheckHandover("/", "", b),
		},
		`Error: The bindings of "q" have two owners|of a TYPE`: {
			CheckBindingOwners("/", "q", "TYPE", true, true),
			CheckBindingOwners("/", "q", "TYPE", true, false), CheckBindingOwners("/", "q", "TYPE", false, true),
		},
		`Warning[exclusive_bindings]: Topic "t" loses bindings|key "k"`: {
			CheckTurnExclusive("/", "t", one), CheckTurnExclusive("/", "t", nil),
		},
		`Warning: Topic "t" loses bindings|key "k"|unless a TYPE`: {
			CheckLostBindings("t", "TYPE", one, nil),
			CheckLostBindings("t", "TYPE", one, one), CheckLostBindings("t", "TYPE", implicit, nil),
		},
		`Warning[bindings]: Queue "q" has unmanaged bindings|exchange "e" with key "k"|unless a TYPE`: {
			CheckKeptBindings("Queue", "/", "q", "TYPE", one, nil),
			CheckKeptBindings("Queue", "/", "q", "TYPE", one, one), CheckKeptBindings("Queue", "/", "q", "TYPE", nil, one),
		},
		`Warning[bindings]: Queue "q" needs a second apply to remove bindings|exchange "e" with key "k"`: {
			CheckPostponedBindings("Queue", "/", "q", one), CheckPostponedBindings("Queue", "/", "q", nil),
		},
		`Error: A binding of "q" has two owners|key "k"`: {
			CheckRemovedByQueue("/", b, true), CheckRemovedByQueue("/", b, false),
		},
	}.check(t)
}
