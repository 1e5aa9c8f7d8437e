package judge

import (
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// Topic is a topic, or some of its queues, among the routes of its vhost.
type Topic struct {
	VHost string
	// Objects are the queues to judge, and the bindings that are known to be intended.
	Objects  rmqtopology.Objects
	Strategy topology.Strategy
	Routes   *routes.Map
	Settings routes.SettingsOf
	// IsLeaving reports whether an apply is going to remove a binding. It may be nil.
	IsLeaving func(rmqtopology.Binding) bool
}

// Cycles finds the queues whose dead letters can return to them. A work queue's cycle includes its hold queues.
func (t Topic) Cycles() (hazards []topology.Finding) {
	for _, q := range t.Objects.Queues {
		// The strategy dead_letter_loop forms a cycle on purpose, which is safe while only consumers send messages into it.
		isSafeLoop := q.Role == topology.RoleWork && t.Strategy == topology.DeadLetterLoop &&
			!rmqtopology.DeadLettersWithoutReject(q.Type, t.Settings(q.Name))
		if q.Role == topology.RoleHold || isSafeLoop {
			continue
		}

		cycle := t.Routes.Cycle(t.Settings, q.Name)
		if len(cycle) == 0 {
			continue
		}

		title := "Dead-lettering forms a cycle: " + topology.QuotedList(slices.Sorted(slices.Values(cycle)))
		if slices.ContainsFunc(hazards, func(h topology.Finding) bool { return h.Title == title }) {
			continue
		}
		hazards = append(hazards, topology.Finding{
			Rule:  RuleCycle,
			Title: title,
			Loss:  topology.LossPossible, Object: q.Name, Related: cycle,
			Effect: "RabbitMQ silently drops a message that completes a cycle without a rejection, and a rejected message " +
				"can loop forever.",
			Cause: fmt.Sprintf("In vhost %q dead letters of queue %q can return to it, through %s.", t.VHost, q.Name,
				topology.QuotedList(cycle)),
			Fix: "Change or remove the dead-letter route of one of these queues.",
		})
	}
	return hazards
}

// Archives finds the dead-letter and parked queues that pass messages on at a limit, by a route that reaches no queue.
func (t Topic) Archives() (hazards []topology.Finding) {
	for _, q := range t.Objects.Queues {
		if q.Role == topology.RoleWork || q.Role == topology.RoleHold {
			continue
		}

		settings := t.Settings(q.Name)
		route, hasRoute := routes.RouteOf(settings)
		withoutRoute := settings.Clone()
		delete(withoutRoute, rmqtopology.ArgDeadLetterExchange)

		limits := rmqtopology.LossyArguments(topology.Redeliver, withoutRoute)
		if !hasRoute || len(limits) == 0 || !t.Routes.DeadLetters(q.Name, route).IsEmpty() {
			continue
		}
		hazards = append(hazards, topology.Finding{
			Rule:    RuleMessagesDropped,
			Key:     q.Name,
			Setting: rmqtopology.ArgDeadLetterExchange,
			Title:   fmt.Sprintf("Dead-lettered or parked messages can be dropped: exchange %q", route.Exchange),
			Loss:    topology.LossPossible, Object: q.Name,
			Effect: fmt.Sprintf("Because of %s, the %s %q passes messages on to %s, which routes to no queue.",
				strings.Join(limits, " and "), q.Role.Text(), q.Name, route),
			Fix: "Bind an archive queue to that exchange, or remove the limit.",
		})
	}
	return hazards
}
