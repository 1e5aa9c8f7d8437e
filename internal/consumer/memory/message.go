package memory

import (
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// message is a message in a queue.
type message struct {
	// Message is the message as it was published, or dead-lettered, with its publisher's headers. Only its exchange and
	// routing key ever change.
	redeliver.Message
	kafkaRecord
	// arrival is its sequence number among all messages of the broker.
	arrival uint64
	// expiresAt is when it expires, and deliveredAt when a session last got it.
	expiresAt, deliveredAt time.Time
	// sentAt is when it was sent to SQS, and sourceARN the ARN of the queue that moved it to where it is.
	sentAt    time.Time
	sourceARN string
	// visibleAt is the earliest time at which SQS can deliver it.
	visibleAt time.Time
	// delay is the delay that its publisher requested from SQS.
	delay time.Duration

	// wasDelivered says that it was delivered before. count and acquiredCount are its x-delivery-count and
	// x-acquired-count in this quorum queue. lostCount is how many of those deliveries ended with a lost session.
	wasDelivered                    bool
	count, acquiredCount, lostCount int64
	// carriedCount and carriedAcquired are the counts from the previous queue. The headers report them while this
	// queue's counts are zero.
	carriedCount, carriedAcquired int64

	// deaths is the x-death history, newest first. firstDeath is the earliest death, if the broker reports it.
	deaths     []redeliver.Death
	firstDeath *redeliver.Death
}
