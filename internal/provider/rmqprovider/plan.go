package rmqprovider

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// planIdentity fills in the provider's defaults for the vhost, convention and consumer group, and reports whether all
// three are known. Only a change of the vhost replaces a resource, because messages cannot be routed between vhosts.
func planIdentity(
	ctx context.Context, rt *Runtime, m, state *partModel, resp *resource.ModifyPlanResponse,
) (known bool) {
	rt.RefuseUnconfigured(&resp.Diagnostics)
	tfutil.StoreDeleteAnyway(ctx, resp.Private, m.DeleteNonEmpty, &resp.Diagnostics)
	known = m.resolveDefaults(rt, state)
	if state != nil {
		tfutil.ReplaceChanged(resp, map[string][2]attr.Value{"vhost": {state.VHost, m.VHost}})
	}
	return known
}

// checkCapabilities returns an error if the broker lacks a feature for a topic, and the attribute that needs the
// feature.
func checkCapabilities(broker rmqadmin.Broker, spec rmqtopology.Spec) (attrPath path.Path, err error) {
	if err := spec.CheckVersion(broker.Version); err != nil {
		return path.Root("retry").AtName("strategy"), err
	}
	return path.Root("sequence_shards"), spec.CheckExchangeTypes(broker.ExchangeTypes)
}

// newChange returns a change with the settings that all queue resources share.
func newChange(ctx context.Context, part *partModel, plan, state *changeModel, keepsBacklog bool) rmqplan.Change {
	acceptsLoss := part.DeleteNonEmpty.ValueBool()
	return rmqplan.Change{
		VHost: part.VHost.ValueString(), Unfinished: state.Migrating.ValueBool(), KeepsBacklog: keepsBacklog,
		Options: rmqplan.Options{
			Ignore: tfutil.StringsOf(ctx, part.IgnoreArguments), MergePolicy: part.MergePolicy.ValueBool(),
			Discard: acceptsLoss && !keepsBacklog, AllowOverflow: acceptsLoss,
			AllowDefaultExchangeLoss: plan.AllowDefaultExchangeLoss.ValueBool(),
		},
	}
}

// planUnknownChange plans a change whose queues depend on values that are not known yet. It warns that a queue may be
// recreated, and checks for a backlog if the change would not keep it. The remaining checks wait for the apply.
func planUnknownChange(
	ctx context.Context, rt *Runtime, c rmqplan.Change, inputs map[string]attr.Value, diags *diag.Diagnostics,
) {
	queues := slices.Sorted(maps.Keys(c.LiveArguments))
	for _, name := range slices.Sorted(maps.Keys(inputs)) {
		if tfutil.FullyKnown(inputs[name]) || len(queues) == 0 {
			continue
		}
		diags.AddAttributeWarning(path.Root(name), fmt.Sprintf("Queue %q may have to be migrated", queues[0]),
			fmt.Sprintf("The queue depends on %s, which is not known yet. If its name or an argument changes, apply "+
				"migrates it. If that could lose messages, apply fails and leaves the queue as it is.", name))
		if !c.KeepsBacklog {
			rt.RefuseLoss(ctx, diags, rmqplan.Loss{
				VHost: c.VHost, Queues: queues, Action: rmqplan.ActionRecreate, Accepted: c.Options.Discard,
			})
		}
		return
	}
}
