package rmqchange

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// ReportMissing reports a binding's source or destination if it neither exists nor is planned. An update is refused,
// because it would fail halfway. A create gets a warning, because another provider may create the object in the same
// run. It also warns of an exchange that a restart can delete.
func (rt *Runtime) ReportMissing(
	ctx context.Context, attrPath path.Path, object Object, isUpdate bool, diags *diag.Diagnostics,
) {
	view, err := rt.View()
	if err != nil || rt.Applying.Load() || rt.Claims.Has(object.Key(), Provides) {
		return
	}
	var found bool
	if object.Kind == rmqtopology.BindingToExchange {
		var live rmqadmin.LiveExchange
		live, err = view.Exchange(ctx, object.VHost, object.Name)
		version, _ := view.Version(ctx) // cached since the provider was configured
		if risk, applies := rmqtopology.TransientExchangeRisk(version, object.Name); applies && err == nil && !live.Durable {
			diags.AddAttributeWarning(attrPath, fmt.Sprintf("Exchange %q is not durable", object.Name), risk.String())
		}
		// The amq.* exchanges are created with the vhost.
		found = err == nil || errors.Is(err, rmqadmin.ErrVHostGone) && strings.HasPrefix(object.Name, "amq.")
	} else {
		_, found, err = view.FindQueue(ctx, object.VHost, object.Name)
	}
	switch {
	case err != nil && !errors.Is(err, rmqadmin.ErrNotFound):
		rt.WarnUnchecked(diags, err)
	case !found && !isUpdate:
		diags.AddAttributeWarning(attrPath, fmt.Sprintf("There is no %q", object.Name),
			fmt.Sprintf("This plan adds a binding that "+
				"needs %[1]s %[2]q, which vhost %[3]q does not have. Apply fails unless it is created first. Correct the name, "+
				"or take it from the resource that creates the %[1]s.", object.Kind, object.Name, object.VHost))
	case !found:
		diags.AddAttributeError(attrPath, fmt.Sprintf("There is no %q", object.Name),
			fmt.Sprintf("This plan adds a binding that needs %s %q, which vhost %q does not have. Correct the name, or take "+
				"it from the resource that creates the %s.", object.Kind, object.Name, object.VHost, object.Kind)+
				rmqplan.CreateFirstAdvice)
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
