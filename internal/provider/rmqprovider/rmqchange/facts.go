package rmqchange

import (
	"context"
	"errors"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// gathering reads the facts for the checks of one resource. It warns of each fact that stays unknown.
type gathering struct {
	rmqplan.Facts
	rt       *Runtime
	view     *rmqadmin.View
	resource rmqplan.Resource
	diags    *diag.Diagnostics
}

// gatherFacts reads the cheap facts, and then the costly facts that the planner needs.
func (rt *Runtime) gatherFacts(
	ctx context.Context, client *rmqadmin.Client, p rmqplan.Resource, diags *diag.Diagnostics,
) (rmqplan.Facts, rmqplan.Needs) {
	g := gathering{rt: rt, view: client.View(), resource: p, diags: diags}
	version, err := g.view.Version(ctx)
	g.Version = rmqplan.Fact[string]{Value: version, Known: g.ok(err)}
	g.readQueues(ctx)
	if policies, err := rt.PlannedPolicies(ctx, g.view, p.VHost); g.ok(err) {
		g.Policies.Value, g.Policies.Known = policies, true
	}
	needs := p.Needs(g.Facts)
	if needs.VHost {
		g.readVHost(ctx)
	}
	if needs.NodeNames {
		g.NodeNames, _ = g.view.Nodes(ctx, p.VHost) // not every user may list them
	}
	if needs.Trial != nil {
		g.tryQueue(ctx, client, *needs.Trial)
	}
	for _, q := range needs.DeadLetterers {
		if client.DeniesDeadLetterExchange(ctx, p.VHost, q) {
			g.DeniedDeadLetterers = append(g.DeniedDeadLetterers, q)
		}
	}
	if needs.DeadLetterType != "" {
		g.readDeadLetterType(ctx, needs.DeadLetterType)
	}
	if needs.QueueLimit && g.Queues.Known {
		g.readQueueLimit(ctx)
	}
	g.readExchanges(ctx, needs.Exchanges)
	g.readConsumers(ctx, needs.HoldConsumers)
	g.Refreshed = rt.Refreshed.Load()
	g.readSources(ctx, needs.Sources)
	return g.Facts, needs
}

// withPolicies returns the facts with the policies as far as Terraform has planned them.
func (rt *Runtime) withPolicies(ctx context.Context, view *rmqadmin.View, vhost string, f rmqplan.Facts) rmqplan.Facts {
	policies, err := rt.PlannedPolicies(ctx, view, vhost) // gatherFacts has reported an error
	f.Policies.Value, f.Policies.Known = policies, err == nil

	// The broker still reports a policy whose new pattern may miss the queue.
	for name, q := range f.Queues.Value {
		if rt.RoutingOf(vhost).changesPolicy(q.Policy) {
			q.Policy = ""
			f.Queues.Value[name] = q
		}
	}
	return f
}

// readSources reads the exchanges that no resource of this run manages.
func (g *gathering) readSources(ctx context.Context, names []string) {
	g.Sources = map[string]rmqtopology.ExchangeProperties{}
	for _, name := range names {
		isManaged := g.rt.Claims.Has(tfutil.ObjectKey("exchange", g.resource.VHost, name), Provides)
		if isManaged || strings.HasPrefix(name, "amq.") {
			continue
		}

		// Ignore an error, because the refresh has just read a binding of this exchange.
		if live, err := g.view.Exchange(ctx, g.resource.VHost, name); err == nil {
			g.Sources[name] = live.Properties()
		}
	}
}

// ok reports whether a read succeeded, and warns if not.
func (g *gathering) ok(err error) bool {
	g.rt.WarnUnchecked(g.diags, err)
	return err == nil
}

func (g *gathering) readQueues(ctx context.Context) {
	vhost, queues := g.resource.VHost, map[string]rmqplan.LiveQueue{}
	for _, q := range g.resource.Objects.Queues {
		live, found, err := g.view.FindQueue(ctx, vhost, q.Name)
		if !g.ok(err) {
			return
		}
		if found {
			queues[q.Name] = rmqplan.LiveQueue{
				Arguments: StateArguments(live), Policy: live.Policy, Members: live.Members,
				InState: g.rt.IsInState(QueueObject(vhost, q.Name).Key()),
			}
		}
	}
	g.Queues.Value, g.Queues.Known = queues, true
}

// readVHost counts the cluster's nodes only if the vhost's own nodes are too few.
func (g *gathering) readVHost(ctx context.Context) {
	live, err := g.view.VHost(ctx, g.resource.VHost)
	if !g.ok(err) {
		return
	}
	g.VHost.Value, g.VHost.Known = rmqplan.VHost{Nodes: live.Nodes, DefaultQueueType: live.DefaultQueueType}, true
	if !g.resource.FitsCluster(live.Nodes) {
		if nodes, err := g.view.CountNodes(ctx, g.resource.VHost); g.ok(err) {
			g.ClusterSize = nodes
		}
	}
}

// tryQueue declares a temporary queue. Queues with the same vhost, type and extra arguments share one trial.
func (g *gathering) tryQueue(ctx context.Context, client *rmqadmin.Client, t rmqplan.Trial) {
	vhost := g.resource.VHost
	key := tfutil.ObjectKey(string(t.Queue.Type), vhost, topology.CanonicalJSON(g.resource.Extra))
	refusal, err := g.rt.TrialCache.Once(key, func() (string, error) { return client.TryQueue(ctx, vhost, t.Queue) })
	g.TrialRefusal = refusal
	g.rt.WarnOfSkippedTrial(ctx, g.diags, QueueObject(vhost, t.Queue.Name), t.Replaces, err)
}

func (g *gathering) readDeadLetterType(ctx context.Context, name string) {
	if q, isPlanned := g.rt.RoutingOf(g.resource.VHost).Queue(name); isPlanned {
		g.DeadLetterType = q.Type
	} else if live, _, err := g.view.FindQueue(ctx, g.resource.VHost, name); g.ok(err) {
		g.DeadLetterType = live.Type
	}
}

func (g *gathering) readQueueLimit(ctx context.Context) {
	limit, err := g.view.QueueLimit(ctx, g.resource.VHost)
	// A host may hide its limits.
	if errors.Is(err, rmqadmin.ErrUnauthorized) || !g.ok(err) || limit == rmqadmin.NoQueueLimit {
		return
	}
	live, err := g.view.Queues(ctx, g.resource.VHost)
	if !g.ok(err) {
		return
	}
	r := g.rt.RoutingOf(g.resource.VHost)
	r.mu.Lock()
	defer r.mu.Unlock()
	g.QueueLimit.Value = rmqplan.QueueLimit{Max: limit, Live: len(live), Demand: r.queueDemand.Add(g.resource, g.Facts)}
	g.QueueLimit.Known = true
}

func (g *gathering) readExchanges(ctx context.Context, exchanges []rmqtopology.Exchange) {
	g.Exchanges = map[string]string{}
	for _, e := range exchanges {
		live, err := g.view.Exchange(ctx, g.resource.VHost, e.Name)
		if errors.Is(err, rmqadmin.ErrNotFound) ||
			g.rt.Claims.Has(tfutil.ObjectKey("exchange", g.resource.VHost, e.Name), RenamesFrom|Destroys) {
			continue
		}
		if !g.ok(err) {
			return
		}
		g.Exchanges[e.Name] = exchangeStateText(live, e.Type)
	}
}

func (g *gathering) readConsumers(ctx context.Context, queues []string) {
	g.HoldConsumers = map[string][]string{}
	for _, name := range queues {
		consumers, err := g.view.Consumers(ctx, g.resource.VHost, name)
		if !errors.Is(err, rmqadmin.ErrNoStatistics) && !g.ok(err) {
			return
		}
		for _, c := range consumers {
			g.HoldConsumers[name] = append(g.HoldConsumers[name], c.String())
		}
	}
}
