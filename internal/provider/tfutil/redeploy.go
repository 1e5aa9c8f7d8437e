package tfutil

import (
	"context"
	"fmt"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Deployment is a topic in the state or in the plan.
type Deployment struct {
	Manifest types.String
	// DeleteNonEmpty is the attribute delete_non_empty.
	DeleteNonEmpty bool
	// SetLive, if not nil, gives the decoded manifest the settings that the broker has, which may have drifted.
	SetLive func(*topology.Manifest)
}

func (d Deployment) decode(brokers topology.Brokers) (manifest, live topology.Manifest, err error) {
	manifest, err = brokers.Decode([]byte(d.Manifest.ValueString()))
	if live, _ = brokers.Decode([]byte(d.Manifest.ValueString())); err == nil && d.SetLive != nil {
		d.SetLive(&live)
	}
	return manifest, live, err
}

// WarnOfRedeploy adds the findings of [Redeploy].
func WarnOfRedeploy(
	ctx context.Context, private PrivateState, broker topology.Broker, state, plan Deployment, diags *diag.Diagnostics,
) {
	for _, f := range Redeploy(ctx, private, broker, state, plan) {
		diags.AddWarning(f.Title, f.Effect)
	}
}

// Redeploy warns if consumers must be redeployed with the planned manifest, and says in which order to apply and
// redeploy. It also warns if the plan pauses the topic. It does nothing if a manifest is null or unknown, or during an
// import, because no consumer uses the imported manifest yet.
func Redeploy(
	ctx context.Context, private PrivateState, broker topology.Broker, state, plan Deployment,
) (found []topology.Finding) {
	if state.Manifest.Equal(plan.Manifest) || IsImporting(ctx, private) {
		return nil
	}
	brokers := topology.Brokers{broker}
	before, liveBefore, beforeErr := state.decode(brokers)
	after, liveAfter, afterErr := plan.decode(brokers)
	if beforeErr != nil || afterErr != nil {
		return nil
	}

	warn := func(title, detail string) {
		detail += fmt.Sprintf("\nThe topic is %q. `redeliver plan summary` lists all such topics.", before.Topic)
		found = append(found, topology.Finding{Severity: topology.SeverityWarning, Title: title, Effect: detail})
	}

	if after.Paused && !before.Paused {
		effects := brokers.PauseEffects(liveAfter)
		warn(topology.Title("A topic will be paused", brokers.PauseLimits(liveAfter)), strings.Join(effects, "\n"))
	}

	before.Paused = after.Paused
	r := brokers.RedeployFor(topology.Rollout{
		Before: before, After: after, LiveBefore: liveBefore, LiveAfter: liveAfter, DeletesOldQueue: plan.DeleteNonEmpty,
	})

	// An import guesses the settings that only consumers use, so a difference in those is no change.
	isGuess := r.Order == topology.RedeployAfterApply && !r.NeedsUpgrade && WasImported(ctx, private)
	if r.Order != topology.RedeployNotNeeded && !isGuess {
		warn(r.Title, r.Advice())
	}
	return found
}
