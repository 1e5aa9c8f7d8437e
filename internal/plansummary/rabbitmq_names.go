package plansummary

import (
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// A rename keeps the old queue if clients may publish to its name. A plan's JSON does not say whether it has done so.

var releasedName = topology.Finding{
	Effect: "If a rename has kept the old queue, the apply moves its messages and deletes it, unless another queue " +
		"dead-letters to it. RabbitMQ then drops the messages that are published to that name.",
}

// mayKeepName reports whether a rename may keep an old queue.
func (r *resource) mayKeepName(queue string) bool {
	if rmqplan.IsUnusedName(queue, acknowledgedIn(r.planned)) {
		return false
	}
	return r.role == topology.RoleWork || r.isSentByName(queue)
}

// isSentByName reports whether a topic with another library's convention reaches a queue through the default exchange.
func (r *resource) isSentByName(queue string) bool {
	return slices.ContainsFunc(r.neighbours("topic"), func(topic *resource) bool {
		return slices.Contains(topic.targetsByName(), queue)
	})
}

// decodeTargetsByName returns the queues that this topic's convention reaches through the default exchange, if that is
// another library's.
func (r *resource) decodeTargetsByName() (queues []string) {
	m, _, _ := r.manifests() // a new topic has no earlier manifest, and so no targets
	if m.Convention == topology.Redeliver {
		return nil
	}

	targets := m.FailureTargets()
	for _, q := range m.HoldQueues {
		targets = append(targets, m.HoldTarget(q))
	}
	for _, target := range targets {
		if target.Exchange == "" {
			queues = append(queues, target.Name)
		}
	}
	return queues
}

func acknowledgedIn(v value) []string {
	return each.Map(v.get("acknowledge_warnings").items, value.name)
}

// acknowledgedName is the effect of an edit of acknowledge_warnings.
func acknowledgedName(r *resource, _ string) topology.Finding {
	for _, warning := range acknowledgedIn(r.planned) {
		isNew := !slices.Contains(acknowledgedIn(r.live), warning)
		if isNew && strings.HasPrefix(warning, rmqplan.WarningUnusedQueueName) {
			return releasedName
		}
	}
	return topology.Finding{}
}

// acceptedLossByName is the effect of an edit of allow_default_exchange_loss.
func acceptedLossByName(r *resource, attribute string) topology.Finding {
	if r.planned.get(attribute).isTrue() {
		return releasedName
	}
	return topology.Finding{}
}
