package rmqtopology

import (
	"math"
	"strconv"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Broker is the broker's entry in the table of brokers.
var Broker = topology.Broker{
	Name: Name, Title: "RabbitMQ", Validate: validateManifest, Capabilities: capabilities, Route: route, Draw: draw,
	HasProperties: true, TakesAnyKey: true, HasLateCounts: true,
	QueuesAtOnce: 8, // each visit mostly waits for round trips
	Sandbox:      sandbox,
	Limits: func(m topology.Manifest) topology.Limits {
		limit, limited := DeliveriesOf(m.WorkQueue).Limit("4")
		limits := topology.Limits{Redeliveries: limit, Limited: limited}
		limits.Bounds = topology.BoundsAmong(m.WorkQueue.Arguments.Canonical(),
			ArgMessageTTL, ArgExpires, ArgMaxLength, ArgMaxLengthBytes)
		limits.RejectsUnpublished = rejectsUnpublished(m)
		if target := RejectTarget(m); target != nil && !limits.RejectsUnpublished {
			limits.Other = strconv.Quote(target.Exchange) + target.RoutingKey
		}
		return limits
	},
	Schedule:     func(delays []time.Duration) ([]time.Duration, error) { return delays, nil },
	AddGrants:    addGrants,
	UpgradeSteps: upgradeSteps,
	Grant: func(m topology.Manifest, role topology.AccessRole) (topology.Grant, error) {
		permissions, err := Permissions(m, role)
		return topology.Grant{PermissionSet: FitPermissions(permissions)}, err
	},
}

// capabilities returns what RabbitMQ supports for a queue with this role. Dead-letter and parked queues get defaults:
// the manifest does not know their arguments, and their retries are not counted by requeuing.
func capabilities(m topology.Manifest, role topology.Role) topology.Capabilities {
	if role != topology.RoleWork {
		return topology.Capabilities{HasRoutingKeys: true, MaxUnacked: topology.InPlaceBound(topology.DefaultConsumerTimeout)}
	}
	c := topology.Capabilities{
		HasRoutingKeys: true, MaxUnacked: topology.InPlaceBound(time.Duration(m.Retry.ConsumerTimeout)),
	}
	if m.WorkQueue.Type == Quorum {
		c.Counts = topology.CountsRequeues
		c.NativeLimit, _ = m.WorkQueue.Arguments[ArgDeliveryLimit].(int64)
		if c.NativeLimit <= 0 {
			c.NativeLimit = implicitDeliveryLimit
		}
	}
	_, c.NativeDeadLetter = m.WorkQueue.Arguments[ArgDeadLetterExchange]
	c.DropsDeadLetters = m.WorkQueue.Arguments[ArgDeadLetterStrategy] != "at-least-once"
	// If the topic follows no convention, the argument does not show whether a reject reaches the dead-letter queue: a
	// policy may set the dead-letter exchange, and the exchange may route elsewhere. So use m.Final, which says whether
	// the broker or the consumer moves a failed message there.
	if m.Convention == topology.Custom {
		c.NativeDeadLetter = m.DeadLetter != nil && m.Final == topology.FinalBroker
	}
	// In a dead-letter loop, the retry count comes from x-death and not from the delivery count. A rejected message
	// comes back, so only an ack discards it.
	if m.Retry.Strategy == topology.DeadLetterLoop {
		c.Counts, c.DiscardByAck = topology.CountsNothing, true
		// The consumer enforces the delivery limit, because the broker would dead-letter the message into the loop
		// again.
		c.DeliveryLimit = c.NativeLimit
	}
	c.FixedWindow = m.WorkQueue.Arguments[ArgSingleActiveConsumer] == true
	maxPriority, _ := m.WorkQueue.Arguments[ArgMaxPriority].(int64)
	c.MaxPriority = uint8(max(0, min(maxPriority, math.MaxUint8)))
	return c
}

// sandbox moves a topic to a vhost of its own, and copies its delays into the queues' arguments.
func sandbox(m *topology.Manifest, s topology.Sandbox) {
	if m.VHost == "/" && s.Prefix != "" {
		m.VHost = s.Prefix
	} else {
		m.VHost = s.Rename(m.VHost)
	}
	update := func(arguments topology.Arguments, key string, delay topology.Duration) {
		if arguments[key] != nil && delay > 0 {
			arguments[key] = time.Duration(delay).Milliseconds()
		}
	}
	update(m.WorkQueue.Arguments, ArgDelayedRetryMin, m.Retry.DelayMin)
	update(m.WorkQueue.Arguments, ArgDelayedRetryMax, m.Retry.DelayMax)
	for _, q := range m.HoldQueues {
		update(q.Arguments, ArgMessageTTL, q.Delay)
	}
}
