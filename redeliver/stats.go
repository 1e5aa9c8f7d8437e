package redeliver

// Stats are a consumer's counters since it was opened, and its gauges. The values are not read atomically.
type Stats struct {
	// Delivered counts the messages that the broker sent, redeliveries included.
	Delivered uint64
	// Handled counts the calls of the handler.
	Handled uint64

	// Acked counts the messages that a handler acknowledged. An acknowledgement that was lost with the connection while
	// it was being batched also counts in Dropped.
	Acked uint64
	// Skipped counts the messages that were acknowledged without a handler call, because they were replayed for another
	// group of the stream. It is 0 except on NATS and Redis.
	Skipped uint64
	// Retried counts the Retry outcomes that led to a retry.
	Retried uint64
	// Deferred counts the Defer outcomes.
	Deferred uint64
	// DeadLettered counts the messages sent to the dead-letter queue for any reason. It includes parked ones if the
	// manifest says park = "reject", or if a consumer on RabbitMQ may not write to the parked queue.
	DeadLettered uint64
	// Parked counts the messages sent to the parked queue.
	Parked uint64
	// Discarded counts the messages that would have been dead-lettered and were dropped, because the topic has no
	// dead-letter queue. Each is logged as a warning.
	Discarded uint64

	// Exhausted counts the dead-lettered or discarded messages that ran out of retries.
	Exhausted uint64
	// TooOld counts those that were as old as give_up_after, or whose wait did not fit into the queue's retention.
	TooOld uint64

	// Undecodable counts the bodies that did not decode, and Oversized those over MaxMessageSize.
	Undecodable, Oversized uint64
	// Panicked counts the handler calls that panicked, and TimedOut those that exceeded HandlerTimeout.
	Panicked, TimedOut uint64

	// Republished counts the messages published to a hold queue, for a retry, a deferral or the rest of a long delay
	// (see Hopped).
	Republished uint64
	// Hopped counts the messages that left a hold queue before their requested delay had passed, and kept waiting
	// without being handled.
	Hopped uint64
	// HoldQueueMissing counts the waits that happened in this process because the hold queue was missing.
	HoldQueueMissing uint64
	// SetAsideFailed counts the failures to publish a message to a parked, dead-letter or hold queue, except for
	// missing hold queues. The message is published again later. With the strategies republish and hybrid, a message
	// for the dead-letter or parked queue is instead rejected once, which leaves the dead-lettering to the broker.
	// SetAsideFailures has the same counts by queue, or is nil if there are none.
	SetAsideFailed   uint64
	SetAsideFailures map[string]uint64
	// HeldFull counts the messages that had to wait while the limit of waiting messages was reached (see
	// Config.MaxHeld). New messages are then handled only as waiting ones finish.
	HeldFull uint64
	// HandedBack counts the messages that were requeued before they were started, or before their delay ended because
	// of the consumer timeout or a shutdown. It includes those that busy workers left to other consumers.
	HandedBack uint64
	// Dropped counts the outcomes that could not be applied, because the subscription that delivered the message had
	// ended, or the broker had taken the message back (see [ErrLeaseLost]). The broker redelivers those messages.
	Dropped uint64
	// SessionsLost counts the subscriptions that ended unexpectedly, and Reconnects those that were restored.
	SessionsLost, Reconnects uint64

	// LeasesLost counts the messages that may have gone to another consumer while this one had them. Their outcomes are
	// in Dropped. It is 0 on RabbitMQ.
	LeasesLost uint64
	// Throttled counts the requests that were throttled, and RequestsFailed those that failed for another reason. Both
	// are retried. On NATS and Redis, a lost connection that the consumer outlasts counts as one failed request.
	Throttled, RequestsFailed uint64

	// InFlight is how many messages are in flight because of this consumer: those that it has, and those that it
	// released to wait for a retry. An Amazon SQS standard queue stops delivering at 120,000, summed over all
	// processes. It is 0 on RabbitMQ.
	InFlight int
	// Held is how many messages are currently waiting to be retried, deferred or published again, or for an outage to end.
	Held int
	// Waiting is how many messages are currently waiting behind others with the same key: on a sequenced topic, or under
	// Config.KeyLimit.
	Waiting int
	// Prefetched is how many messages are currently waiting for a free worker.
	Prefetched int
	// Running is how many workers are currently busy with a handler or, beyond MaxHeld, with a waiting message.
	Running int
	// LastDeliveries is how many messages are being handled or wait for a worker, and have reached the queue's
	// maxReceiveCount (Amazon SQS). If the consumer closes without handling them, SQS dead-letters them.
	LastDeliveries int
}

// Add returns the sum of two consumers' counters.
func (s Stats) Add(o Stats) Stats {
	s.Delivered += o.Delivered
	s.Handled += o.Handled
	s.Acked += o.Acked
	s.Skipped += o.Skipped
	s.Retried += o.Retried
	s.Deferred += o.Deferred
	s.DeadLettered += o.DeadLettered
	s.Parked += o.Parked
	s.Discarded += o.Discarded
	s.Exhausted += o.Exhausted
	s.TooOld += o.TooOld
	s.Undecodable += o.Undecodable
	s.Oversized += o.Oversized
	s.Panicked += o.Panicked
	s.TimedOut += o.TimedOut
	s.Republished += o.Republished
	s.Hopped += o.Hopped
	s.HoldQueueMissing += o.HoldQueueMissing
	s.SetAsideFailed += o.SetAsideFailed
	if len(o.SetAsideFailures) > 0 {
		sum := make(map[string]uint64, len(s.SetAsideFailures)+len(o.SetAsideFailures))
		for _, failures := range []map[string]uint64{s.SetAsideFailures, o.SetAsideFailures} {
			for queue, n := range failures {
				sum[queue] += n
			}
		}
		s.SetAsideFailures = sum
	}
	s.HeldFull += o.HeldFull
	s.HandedBack += o.HandedBack
	s.Dropped += o.Dropped
	s.SessionsLost += o.SessionsLost
	s.Reconnects += o.Reconnects
	s.LeasesLost += o.LeasesLost
	s.Throttled += o.Throttled
	s.RequestsFailed += o.RequestsFailed
	s.InFlight += o.InFlight
	s.Held += o.Held
	s.Waiting += o.Waiting
	s.Running += o.Running
	s.Prefetched += o.Prefetched
	s.LastDeliveries += o.LastDeliveries
	return s
}
