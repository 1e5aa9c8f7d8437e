package rmqchange

import (
	"context"
	"errors"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/journal"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// readChange finds the steps of the edit's change, and claims their queues and bindings. A step either recreates a
// queue, or is a move: it transfers a queue's bindings and messages to another queue.
func (g *QueueGatherer) readChange(ctx context.Context) {
	c, f := g.edit.Change, &g.Facts.Change
	f.IsSkipped = g.Applying.Load()
	if c == nil || len(c.After.Queues) == 0 || f.IsSkipped {
		return
	}

	c.Surroundings = g.Facts.Around
	j, err := g.Journal(ctx, c.VHost)
	f.Pending = allSteps(j)

	hasBackups := len(j.Backups(rmqplan.ExchangeNames(c.Before.Exchanges)...)) > 0
	f.HasOwnWarning = hasBackups || len(g.keptQueues(ctx, c.VHost, rmqplan.QueueNames(c.Before.Queues))) > 0

	if err == nil {
		err = resume(ctx, c, g.Admin.View(), j)
	}
	moves := c.MoveSteps(f.Pending)
	if err == nil {
		f.Immovable = g.discardIfImmovable(ctx, c)
		moves, err = g.moveSteps(ctx, j, *c)
	}

	f.Steps = slices.Concat(c.UpdateSteps(), moves)
	for _, s := range f.Steps {
		g.Claims.RemovesOrRecreatesAny.Store(true)
		g.Claims.Add(QueueObject(c.VHost, s.To).Key(), Recreates)
	}
	removed := c.RemovedBindings()
	g.planUnbinds(c.VHost, removed, RenamesFrom)

	g.isChangeRead = err == nil
	if g.isChangeRead {
		g.readRoutesOfChange(ctx, j, removed)
	} else if len(f.Steps) > 0 {
		g.OK(err)
	}
}

// readRoutesOfChange reads what the change does to exchanges and bindings. It removes the bindings in removed.
func (g *QueueGatherer) readRoutesOfChange(ctx context.Context, j *journal.Journal, removed []rmqtopology.Binding) {
	c, f := g.edit.Change, &g.Facts
	f.Change.Repairs = g.exchangeRepairs(ctx, *c)

	for _, s := range f.Change.Steps {
		moved, err := journal.PendingBindings(ctx, g.Admin.View(), c.VHost, []rmqplan.Step{s})
		if err == nil && len(moved) > 0 {
			g.RoutingOf(c.VHost).Plan(routes.VHost{Bindings: rmqplan.SubtractBindings(moved, removed)})
		}
	}

	if len(f.Change.Steps)+len(removed) > 0 {
		f.Bindings.FinishedRenames = g.FinishedRenames(ctx, c.VHost, c.AffectedNames(), c.After.Bindings)
	}
	f.Bindings.Needed = g.NeededBindings(ctx, j, slices.DeleteFunc(slices.Clone(removed), c.IsConventionBinding))
}

// checkSteps runs the check of each step's migration, up to the first that fails.
func (g *QueueGatherer) checkSteps(ctx context.Context) bool {
	f := &g.Facts.Change
	f.StepFacts = map[string]rmqplan.StepFacts{}

	for _, s := range f.Steps {
		var facts rmqplan.StepFacts
		if g.isChangeRead {
			facts = g.stepFacts(ctx, s)
		}
		facts.Consumers = g.consumersOf(ctx, g.edit.VHost, s)

		f.StepFacts[s.From] = facts
		if facts.Err != nil {
			break
		}
	}
	return len(f.Steps) > 0
}

func (g *QueueGatherer) stepFacts(ctx context.Context, s rmqplan.Step) (f rmqplan.StepFacts) {
	c, view := g.edit.Change, g.Admin.View()
	o := migrationOf(ctx, g.Admin, c.VHost, s)
	o.PlannedSources = g.RoutingOf(c.VHost).plannedSources(s.From)
	o.ReadOnly = g.IsReadOnly(ctx, c.VHost, s.From)

	// Skip the sources if Terraform may be planning again inside an apply, because that plan has not seen the resources
	// that are applied later.
	if s.MayStrand() && g.MayQueryBroker(true) {
		f.Sources = g.sourcesByName(ctx, c.VHost, s.From)
	}

	err := g.checkPlannedStep(ctx, o, s)
	if err != nil && o.ReadOnly && !migration.IsRefusal(err) {
		g.OK(withOverrideHint(err)) // another user applies the plan
		return f
	}
	if err != nil {
		f.Err = withOverrideHint(err)
		if migration.NeedsIdle(err) {
			f.Advice = limitAdvice(ctx, view, c.VHost, s)
		}
		return f
	}

	f.WrongRoute = migration.WrongRoute(ctx, o)
	isRepair := s.Kind == rmqplan.Update && !s.Options.NeedsUnusedName
	if isRepair && s.GuardsByName() && !rmqplan.IsUnusedName(s.From, c.Acknowledged) {
		published, _ := g.Admin.PublishedByName(ctx, c.VHost) // apply watches the queue for such messages anyway
		f.PublishedByName = published.Lately
	}
	if f.PublishedByName > 0 {
		f.Advice = limitAdvice(ctx, view, c.VHost, s)
	}
	f.HasAMQP10Clients = !s.Options.Discard && view.HasAMQP10Clients(ctx, c.VHost)
	return f
}

func oldQueuesOf(steps []rmqplan.Step) []string {
	return each.Map(steps, func(s rmqplan.Step) string { return s.From })
}

// sourcesByName returns the queues that dead-letter to a queue by its name.
func (g *Gatherer) sourcesByName(ctx context.Context, vhost, queue string) []rmqplan.Source {
	live, err := g.Admin.View().DeadLetteringByName(ctx, vhost, queue)
	g.OK(err)

	return each.Map(live, func(l rmqadmin.NameSource) rmqplan.Source {
		// Treat a migration's temporary queue as the original queue, because apply finishes that migration first.
		name := rmqplan.MigratedFrom(l.Queue)
		source := rmqplan.Source{Name: name, Destroyed: g.Claims.DestroysQueue(vhost, name)}
		if q, isPlanned := g.RoutingOf(vhost).Queue(name); isPlanned {
			source.Planned = &q
		}
		return source
	})
}

// checkPlannedStep is [checkStep] with the dead-letter route that the resources planned so far will restore.
func (rt *Runtime) checkPlannedStep(ctx context.Context, o migration.Options, s rmqplan.Step) error {
	err := checkStep(ctx, o, s)
	if !errors.Is(err, migration.ErrNoRoute) {
		return err
	}

	// Routes that cannot be read restore nothing.
	_ = rt.FollowRoutes(ctx, o.VHost, func(m *routes.Map, settings routes.SettingsOf) {
		route, _ := routes.RouteOf(settings(s.To))
		o.RouteIsPlanned = !m.DeadLetters(s.To, route).IsEmpty()
	})
	if !o.RouteIsPlanned {
		return err
	}
	return checkStep(ctx, o, s)
}

// plannedSources returns the planned queues that dead-letter to a queue by its name.
func (r *Routing) plannedSources(queue string) []rmqadmin.NameSource {
	r.mu.Lock()
	defer r.mu.Unlock()
	var sources []rmqadmin.NameSource
	for _, q := range r.Queues {
		settings := q.Settings()
		if route, hasRoute := routes.RouteOf(settings); hasRoute && route == (routes.Route{Key: queue}) &&
			q.Role == topology.RoleHold {
			sources = append(sources, rmqadmin.NameSource{
				Queue: q.Name, Expires: true, AtLeastOnce: settings[rmqtopology.ArgDeadLetterStrategy] == "at-least-once",
			})
		}
	}
	return sources
}

// consumersOf returns who consumes the queue of a step that pauses consumers.
func (rt *Runtime) consumersOf(ctx context.Context, vhost string, s rmqplan.Step) rmqplan.Consumers {
	client, err := rt.ReachableClient()
	if err != nil || !s.PausesConsumers() {
		return rmqplan.NoConsumers
	}
	count, err := client.ConsumerCount(ctx, vhost, s.From)
	if count == 0 && err == nil {
		return rmqplan.NoConsumers
	}
	consumers, _ := client.CurrentConsumers(ctx, vhost, s.From) // the checks report errors
	switch {
	case count == 0 && len(consumers) == 0:
		return rmqplan.NoConsumers
	case migration.AllConsumersRequeue(consumers):
		return rmqplan.RequeueingConsumers
	default:
		return rmqplan.OtherConsumers
	}
}
