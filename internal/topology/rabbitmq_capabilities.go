package topology

import (
	"math"
	"time"
)

// rabbitMQ is the broker's entry in the table of brokers.
var rabbitMQ = Broker{
	Name: BrokerRabbitMQ, Title: "RabbitMQ", Validate: validateRabbitMQManifest, Capabilities: rabbitMQCapabilities, Draw: drawRabbitMQ,
	Grant: func(m Manifest, role AccessRole) (Grant, error) {
		permissions, err := Permissions(m, role)
		return Grant{PermissionSet: permissions}, err
	},
}

// rabbitMQCapabilities are those of RabbitMQ. A topic's manifest does not know the arguments of its dead-letter and parked
// queues, and their messages are not requeued to be counted.
func rabbitMQCapabilities(m Manifest, role Role) Capabilities {
	if role != RoleWork {
		return Capabilities{MaxUnacked: InPlaceBound(DefaultConsumerTimeout)}
	}
	c := Capabilities{MaxUnacked: InPlaceBound(time.Duration(m.Retry.ConsumerTimeout))}
	if m.WorkQueue.Type == Quorum {
		c.Counts = CountsRequeues
	}
	_, c.NativeDeadLetter = m.WorkQueue.Arguments[ArgDeadLetterExchange]
	top, _ := m.WorkQueue.Arguments[ArgMaxPriority].(int64)
	c.MaxPriority = uint8(max(0, min(top, math.MaxUint8)))
	return c
}
