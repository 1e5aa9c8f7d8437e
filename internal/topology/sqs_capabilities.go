package topology

import "time"

// amazonSQS is the broker's entry in the table of brokers.
var amazonSQS = Broker{
	Name: BrokerSQS, Title: "Amazon SQS", Validate: validateSQSManifest, Capabilities: sqsCapabilities, Draw: drawSQS,
	Grant: func(m Manifest, role AccessRole) (Grant, error) {
		policy, notes, err := IAMPolicy(m, role)
		return Grant{PermissionSet: PermissionSet{Notes: notes}, Policy: policy}, err
	},
}

// sqsCapabilities are those of Amazon SQS. A message that waits for its retry is invisible, and a message group waits for
// each of its messages that is in flight.
func sqsCapabilities(m Manifest, role Role) Capabilities {
	c := Capabilities{
		Counts: CountsDeliveries, DelayStep: time.Second, DiscardByAck: true, NativeOrderKey: true, StopKeepsOrder: true,
		ReceiveBatch: MaxReceiveBatch, MaxUnacked: SQSHoldBound,
	}
	if role == RoleWork {
		c.NativeDeadLetter, c.Retention = m.DeadLetter != nil, SQSAttributes(m.WorkQueue.Attributes).Retention()
	}
	return c
}
