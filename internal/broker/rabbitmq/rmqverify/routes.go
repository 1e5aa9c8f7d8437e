package rmqverify

import (
	"context"
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/judge"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// checkCustomRoutes checks the routes between the queues of a topic that follows no naming convention
// ([topology.Custom]). Such a topic's manifest does not list the exchanges and bindings on these routes.
func (v *verification) checkCustomRoutes(m topology.Manifest, routing *routes.Map, settings routes.SettingsOf) {
	warn := func(queue, effect string) {
		title := fmt.Sprintf("Dead letters of queue %q may be lost", queue)
		v.report.AddHazards(topology.Finding{
			Rule: judge.RuleRoute, Loss: topology.LossPossible, Object: queue,
			Title: title, Effect: effect,
		})
	}

	if route, hasRoute := routes.RouteOf(settings(m.WorkQueue.Name)); hasRoute && rmqtopology.RejectsTo(m) == "" &&
		routing.DeadLetters(m.WorkQueue.Name, route).IsEmpty() {
		warn(m.WorkQueue.Name, fmt.Sprintf(
			"Queue %q dead-letters to %s, which routes to no queue. Its dead letters are lost.", m.WorkQueue.Name, route))
	}
	for _, brokenRoute := range routing.Breaks(m, settings) {
		switch source := v.queue(brokenRoute.From); {
		case source.Status == verify.Missing || v.queue(brokenRoute.To).Status == verify.Missing:
		case brokenRoute.Certain || brokenRoute.Unpublishable:
			fate := fateOf(brokenRoute, settings)
			source.Status = verify.Drifted
			source.Differences = append(source.Differences, topology.Difference{
				Key: verify.KeyRoute, Want: topology.CanonicalJSON(brokenRoute.To), Meaning: topology.ChangesBehaviour,
				Explanation: fmt.Sprintf("Messages do not reach queue %q. %s", brokenRoute.To, fate.Effect), Loss: fate.Loss,
				Cause: "The route is broken, because " + brokenRoute.Why + ".",
			})
		default:
			warn(brokenRoute.From, fmt.Sprintf("Some messages of queue %q may not reach queue %q, because %s.",
				brokenRoute.From, brokenRoute.To, brokenRoute.Why))
		}
	}
}

// fateOf says what happens to the messages that take a broken route.
func fateOf(b routes.Break, settings routes.SettingsOf) topology.Finding {
	source := settings(b.From)
	_, hasRoute := routes.RouteOf(source)
	isAtLeastOnce := hasRoute && source[rmqtopology.ArgDeadLetterStrategy] == "at-least-once" &&
		source[rmqtopology.ArgOverflow] == "reject-publish"

	if b.Unpublishable || isAtLeastOnce {
		return topology.Finding{Effect: fmt.Sprintf("Messages that reach no queue are stuck in queue %q.", b.From)}
	}
	return topology.Finding{Loss: topology.LossPossible, Effect: "Messages that reach no queue are lost."}
}

// ExtraBindings returns the bindings that a manifest lacks, to its queues and to the hash exchange of its shards. The
// report is the result of [Manifest], and says which of these the user can read.
func ExtraBindings(
	ctx context.Context, view *rmqadmin.View, m topology.Manifest, report verify.Report,
) ([]rmqtopology.Binding, error) {
	want := rmqtopology.ObjectsOf(m).Bindings
	hashExchange := rmqtopology.Identity{Topic: m.Topic, Convention: m.Convention}.SequenceExchangeName()
	var extra []rmqtopology.Binding
	for _, o := range report.Objects {
		var live []rmqtopology.Binding
		var err error
		switch {
		case o.Status == verify.Missing || o.Status == verify.Unknown:
		case o.Kind == verify.Exchange && o.Name == hashExchange:
			_, live, err = view.ExchangeBindings(ctx, m.VHost, o.Name)
		case o.Kind != verify.Queue:
		// A custom topic's manifest has no bindings for its other queues, which their own resources bind.
		case o.Role == topology.RoleWork || m.Convention != topology.Custom:
			live, err = view.QueueBindings(ctx, m.VHost, o.Name)
		}
		if err != nil {
			return nil, err
		}
		_, unexpected := rmqtopology.DiffBindings(want, live)
		extra = append(extra, slices.DeleteFunc(unexpected, func(b rmqtopology.Binding) bool {
			// Each topic that shares a dead-letter or parked queue binds it with the queue's name as the key.
			isSharedRoute := (o.Role == topology.RoleDeadLetter || o.Role == topology.RoleParked) && b.RoutingKey == o.Name
			return isSharedRoute || b.IsOfMigration()
		})...)
	}
	return extra, nil
}
