package memory

import (
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// message is a message in a queue.
type message struct {
	// Message is the message as it was published, or dead-lettered, with its publisher's headers. It is not changed but for
	// its exchange and routing key.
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

	// delivered says that it was delivered before. count and acquired are how often this quorum queue counts it, and lost
	// how many of those were lost with a session.
	delivered             bool
	count, acquired, lost int64
	// carriedCount and carriedAcquired are what it was counted in the queue before; they are shown until this one counts.
	carriedCount, carriedAcquired int64

	// deaths are its history, newest first. first is the first of them, where the broker shows it.
	deaths []redeliver.Death
	first  *redeliver.Death
}
