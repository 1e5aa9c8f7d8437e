package rmqchange

import (
	"context"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// BindingID returns a binding's import id.
func BindingID(vhost string, b rmqtopology.Binding) string {
	params := map[string]string{"routing_key": b.RoutingKey}
	if len(b.Arguments) > 0 {
		params["arguments"] = topology.CanonicalJSON(b.Arguments)
	}
	return tfutil.ImportID{Segments: []string{vhost, b.Source, b.DestinationType, b.Destination}, Params: params}.String()
}

// bindingToSwitch returns a queue's binding as it is during a running or interrupted migration. A migration recreates
// a queue, and meanwhile moves its bindings to a temporary exchange, the switch.
func bindingToSwitch(b rmqtopology.Binding) rmqtopology.Binding {
	b.Destination, b.DestinationType = rmqtopology.Queue{Name: b.Destination}.Migrating().Switch,
		rmqtopology.BindingToExchange
	return b
}

// FindBinding reports whether a binding exists, at its queue or at a migration's switch exchange. The error is
// [rmqadmin.ErrNotFound] if its vhost is gone.
func FindBinding(ctx context.Context, admin BrokerReader, vhost string, b rmqtopology.Binding) (bool, error) {
	liveBindings, _, err := admin.ExchangeBindings(ctx, vhost, b.Source)
	if err != nil {
		return false, err
	}
	missing, _ := rmqtopology.DiffBindings([]rmqtopology.Binding{b}, liveBindings)
	if len(missing) > 0 && b.DestinationType == rmqtopology.BindingToQueue {
		missing, _ = rmqtopology.DiffBindings([]rmqtopology.Binding{bindingToSwitch(b)}, liveBindings)
	}
	return len(missing) == 0, nil
}
