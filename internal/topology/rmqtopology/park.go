package rmqtopology

import (
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// parkMode returns how a message is parked. By default, consumers publish it if they publish retries or dead letters,
// because that needs the same permission.
func (s Spec) parkMode() topology.ParkMode {
	hasQueue := s.ParkedQueue != ""
	switch {
	case hasQueue && s.Retry.StrategyOrDefault() == topology.Republish:
		return topology.ParkPublish
	case s.Park != "":
		return s.Park
	case hasQueue && s.DeadLetterVia == ViaPublish && !s.IsParkedQueueUnused:
		return topology.ParkPublish
	default:
		return topology.ParkReject
	}
}

// OptionalParkedQueue returns the parked queue's name if a consumer that may not write to it can dead-letter a message
// instead. It is "" if consumers do not park, or if the topic would discard that message.
func OptionalParkedQueue(m topology.Manifest) string {
	if m.Park != topology.ParkPublish || m.Parked == nil || m.DeadLetter == nil {
		return ""
	}
	return m.Parked.Name
}

// upgradeSteps implements [topology.Broker.UpgradeSteps]. It has steps if consumers begin to use a parked queue that
// the topic has already, and need no write permission otherwise.
func upgradeSteps(before, after topology.Manifest) []string {
	beginsParking := before.Parked != nil && before.Park == topology.ParkReject && OptionalParkedQueue(after) != ""
	publishesRetries := after.Retry.Strategy != topology.InPlace && after.Retry.Strategy != topology.BrokerDelayed
	canReject := after.Final == topology.FinalBroker || rejectsUnpublished(after)
	if !beginsParking || publishesRetries || !canReject {
		return nil
	}

	return []string{
		"With the new manifest, consumers publish unreadable messages to the parked queue, if they have write permission.",
		`A read-only consumer of release 959184a0 or older would not start. Upgrade it first, or set park = "reject".`,
	}
}
