package rmqprovider

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
)

// refuseRecreateOnImport reports [rmqplan.CheckRecreateOnImport].
func refuseRecreateOnImport(
	ctx context.Context, vhost, queue string, adopt types.Bool, req resource.ModifyPlanRequest,
	resp *resource.ModifyPlanResponse,
) {
	rmqchange.AddFindings(&resp.Diagnostics,
		rmqplan.CheckRecreateOnImport(vhost, queue, tfutil.WasImported(ctx, req.Private), adopt.ValueBool())...)
}

// warnOfKeptBindings reports [rmqplan.CheckKeptBindings] in the first update after an import.
func warnOfKeptBindings(
	ctx context.Context, noun, vhost, name string, state, plan types.Set, private tfutil.PrivateState,
	diags *diag.Diagnostics,
) {
	if tfutil.WasImported(ctx, private) && tfutil.FullyKnown(plan) {
		rmqchange.AddFindings(diags, rmqplan.CheckKeptBindings(noun, vhost, name, bindingTypeName,
			bindingsOf(state, "", ""), bindingsOf(plan, "", ""))...)
	}
}
