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
	// arrival is its place among all messages.
	arrival uint64
	// due is when it expires, and deliveredAt when a session last got it.
	due, deliveredAt time.Time
	// sent is when it was sent to SQS, and source the ARN of the queue that moved it to where it is.
	sent   time.Time
	source string
	// visible is from when SQS can deliver it.
	visible time.Time
	// delay is the delay that its publisher requested from SQS.
	delay time.Duration

	// delivered says that it was delivered before. count and acquired are its delivery count and acquired count in this
	// quorum queue. lost is how many of those deliveries ended with a lost session.
	delivered             bool
	count, acquired, lost int64
	// carriedCount and carriedAcquired are the counts from the previous queue. They are shown while this queue's counts
	// are zero.
	carriedCount, carriedAcquired int64

	// deaths is the x-death history, newest first. first is the earliest death, if the broker reports it.
	deaths []redeliver.Death
	first  *redeliver.Death
}
