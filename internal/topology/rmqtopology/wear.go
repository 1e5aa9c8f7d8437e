package rmqtopology

import "github.com/redeliver/terraform-provider-redeliver/internal/topology"

// Wear says how close a dead letter may be to a delivery limit that its reader cannot see, such as a policy's.
type Wear int

const (
	// Unworn means that nothing points to a limit. The message is requeued.
	Unworn Wear = iota
	// Worn means that a common limit is near. A reader copies the message to the back of the queue if that is easy.
	Worn
	// WornOut means that the next requeue may well drop the message.
	WornOut
)

// WearOf judges a dead letter by its delivery count, which RabbitMQ 4 carries over from the work queue. It assumes
// RabbitMQ's default limit, which hosts commonly enforce. Tables in headers must be plain maps.
func WearOf(headers map[string]any, maxRetries int) Wear {
	count, _ := topology.HeaderInteger(headers[topology.HeaderDeliveryCount])
	if count <= 0 {
		return Unworn
	}

	// The policy that ended the message's deliveries may apply to this queue too, whatever its limit is.
	if deaths := Deaths(headers); len(deaths) > 0 && deaths[0].Reason == deathDeliveryLimit {
		return WornOut
	}

	isFromRetries := count <= int64(maxRetries)+1
	switch {
	case count >= implicitDeliveryLimit && isFromRetries:
		return Worn
	case count >= implicitDeliveryLimit:
		return WornOut
	case count >= implicitDeliveryLimit/2 && !isFromRetries:
		return Worn
	default:
		return Unworn
	}
}

// CopyLosesRoute reports whether the queue dead-letters by each message's routing key, which a copy to the back of the
// queue does not have.
func (d Deliveries) CopyLosesRoute() bool {
	return d.DeadLetters() && d.Setting(ArgDeadLetterKey) == nil
}
