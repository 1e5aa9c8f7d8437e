package rmqchange

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// ReportMissing reports a binding's end that neither exists nor is planned. An update is refused, because it would fail
// halfway. A create gets a warning, because another provider may create the object in the same run.
func (rt *Runtime) ReportMissing(
	ctx context.Context, at path.Path, needs Object, updates bool, diags *diag.Diagnostics,
) {
	view, err := rt.View()
	if err != nil || rt.Applying.Load() || rt.Claims.Has(needs.Key(), Provides) {
		return
	}
	var found bool
	if needs.Kind == rmqtopology.BindingToExchange {
		_, err = view.Exchange(ctx, needs.VHost, needs.Name)
		// The amq.* exchanges are created with the vhost.
		found = err == nil || errors.Is(err, rmqadmin.ErrVHostGone) && strings.HasPrefix(needs.Name, "amq.")
	} else {
		_, found, err = view.FindQueue(ctx, needs.VHost, needs.Name)
	}
	switch {
	case err != nil && !errors.Is(err, rmqadmin.ErrNotFound):
		rt.WarnUnchecked(diags, err)
	case !found && !updates:
		diags.AddAttributeWarning(at, fmt.Sprintf("There is no %q", needs.Name), fmt.Sprintf("This plan adds a binding that "+
			"needs %[1]s %[2]q, which vhost %[3]q does not have. Apply fails unless it is created first. Correct the name, "+
			"or take it from the resource that creates the %[1]s.", needs.Kind, needs.Name, needs.VHost))
	case !found:
		diags.AddAttributeError(at, fmt.Sprintf("There is no %q", needs.Name),
			fmt.Sprintf("This plan adds a binding that needs %s %q, which vhost %q does not have. Correct the name, or take "+
				"it from the resource that creates the %s.", needs.Kind, needs.Name, needs.VHost, needs.Kind)+CreateItFirst)
	}
}

// BindingID returns a binding's import id.
func BindingID(vhost string, b rmqtopology.Binding) string {
	params := map[string]string{"routing_key": b.RoutingKey}
	if len(b.Arguments) > 0 {
		params["arguments"] = topology.CanonicalJSON(b.Arguments)
	}
	return tfutil.ImportID{Segments: []string{vhost, b.Source, b.DestinationType, b.Destination}, Params: params}.String()
}

// atSwitch returns a queue's binding as it is during a running or interrupted migration, when its destination is the
// switch exchange.
func atSwitch(b rmqtopology.Binding) rmqtopology.Binding {
	b.Destination, b.DestinationType = rmqtopology.Queue{Name: b.Destination}.Migrating().Switch,
		rmqtopology.BindingToExchange
	return b
}

// FindBinding reports whether a binding exists, at its queue or at a migration's switch exchange. The error is
// [rmqadmin.ErrNotFound] if its vhost is gone.
func FindBinding(ctx context.Context, admin BrokerReader, vhost string, b rmqtopology.Binding) (bool, error) {
	source, _, err := admin.ExchangeBindings(ctx, vhost, b.Source)
	if err != nil {
		return false, err
	}
	missing, _ := rmqtopology.DiffBindings([]rmqtopology.Binding{b}, source)
	if len(missing) > 0 && b.DestinationType == rmqtopology.BindingToQueue {
		missing, _ = rmqtopology.DiffBindings([]rmqtopology.Binding{atSwitch(b)}, source)
	}
	return len(missing) == 0, nil
}
