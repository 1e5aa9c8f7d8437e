package rabbitmq

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	rabbitmqadmin "github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/admin"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
)

// planIdentity fills in the identity of a part of a topic, as m has it from the configuration, passes delete_non_empty
// on to Delete, and asks for a replacement where the part becomes another one.
func (rt *Runtime) planIdentity(ctx context.Context, m, state *partModel, resp *resource.ModifyPlanResponse) (known bool) {
	rt.refuseUnconfigured(&resp.Diagnostics)
	tfutil.PassToDelete(ctx, resp.Private, m.DeleteNonEmpty, &resp.Diagnostics)
	known = m.resolve(rt, state)
	if state != nil {
		tfutil.ReplaceChanged(resp, map[string][2]attr.Value{"vhost": {state.VHost, m.VHost}})
	}
	if state != nil && !m.relabels(ctx, state, resp) {
		tfutil.ReplaceChanged(resp, map[string][2]attr.Value{"convention": {state.Convention, m.Convention}, "consumer_group": {state.ConsumerGroup, m.ConsumerGroup}})
	}
	return known
}

// planQueue plans the arguments of a resource's only queue. have is what the state has, null where there is no queue
// to compare with. Every difference replaces the queue, because RabbitMQ cannot change an argument.
//
// What a migration does instead of a replacement [runtime.planMigration] says.
func planQueue(ctx context.Context, queue rmqtopology.Queue, have types.Map, ignore types.Set, migrates bool, resp *resource.ModifyPlanResponse) types.Map {
	shown := tfutil.MapOf(ctx, have)
	differences := queueDifferences(queue, shown, tfutil.StringsOf(ctx, ignore))
	for _, d := range differences {
		resp.RequiresReplace = append(resp.RequiresReplace, path.Root("arguments").AtMapKey(d.Key))
	}
	if len(differences) > 0 && !migrates {
		resp.Diagnostics.AddAttributeWarning(path.Root("arguments"), fmt.Sprintf("Queue %q differs from the configuration", queue.Name),
			fmt.Sprintf("Queue %q must be replaced, because RabbitMQ cannot change a queue's arguments:\n%s\nIt must be empty, "+
				"unless delete_non_empty is true. Messages are not routed to it for 1 to 2 seconds, or 5 to 10 if AMQP is unreachable. "+
				"To keep the queue, add the argument to ignore_arguments.", queue.Name, describeQueue(queue, differences)))
	}
	return tfutil.StringMap(plannedArguments(queue.Arguments, shown, differences))
}

// planShards plans the arguments of the shards of a sequenced topic, of which the state has some. A difference replaces
// all of them, since keys move while a shard is away; one that is missing is made again in place.
func planShards(ctx context.Context, queues []rmqtopology.Queue, have map[string]map[string]string, ignore types.Set, resp *resource.ModifyPlanResponse) types.Map {
	planned := map[string]map[string]string{}
	var differ []string
	for _, q := range queues {
		differences := queueDifferences(q, have[q.Name], tfutil.StringsOf(ctx, ignore))
		planned[q.Name] = plannedArguments(q.Arguments, have[q.Name], differences)
		for _, d := range differences {
			resp.RequiresReplace = append(resp.RequiresReplace, path.Root("shard_arguments").AtMapKey(q.Name).AtMapKey(d.Key))
		}
		if len(differences) > 0 {
			differ = append(differ, fmt.Sprintf("%q:\n%s", q.Name, describeQueue(q, differences)))
		}
	}
	if len(differ) > 0 {
		resp.Diagnostics.AddAttributeWarning(path.Root("shard_arguments"), fmt.Sprintf("Shards such as %q differ from the configuration", queues[0].Name),
			"All shards must be replaced together, "+
				"because RabbitMQ cannot change a queue's arguments and a missing shard's keys would move to another:\n"+strings.Join(differ, "\n")+"\n"+
				"They must all be empty, unless delete_non_empty is true. Messages are not routed to them during the replacement. To keep the shards, "+
				"add the argument to ignore_arguments.")
	}
	return argumentsMap(planned)
}

// lacking says what a broker lacks that a topic needs, and which attribute asks for it.
func lacking(broker rabbitmqadmin.Broker, spec rmqtopology.Spec) (at path.Path, err error) {
	if err := spec.CheckVersion(broker.Version); err != nil {
		return path.Root("retry").AtName("strategy"), err
	}
	return path.Root("sequence_shards"), spec.CheckExchangeTypes(broker.ExchangeTypes)
}

// warnOf says which queues hold messages or may hold some. A queue is in the summary because the command line shows only the
// first of several warnings of one summary.
func (*Runtime) warnOf(diags *diag.Diagnostics, vhost string, depths []rabbitmqadmin.Depth, consequence string) {
	var holding, unknown []rabbitmqadmin.Depth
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

func listDepths(depths []rabbitmqadmin.Depth) string {
	texts := make([]string, len(depths))
	for i, d := range depths {
		texts[i] = d.String()
	}
	return strings.Join(texts, ", ")
}

// depthReader is [rabbitmqadmin.View.Depths], which is quick, or [rabbitmqadmin.View.Held], on whose word a plan may refuse.
type depthReader func(view *rabbitmqadmin.View, ctx context.Context, vhost string, queues []string) ([]rabbitmqadmin.Depth, error)

// count returns the queues that hold messages or may hold some, and says why the broker could not be asked.
func (rt *Runtime) count(ctx context.Context, read depthReader, vhost string, queues []string, diags *diag.Diagnostics) []rabbitmqadmin.Depth {
	if len(queues) == 0 || rt.Applying.Load() {
		return nil
	}
	view, err := rt.view()
	var depths []rabbitmqadmin.Depth
	if err == nil {
		depths, err = read(view, ctx, vhost, queues)
	}
	if err != nil {
		rt.sayUnchecked(diags, err)
	}
	return slices.DeleteFunc(depths, func(d rabbitmqadmin.Depth) bool { return !d.Exists || d.Known && d.Total == 0 })
}
