package rmqchange

import (
	"context"
	"errors"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// readResource tells the run which objects the resource has, and reads the facts of [rmqplan.Resource.Check].
func (g *QueueGatherer) readResource(ctx context.Context) {
	e, f := g.edit, &g.Facts
	if len(e.Objects.Queues) == 0 {
		return
	}

	client, err := g.ReachableClient()
	if !g.OK(err) || !e.IsKnown {
		return
	}

	// Ping returns the result that it cached when the provider was configured.
	if broker, err := client.Ping(ctx); g.OK(err) {
		f.Version = rmqplan.Fact[string]{Value: broker.Version, Known: true}
		f.ExchangeTypes = broker.ExchangeTypes
	}
	g.announceObjects(ctx)

	switch {
	case !g.MayQueryBroker(e.Exists):
	case g.Claims.Has(VHostKey(e.VHost), Creates):
		f.IsInNewVHost = true
		f.Queues.Known = true
		f.Policies.Known = true
	case client.VHostGone(ctx, e.VHost):
		g.Gaps.MissingVHost = e.VHost
	default:
		g.readBroker(ctx)
	}
}

// announceObjects lets the other resources' checks see the resource's objects.
func (g *QueueGatherer) announceObjects(ctx context.Context) {
	e := g.edit
	g.RoutingOf(e.VHost).planObjects(e.Objects)
	if rerouted := e.ReroutedQueues(); len(rerouted) > 0 {
		g.RoutingOf(e.VHost).Plan(routes.VHost{Queues: rerouted})
	}
	for _, exchange := range e.Objects.Exchanges {
		g.Claims.Add(tfutil.ObjectKey("exchange", e.VHost, exchange.Name), ensures)
	}
	if !e.Adopt || g.Applying.Load() {
		return
	}

	// A replacement with adopt_existing could take over the queues that have the planned arguments, with their messages.
	for _, q := range e.Objects.Queues {
		liveArgs := e.StateArguments[q.Name]
		if liveArgs == nil {
			if live, found, _ := g.Admin.View().FindQueue(ctx, e.VHost, q.Name); found { // readQueues notes the error
				liveArgs = StateArguments(live)
			}
		}
		if len(rmqplan.QueueDifferences(q, liveArgs, e.Ignore)) == 0 {
			g.Claims.Add(QueueObject(e.VHost, q.Name).Key(), adoptable)
		}
	}
}

// readBroker reads the cheap facts, and then the costly facts that the checks need.
func (g *QueueGatherer) readBroker(ctx context.Context) {
	e, f := g.edit, &g.Facts
	j, _ := g.Journal(ctx, e.VHost) // an unreadable journal has no steps
	f.Pending = allSteps(j)

	g.readQueues(ctx)
	if policies, err := g.PlannedPolicies(ctx, g.Admin.View(), e.VHost); g.OK(err) {
		f.Policies = rmqplan.Fact[[]rmqtopology.Policy]{Value: policies, Known: true}
	}

	needs := e.Needs(f.Facts)
	g.trial = needs.Trial
	if needs.VHost {
		g.readVHost(ctx)
	}
	if needs.NodeNames {
		f.NodeNames, _ = g.Admin.View().Nodes(ctx, e.VHost) // not every user may list them
	}
	for _, q := range needs.DeadLetterers {
		if g.Admin.DeniesDeadLetterExchange(ctx, e.VHost, q) {
			f.DeniedDeadLetterers = append(f.DeniedDeadLetterers, q)
		}
	}
	if needs.DeadLetterType != "" {
		g.readDeadLetterType(ctx, needs.DeadLetterType)
	}
	if needs.QueueLimit && f.Queues.Known {
		g.readQueueLimit(ctx)
	}
	g.readExchanges(ctx, needs.Exchanges)
	g.readConsumers(ctx, needs.HoldConsumers)
	g.readSources(ctx, needs.Sources)
}

// readSources reads the exchanges that no resource of this run manages.
func (g *QueueGatherer) readSources(ctx context.Context, names []string) {
	g.Facts.Sources = map[string]rmqtopology.ExchangeProperties{}
	for _, name := range names {
		isManaged := g.Claims.Has(tfutil.ObjectKey("exchange", g.edit.VHost, name), Provides)
		if isManaged || strings.HasPrefix(name, "amq.") {
			continue
		}

		// Ignore an error, because the refresh has just read a binding of this exchange.
		if live, err := g.Admin.View().Exchange(ctx, g.edit.VHost, name); err == nil {
			g.Facts.Sources[name] = live.Properties()
		}
	}
}

func (g *QueueGatherer) readQueues(ctx context.Context) {
	vhost, queues := g.edit.VHost, map[string]rmqplan.LiveQueue{}
	for _, q := range g.edit.Objects.Queues {
		live, found, err := g.Admin.View().FindQueue(ctx, vhost, q.Name)
		if !g.OK(err) {
			return
		}
		if found {
			queues[q.Name] = rmqplan.LiveQueue{
				Arguments: StateArguments(live), Policy: live.Policy, Members: live.Members,
				InState: g.IsInState(QueueObject(vhost, q.Name).Key()),
			}
		}
	}
	g.Facts.Queues.Value, g.Facts.Queues.Known = queues, true
}

// readVHost counts the cluster's nodes only if the vhost's own nodes are too few.
func (g *QueueGatherer) readVHost(ctx context.Context) {
	live, err := g.Admin.View().VHost(ctx, g.edit.VHost)
	if !g.OK(err) {
		return
	}
	g.Facts.VHost.Value = rmqplan.VHost{Nodes: live.Nodes, DefaultQueueType: live.DefaultQueueType}
	g.Facts.VHost.Known = true
	if !g.edit.FitsCluster(live.Nodes) {
		if nodes, err := g.Admin.View().CountNodes(ctx, g.edit.VHost); g.OK(err) {
			g.Facts.ClusterSize = nodes
		}
	}
}

func (g *QueueGatherer) readDeadLetterType(ctx context.Context, name string) {
	if q, isPlanned := g.RoutingOf(g.edit.VHost).Queue(name); isPlanned {
		g.Facts.DeadLetterType = q.Type
	} else if live, _, err := g.Admin.View().FindQueue(ctx, g.edit.VHost, name); g.OK(err) {
		g.Facts.DeadLetterType = live.Type
	}
}

func (g *QueueGatherer) readQueueLimit(ctx context.Context) {
	limit, err := g.Admin.View().QueueLimit(ctx, g.edit.VHost)
	// A host may hide its limits.
	if errors.Is(err, rmqadmin.ErrUnauthorized) || !g.OK(err) || limit == rmqadmin.NoQueueLimit {
		return
	}
	live, err := g.Admin.View().Queues(ctx, g.edit.VHost)
	if !g.OK(err) {
		return
	}
	r := g.RoutingOf(g.edit.VHost)
	r.mu.Lock()
	defer r.mu.Unlock()
	demand := r.queueDemand.Add(g.edit.Resource, g.Facts.Facts)
	g.Facts.QueueLimit.Value = rmqplan.QueueLimit{Max: limit, Live: len(live), Demand: demand}
	g.Facts.QueueLimit.Known = true
}

func (g *QueueGatherer) readExchanges(ctx context.Context, exchanges []rmqtopology.Exchange) {
	g.Facts.Exchanges = map[string]string{}
	for _, e := range exchanges {
		live, err := g.Admin.View().Exchange(ctx, g.edit.VHost, e.Name)
		if errors.Is(err, rmqadmin.ErrNotFound) ||
			g.Claims.Has(tfutil.ObjectKey("exchange", g.edit.VHost, e.Name), RenamesFrom|Destroys) {
			continue
		}
		if !g.OK(err) {
			return
		}
		g.Facts.Exchanges[e.Name] = exchangeStateText(live, e.Type)
	}
}

func (g *QueueGatherer) readConsumers(ctx context.Context, queues []string) {
	g.Facts.HoldConsumers = map[string][]string{}
	for _, name := range queues {
		consumers, err := g.Admin.View().Consumers(ctx, g.edit.VHost, name)
		if !errors.Is(err, rmqadmin.ErrNoStatistics) && !g.OK(err) {
			return
		}
		for _, c := range consumers {
			g.Facts.HoldConsumers[name] = append(g.Facts.HoldConsumers[name], c.String())
		}
	}
}

// willUnbind reports whether the resources planned so far, or a step of an earlier apply, remove a binding.
func (rt *Runtime) willUnbind(ctx context.Context, vhost string, b rmqtopology.Binding) bool {
	if rt.Claims.Has(tfutil.ObjectKey("binding", vhost, BindingID(vhost, b)), Destroys|RenamesFrom) {
		return true
	}

	j, err := rt.Journal(ctx, vhost)
	return err == nil && j.WillUnbind(b)
}

// Surroundings returns the broker's version and a vhost's live policies, or the zero value if they cannot be read.
func (rt *Runtime) Surroundings(ctx context.Context, vhost string) (around rmqtopology.Surroundings) {
	view, err := rt.ViewForChecks()
	if err != nil {
		return around
	}

	// Other checks report these errors.
	if around.Policies, err = view.Policies(ctx, vhost); err == nil {
		around.Version, _ = view.Version(ctx)
	}
	return around
}
