package rmqprovider

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// planIdentity fills in the provider's defaults. Only another vhost replaces a resource, because no route can span two.
func planIdentity(ctx context.Context, rt *Runtime, m, state *partModel, resp *resource.ModifyPlanResponse) (known bool) {
	rt.refuseUnconfigured(&resp.Diagnostics)
	tfutil.PassToDelete(ctx, resp.Private, m.DeleteNonEmpty, &resp.Diagnostics)
	known = m.resolve(rt, state)
	if state != nil {
		tfutil.ReplaceChanged(resp, map[string][2]attr.Value{"vhost": {state.VHost, m.VHost}})
	}
	return known
}

// planArguments returns the arguments that a plan shows, by queue. have has those in the state.
func planArguments(queues []rmqtopology.Queue, have map[string]map[string]string, ignore []string) map[string]map[string]string {
	planned := map[string]map[string]string{}
	for _, q := range queues {
		planned[q.Name] = plannedArguments(q.Arguments, have[q.Name], queueDifferences(q, have[q.Name], ignore))
	}
	return planned
}

// lacking returns what the broker lacks for a topic, and the attribute that needs it.
func lacking(broker rmqadmin.Broker, spec rmqtopology.Spec) (at path.Path, err error) {
	if err := spec.CheckVersion(broker.Version); err != nil {
		return path.Root("retry").AtName("strategy"), err
	}
	return path.Root("sequence_shards"), spec.CheckExchangeTypes(broker.ExchangeTypes)
}

// warnOf warns of queues that hold messages or may hold some. The summary names a queue, because Terraform shows only
// the first of several warnings with the same summary.
func (*changeRuntime) warnOf(diags *diag.Diagnostics, vhost string, depths []rmqadmin.Depth, consequence string) {
	var holding, unknown []rmqadmin.Depth
	for _, d := range depths {
		if d.Known {
			holding = append(holding, d)
		} else {
			unknown = append(unknown, d)
		}
	}
	if len(holding) > 0 {
		diags.AddWarning(fmt.Sprintf("Queue %q holds messages", holding[0].Queue), fmt.Sprintf("In vhost %q %s. %s", vhost, listDepths(holding), consequence))
	}
	if len(unknown) > 0 {
		diags.AddWarning(fmt.Sprintf("Queue %q may hold messages", unknown[0].Queue), fmt.Sprintf("In vhost %q %s: the queue was just created, "+
			"or its leader's node is down. %s",
			vhost, listDepths(unknown), consequence))
	}
}

func listDepths(depths []rmqadmin.Depth) string {
	texts := make([]string, len(depths))
	for i, d := range depths {
		texts[i] = d.String()
	}
	return strings.Join(texts, ", ")
}

// depthReader is a method of [rmqadmin.View]. Depths is quick. Held and Backlog are exact enough for a refusal.
type depthReader func(view *rmqadmin.View, ctx context.Context, vhost string, queues []string) ([]rmqadmin.Depth, error)

// count returns the queues that hold messages or may hold some. It warns if the broker cannot be read.
func (rt *changeRuntime) count(ctx context.Context, read depthReader, vhost string, queues []string, diags *diag.Diagnostics) []rmqadmin.Depth {
	if len(queues) == 0 || rt.Applying.Load() {
		return nil
	}
	view, err := rt.view()
	var depths []rmqadmin.Depth
	if err == nil {
		depths, err = read(view, ctx, vhost, queues)
	}
	if err != nil {
		rt.sayUnchecked(diags, err)
	}
	return slices.DeleteFunc(depths, func(d rmqadmin.Depth) bool { return !d.Exists || d.Known && d.Total == 0 })
}
