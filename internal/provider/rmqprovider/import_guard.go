package rmqprovider

import (
	"context"
	"fmt"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
)

// refuseRecreateOnImport refuses to recreate a queue in the run that imports it. The difference is usually a mistake,
// such as the wrong convention.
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
	"extra_arguments or ignore_arguments. To replace the queue, set adopt_existing = true, or import it in a separate run first."

// warnOfKeptBindings warns that Update keeps imported bindings that the configuration lacks. Their owner is unknown: a
// binding resource may manage them, and a publisher may rely on them.
func (m *topicModel) warnOfKeptBindings(ctx context.Context, state *topicModel, req resource.ModifyPlanRequest, diags *diag.Diagnostics) {
	if !tfutil.WasImported(ctx, req.Private) || m.Bindings.IsUnknown() {
		return
	}
	keptBindings := rmqchange.SubtractBindings(state.bindings(), m.bindings())
	if len(keptBindings) == 0 {
		return
	}
	descriptions := make([]string, len(keptBindings))
	for i, b := range keptBindings {
		descriptions[i] = fmt.Sprintf("exchange %q with key %q", b.Source, b.RoutingKey)
	}
	name := state.Name.ValueString()
	diags.AddAttributeWarning(path.Root("bindings"), fmt.Sprintf("Topic %q has unmanaged bindings", name),
		fmt.Sprintf("Imported topic %q in vhost %q has bindings that its configuration lacks: %s. They stay on the broker, "+
			"unmanaged unless a %s has them. Add them to bindings, or unbind them by hand.", name, state.VHost.ValueString(),
			strings.Join(descriptions, ", "), bindingTypeName))
}
