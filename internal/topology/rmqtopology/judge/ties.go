package judge

import (
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// tie is a choice between policies that the broker cannot report, and that matters to a queue's messages.
type tie struct {
	contenders []rmqtopology.Policy
	// stakes are the effects that depend on the winner.
	stakes []rmqtopology.Effect
}

// Ties judges the policies of equal priority whose winner is unknown.
func (q Queue) Ties() (hazards []topology.Finding) {
	for _, t := range q.ties() {
		var names []string
		for _, p := range t.contenders {
			names = append(names, p.String())
		}
		slices.Sort(names)
		list := strings.Join(names, " and ")

		// Each hazard keeps the id of its effect, so that an acknowledgement holds once the winner is known.
		for _, e := range t.stakes {
			h := e.Hazard(q.Name)
			h.Title = "Policies have the same priority: " + list
			h.Effect = fmt.Sprintf("This holds if %s applies. %s", e.Policy, h.Effect)
			h.Cause += fmt.Sprintf(" RabbitMQ applies one of the policies with its priority to queue %q, and does not say "+
				"which.", q.Name)
			h.Fix = "Give the intended policy a higher priority."
			hazards = append(hazards, h)
		}
	}
	return hazards
}

// IsUndecided reports whether an effect holds only if its policy wins one of [Queue.Ties].
func (q Queue) IsUndecided(e rmqtopology.Effect) bool {
	return slices.ContainsFunc(q.ties(), func(t tie) bool { return slices.ContainsFunc(t.stakes, sameEffect(e)) })
}

func (q Queue) ties() (ties []tie) {
	for _, isOperator := range []bool{false, true} {
		// A queue that gets its own policy outranks the others, or is refused.
		if q.Policy != nil && !isOperator {
			continue
		}

		contenders := q.Contenders(q.Around.Policies, q.LivePolicy, isOperator)
		if len(contenders) < 2 {
			continue
		}
		if stakes := q.stakes(contenders); len(stakes) > 0 {
			ties = append(ties, tie{contenders, stakes})
		}
	}
	return ties
}

// stakes returns the effects on messages that some contenders have, and others lack.
func (q Queue) stakes(contenders []rmqtopology.Policy) (stakes []rmqtopology.Effect) {
	var outcomes [][]rmqtopology.Effect
	for _, winner := range contenders {
		decided := q
		decided.Around.Policies = rmqtopology.Winning(q.Around.Policies, contenders, winner)
		outcomes = append(outcomes, decided.effectsOnMessages())
	}

	for i, outcome := range outcomes {
		for _, e := range outcome {
			lacksIt := func(other []rmqtopology.Effect) bool { return !slices.ContainsFunc(other, sameEffect(e)) }
			if e.Policy.Is(contenders[i]) && slices.ContainsFunc(outcomes, lacksIt) {
				stakes = append(stakes, e)
			}
		}
	}
	return stakes
}

// effectsOnMessages returns the harmful effects, and the ordinary ones on which a queue's messages depend.
func (q Queue) effectsOnMessages() []rmqtopology.Effect {
	harmful, ordinary := q.sortEffects()
	passesMessagesOn := q.Role == topology.RoleWork || q.Role == topology.RoleHold

	for _, e := range ordinary {
		isRoute := e.Key == rmqtopology.ArgDeadLetterExchange || e.Key == rmqtopology.ArgDeadLetterKey
		if isRoute && passesMessagesOn && q.Custom {
			harmful = append(harmful, e)
		}
	}

	deliveries := rmqtopology.Deliveries{Queue: q.Queue, Policies: q.Around.Policies, Policy: q.LivePolicy}
	if q.Custom && !passesMessagesOn && len(deliveries.Hazards(q.Around.Version)) > 0 {
		harmful = append(harmful, slices.DeleteFunc(ordinary, func(e rmqtopology.Effect) bool {
			return e.Key != rmqtopology.ArgDeliveryLimit
		})...)
	}
	return harmful
}

func sameEffect(a rmqtopology.Effect) func(rmqtopology.Effect) bool {
	return func(b rmqtopology.Effect) bool { return a.Key == b.Key && a.Effective == b.Effective }
}
