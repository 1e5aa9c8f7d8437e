package plansummary

import (
	"cmp"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
)

// The orders that only a summary has.
const (
	orderNotNeeded = "not_needed"
	orderUnknown   = "unknown"
)

func (r *resource) manifests() (before, after topology.Manifest, err error) {
	before, beforeErr := brokers.All.Decode([]byte(r.applied.get("manifest").text))
	after, afterErr := brokers.All.Decode([]byte(r.planned.get("manifest").text))
	return before, after, cmp.Or(beforeErr, afterErr)
}

func (r *resource) rollout() (topology.Rollout, error) {
	before, after, err := r.manifests()
	if err != nil {
		return topology.Rollout{}, err
	}

	liveBefore, liveAfter, _ := r.manifests() // copies that share no maps
	isOwnManifest := slices.Equal([]string{before.Broker, after.Broker}, []string{r.broker, r.broker})
	if r.setLive != nil && isOwnManifest {
		r.setLive(&liveBefore, r.live)
		r.setLive(&liveAfter, r.planned)
	}
	return topology.Rollout{
		Before: before, After: after, LiveBefore: liveBefore, LiveAfter: liveAfter,
		DeletesOldQueue: r.acceptsLoss() || r.action == actionReplace,
	}, nil
}

func (r *resource) redeploy() *Redeploy {
	manifest := r.get("manifest")
	notNeeded := &Redeploy{orderNotNeeded, "Consumers need no redeploy."}

	switch {
	case manifest.applied.isNull(), manifest.planned.isNull(), r.isImported, r.isForgotten():
		return nil
	case r.isUnplanned, manifest.planned.isUnknown:
		return &Redeploy{orderUnknown, "The new manifest is unknown, so consumers may need a redeploy."}
	case manifest.applied.text == manifest.planned.text:
		return notNeeded
	}

	rollout, err := r.rollout()
	if err != nil {
		return &Redeploy{orderUnknown, "This version of redeliver cannot read the manifest. Use the provider's version."}
	}

	redeploy := brokers.All.RedeployFor(rollout)
	switch {
	case redeploy.Order == topology.RedeployNotNeeded:
		return notNeeded
	case r.hasSensitiveSettings(): // only the steps have no figures
		redeploy = topology.Redeploy{Order: redeploy.Order, Steps: redeploy.Steps}
	case redeploy.Order == topology.RedeployAfterApply: // the usual order needs no reasons
		redeploy.Reasons = nil
	}
	return &Redeploy{string(redeploy.Order), strings.ReplaceAll(redeploy.Advice(), "\n", " ")}
}
