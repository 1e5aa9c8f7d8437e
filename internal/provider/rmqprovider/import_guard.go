package rmqprovider

import (
	"context"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"
	"github.com/hashicorp/terraform-plugin-go/tftypes"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// resolveImport guards a queue that has not been updated since its import.
func (e *resolution) resolveImport(ctx context.Context) {
	if e.state == nil || e.role == topology.RoleHold || e.Adopt || !tfutil.WasImported(ctx, e.req.Private) {
		return
	}

	e.Import = rmqplan.Import{VHost: e.state.part().VHost.ValueString(), Queue: e.state.name()}
	if e.Change != nil && len(e.Change.After.Queues) > 0 {
		e.Import.MayBeOtherQueue = mayBeOtherQueue(ctx, e.plan, e.state, *e.Change, e.req.Private)
	}
}

// mayBeOtherQueue reports whether the configuration seems to describe another queue than the imported one. A plan after
// the import may also be an ordinary edit or drift.
func mayBeOtherQueue(ctx context.Context, plan, state queueModel, c rmqplan.Change, private tfutil.PrivateState) bool {
	if plan.onChange() == rmqplan.OnChangeMigrate {
		return false
	}
	imported, _ := state.part().extraArguments(&diag.Diagnostics{})
	configured, _ := plan.part().extraArguments(&diag.Diagnostics{})
	if tfutil.IsImporting(ctx, private) || !plan.part().Convention.Equal(state.part().Convention) {
		return true
	}

	// The state of a custom queue has all that the import found. If the configuration matches that, the rest is drift.
	if plan.part().isCustom() && c.Before.Queues[0].Type == c.After.Queues[0].Type &&
		len(rmqtopology.DiffArguments(configured, imported)) == 0 {
		return false
	}

	return slices.ContainsFunc(c.Differences(c.After.Queues[0]), func(d topology.Difference) bool {
		return d.Key == rmqtopology.ArgQueueType || d.Key == rmqtopology.ArgDeadLetterExchange ||
			imported[d.Key] != nil && configured[d.Key] == nil
	})
}

// postponedBindingsKey has, in the private state, the bindings that the first update after an import left for the next.
const postponedBindingsKey = "postponed_bindings"

// resolveImportedBindings handles the bindings that the first update after an import drops from the state. That update
// removes none, because Terraform does not say whether a configuration ever had them. If the update looks like an edit
// of the bindings, the next refresh returns them to the state. Otherwise they become unmanaged.
func (e *resolution) resolveImportedBindings(ctx context.Context, noun, name string, state, plan types.Set) {
	req, resp := e.req, e.resp
	if !tfutil.WasImported(ctx, req.Private) || !tfutil.FullyKnown(plan) {
		return
	}
	imported, configured := bindingsOf(state, "", ""), bindingsOf(plan, "", "")
	var list types.Set
	resp.Diagnostics.Append(req.Config.GetAttribute(ctx, path.Root("bindings"), &list)...)
	isOnlyChange := !list.IsNull() && matchesExcept("bindings", req.Config.Raw, req.State.Raw)
	added := rmqplan.SubtractBindings(configured, imported)
	postponed := slices.DeleteFunc(rmqplan.SubtractBindings(imported, configured), func(old rmqtopology.Binding) bool {
		isReplaced := slices.ContainsFunc(added, func(b rmqtopology.Binding) bool { return b.Source == old.Source })
		return tfutil.IsImporting(ctx, req.Private) || !isReplaced && !isOnlyChange
	})
	tfutil.StoreList(ctx, resp.Private, postponedBindingsKey, postponed, &resp.Diagnostics)

	vhost := e.prior.part().VHost.ValueString()
	e.Found = slices.Concat(e.Found,
		rmqplan.CheckPostponedBindings(noun, vhost, name, postponed),
		rmqplan.CheckKeptBindings(noun, vhost, name, imported, slices.Concat(configured, postponed)),
	)
}

// matchesExcept reports whether the state has every value that the configuration sets, except for one attribute.
func matchesExcept(attribute string, config, state tftypes.Value) bool {
	var configured, stored map[string]tftypes.Value
	if config.IsNull() || config.As(&configured) != nil || state.IsNull() || state.As(&stored) != nil {
		return config.IsNull() || config.Equal(state)
	}
	for name, value := range configured {
		if other, ok := stored[name]; name != attribute && (!ok || !matchesExcept("", value, other)) {
			return false
		}
	}
	return true
}

// restorePostponedBindings moves the bindings that the plan stored to a state's bindings.
func restorePostponedBindings(ctx context.Context, bindings *types.Set, resp *resource.ReadResponse) {
	if postponed := tfutil.Load[[]rmqtopology.Binding](ctx, resp.Private, postponedBindingsKey); len(postponed) > 0 {
		*bindings = bindingSet(append(rmqplan.SubtractBindings(bindingsOf(*bindings, "", ""), postponed), postponed...))
		resp.Diagnostics.Append(resp.Private.SetKey(ctx, postponedBindingsKey, nil)...)
	}
}
