package rmqprovider

import (
	"context"
	"fmt"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
)

// refuseRecreateOnImport refuses to recreate a queue in its first update after an import. The difference is usually a
// mistake, such as the wrong convention.
func refuseRecreateOnImport(
	ctx context.Context, vhost, queue string, adopt types.Bool, req resource.ModifyPlanRequest,
	resp *resource.ModifyPlanResponse,
) {
	if tfutil.WasImported(ctx, req.Private) && !adopt.ValueBool() {
		resp.Diagnostics.AddAttributeError(path.Root("arguments"), fmt.Sprintf("Queue %q is imported and would be replaced", queue),
			fmt.Sprintf("Queue %q in vhost %q differs from the configuration that imports it, and RabbitMQ cannot change a queue's arguments. %s", queue, vhost, importAdvice))
	}
}

const importAdvice = "Change the configuration to match: set the queue's convention in the resource and the import id (such as ?convention=shove), " +
	"extra_arguments or ignore_arguments. To replace the queue, set adopt_existing = true. " +
	`To change its arguments and keep its messages, set on_argument_change = "migrate".`

// warnOfKeptBindings warns that Update keeps imported bindings that the configuration lacks. Their owner is unknown: a
// binding resource may manage them, and a publisher may rely on them. The parameter noun is "Topic" or "Queue".
func warnOfKeptBindings(
	ctx context.Context, noun, vhost, name string, state, plan types.Set, private tfutil.PrivateState,
	diags *diag.Diagnostics,
) {
	if !tfutil.WasImported(ctx, private) || !tfutil.FullyKnown(plan) {
		return
	}
	var descriptions []string
	for _, b := range rmqplan.SubtractBindings(bindingsOf(state, "", ""), bindingsOf(plan, "", "")) {
		descriptions = append(descriptions, fmt.Sprintf("exchange %q with key %q", b.Source, b.RoutingKey))
	}
	if len(descriptions) == 0 {
		return
	}
	diags.AddAttributeWarning(path.Root("bindings"), fmt.Sprintf("%s %q has unmanaged bindings", noun, name),
		fmt.Sprintf("%s %q in vhost %q has imported bindings that its configuration lacks: %s. The first update after an "+
			"import removes no binding, so they keep routing, unmanaged unless a %s has them. Add them to bindings, or "+
			"unbind them by hand.", noun, name, vhost, strings.Join(descriptions, ", "), bindingTypeName))
}
