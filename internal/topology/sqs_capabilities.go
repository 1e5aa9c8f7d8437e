package topology

import "time"

// amazonSQS is the broker's entry in the table of brokers.
var amazonSQS = Broker{
	Name: BrokerSQS, Title: "Amazon SQS", Validate: validateSQSManifest, Capabilities: sqsCapabilities, Draw: drawSQS,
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
