package opsbrokers

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// placeCheckers is how many vhosts or regions are checked at a time.
const placeCheckers = 4

// Check verifies and audits each topic, and returns the results in the same order. The topics of a vhost or region
// share their reads. Call it after [Brokers.Statuses], whose reads a broker may reuse.
func (b Brokers) Check(ctx context.Context, manifests []topology.Manifest) []ops.Check {
	positions := map[ops.Place][]int{}
	for i, m := range manifests {
		place := ops.PlaceOf(m)
		positions[place] = append(positions[place], i)
	}

	checks := make([]ops.Check, len(manifests))
	var group errgroup.Group
	group.SetLimit(placeCheckers)
	for place, indexes := range positions {
		group.Go(func() error {
			topics := each.Map(indexes, func(i int) topology.Manifest { return manifests[i] })
			for n, check := range b.checkPlace(ctx, place, topics) {
				checks[indexes[n]] = check
			}
			return nil
		})
	}

	_ = group.Wait() // the checks have the errors
	return checks
}

func (b Brokers) checkPlace(ctx context.Context, place ops.Place, manifests []topology.Manifest) []ops.Check {
	broker, err := b.lookup(place.Broker)
	if err != nil {
		return ops.FailedChecks(manifests, err)
	}
	return broker.Check(ctx, place.Scope, manifests)
}
