package tfutil

import (
	"context"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// WarnOfRedeploy warns if consumers must be redeployed with the planned manifest, and says in which order to apply and
// redeploy. It also warns if the plan pauses the topic. It does nothing if a manifest is null or unknown, or during an
// import, because no consumer uses the imported manifest yet.
func WarnOfRedeploy(ctx context.Context, private PrivateState, broker topology.Broker, state, plan types.String, diags *diag.Diagnostics) {
	if state.Equal(plan) || IsImporting(ctx, private) {
		return
	}
	brokers := topology.Brokers{broker}
	before, beforeErr := brokers.Decode([]byte(state.ValueString()))
	after, afterErr := brokers.Decode([]byte(plan.ValueString()))
	if beforeErr != nil || afterErr != nil {
		return
	}
	if after.Paused && !before.Paused {
		diags.AddWarning(fmt.Sprintf("Topic %q will be paused", after.Topic), brokers.PauseAdvice(after))
	}
	before.Paused = after.Paused
	r := brokers.Redeploy(before, after)
	// An import guesses the settings that only consumers use, so a difference in those is no change.
	isGuess := r.Order == topology.RedeployAfterApply && WasImported(ctx, private)
	if r.Order != topology.RedeployNotNeeded && !isGuess {
		// The summary names the topic because Terraform shows only the first of several warnings with one summary.
		diags.AddWarning(fmt.Sprintf("Consumers of topic %q must be redeployed", before.Topic), r.Advice)
	}
}
