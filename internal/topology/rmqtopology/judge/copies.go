package judge

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// Copies finds the added bindings that copy a topic's messages into a second one of its queues. A binding that only
// brings other messages is ordinary.
func (t Topic) Copies() (hazards []topology.Finding) {
	inbound := t.inbound()
	_, added := rmqtopology.DiffBindings(t.Objects.Bindings, inbound)
	if len(added) == 0 {
		return nil
	}

	for _, p := range t.probes(inbound, added) {
		reached := t.Routes.Publish(p.Exchange, p.Message)
		receivers := t.receivers(reached)
		isEnding := func(b rmqtopology.Binding) bool { return t.IsLeaving != nil && t.IsLeaving(b) && t.Routes.Takes(p, b) }
		if len(receivers) < 2 || slices.ContainsFunc(added, isEnding) {
			continue
		}

		for _, b := range t.culprits(p, added, receivers) {
			h := t.copyHazard(b, p, receivers)
			if !slices.ContainsFunc(hazards, func(other topology.Finding) bool { return other.Title == h.Title }) {
				hazards = append(hazards, h)
			}
		}
	}
	return hazards
}

// inbound returns the bindings by which messages enter the topic's queues. It leaves out the routes of other topics to
// a shared dead-letter or parked queue, of which there can be thousands.
func (t Topic) inbound() []rmqtopology.Binding {
	bindings := slices.Clone(t.Objects.Bindings)
	for _, q := range t.Objects.Queues {
		for _, b := range t.Routes.Inbound(q.Name) {
			isSharedRoute := !delivers(q) && b.RoutingKey == q.Name && t.Routes.TypeOf(b.Source) == "direct"
			if !isSharedRoute && !b.IsOfMigration() {
				bindings = append(bindings, b)
			}
		}
	}
	return bindings
}

// delivers reports whether the queue's messages reach a handler without a replay.
func delivers(q rmqtopology.Queue) bool {
	return q.Role == topology.RoleWork || q.Role == topology.RoleHold
}

// probes returns example messages for the bindings.
func (t Topic) probes(inbound, added []rmqtopology.Binding) (probes []routes.Probe) {
	for _, b := range inbound {
		probes = append(probes, t.Routes.ProbeOf(b))
	}

	// The patterns of a custom topic are its owner's, and may overlap in keys that no publisher uses.
	if t.Objects.Queues[0].Custom {
		return probes
	}
	for _, b := range added {
		for _, intended := range t.Objects.Bindings {
			if p, overlaps := t.Routes.CommonProbe(b, intended); overlaps {
				probes = append(probes, p)
			}
		}
	}
	return probes
}

// receivers returns the topic's queues that get a message. Of the shards behind a hash exchange, one gets it.
func (t Topic) receivers(reached routes.Reached) (queues []rmqtopology.Queue) {
	isSharded := slices.ContainsFunc(t.Objects.Exchanges, func(e rmqtopology.Exchange) bool {
		return e.Type == rmqtopology.ExchangeConsistentHash
	})

	hasShard := false
	for _, q := range t.Objects.Queues {
		switch {
		case slices.Contains(reached.Certain, q.Name):
			queues = append(queues, q)
		case isSharded && !hasShard && q.Role == topology.RoleWork && slices.Contains(reached.Possible, q.Name):
			queues = append(queues, q)
			hasShard = true
		}
	}
	return queues
}

// culprits returns the added bindings that a copied message takes. An added binding to the work queue is ordinary, so
// it is blamed only if no other is.
func (t Topic) culprits(
	p routes.Probe, added []rmqtopology.Binding, receivers []rmqtopology.Queue,
) []rmqtopology.Binding {
	var toWork, toOthers []rmqtopology.Binding
	for _, b := range added {
		at := slices.IndexFunc(receivers, func(q rmqtopology.Queue) bool { return q.Name == b.Destination })
		switch {
		case at < 0 || !t.Routes.Takes(p, b):
		case receivers[at].Role == topology.RoleWork:
			toWork = append(toWork, b)
		default:
			toOthers = append(toOthers, b)
		}
	}

	if len(toOthers) > 0 {
		return toOthers
	}
	return toWork
}

// CopyEffect says what happens to a message that reaches several queues of one topic.
func CopyEffect(receivers ...rmqtopology.Queue) string {
	deliveries := 0
	for _, q := range receivers {
		if delivers(q) {
			deliveries++
		}
	}

	switch deliveries {
	case 0:
		return "It is stored twice as a failed message."
	case 1:
		return "Consumers get one copy, and another is stored as a failed message."
	default:
		return "Consumers get each copy, so they handle the message at least twice."
	}
}

func (t Topic) copyHazard(b rmqtopology.Binding, p routes.Probe, receivers []rmqtopology.Queue) topology.Finding {
	var names []string
	for _, q := range receivers {
		names = append(names, q.Name)
	}

	return topology.Finding{
		Rule:    RuleDuplicates,
		Key:     b.Destination,
		Setting: b.Source + "=" + b.RoutingKey,
		Title:   "A binding duplicates messages: " + b.Describe(),
		Object:  b.Destination,
		Effect:  fmt.Sprintf("The binding %s duplicates messages. %s", b.Describe(), CopyEffect(receivers...)),
		Cause: fmt.Sprintf("In vhost %q exchange %q routes the key %q to the queues %s.",
			t.VHost, p.Exchange, p.Message.Key, topology.QuotedList(names)),
		Fix: "Remove the binding, or narrow its key.",
	}
}
