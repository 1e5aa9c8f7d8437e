package rmqchange

import (
	"context"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/journal"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// moveSteps returns a change's moves. A move keeps its old queue if clients may publish to that name.
func (rt *Runtime) moveSteps(ctx context.Context, j *journal.Journal, c rmqplan.Change) ([]rmqplan.Step, error) {
	pending := allSteps(j)
	moves := c.MoveSteps(pending)

	for i, s := range moves {
		if !c.MayKeepName(s) {
			continue
		}

		// Clients cannot know a name that only an interrupted apply has created.
		if !slices.Contains(rmqplan.QueueNames(c.Before.Queues), s.From) {
			moves[i].Options.KeepsName = slices.ContainsFunc(pending, func(earlier rmqplan.Step) bool {
				return earlier.From == s.From && earlier.Options.KeepsName
			})
			continue
		}

		use, err := rt.useOfName(ctx, c.VHost, s)
		if err != nil {
			return moves, err
		}
		moves[i].Options.KeepsName = use == migration.NameUsed
		moves[i].Options.WatchesName = use == migration.NameIdle
	}
	return moves, nil
}

func (rt *Runtime) useOfName(ctx context.Context, vhost string, s rmqplan.Step) (migration.NameUse, error) {
	if s.Role != topology.RoleWork {
		return migration.UseOfName(ctx, migrationOf(ctx, rt.Admin, vhost, s))
	}

	published, err := rt.Admin.PublishedByName(ctx, vhost)
	if published.Total > 0 || rt.Admin.KeepsNoRates() {
		return migration.NameUsed, nil
	}
	return migration.NameUnused, err
}

// keptQueues returns the old queues that a resource with these queues keeps after a rename.
func (rt *Runtime) keptQueues(ctx context.Context, vhost string, queues []string) (kept []string) {
	j, _ := rt.Journal(ctx, vhost) // an unreadable journal has no steps
	for _, s := range allSteps(j) {
		if s.Options.KeepsName && slices.Contains(queues, s.To) {
			kept = append(kept, s.From)
		}
	}
	return kept
}

// hasArrivals reports whether messages wait in the old queue that a move keeps. Those in a hold queue leave by
// themselves.
func (rt *Runtime) hasArrivals(ctx context.Context, vhost string, s rmqplan.Step) (bool, error) {
	if s.Role == topology.RoleHold {
		return false, nil
	}

	depths, err := rt.Admin.ExactDepths(ctx, vhost, []string{s.From})
	return err == nil && depths[0].Ready > 0, err
}
