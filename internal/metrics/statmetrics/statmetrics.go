// Package statmetrics lists and sums the metrics of consumers and publishers. It links no library for metrics.
package statmetrics

import (
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// These are the units of the metrics, in OpenTelemetry's notation.
const (
	Message = "{message}"
	Session = "{session}"
	Request = "{request}"
)

// Metric is a value of [redeliver.Stats], with its name in OpenTelemetry.
type Metric[V int | uint64] struct {
	Name, Unit, Description string
	Value                   func(*redeliver.Stats) V
}

// Consumed names the counter that also has an operation name in the library.
const Consumed = "messaging.client.consumed.messages"

// Counters only grow.
var Counters = []Metric[uint64]{
	{
		Consumed, Message, "Messages that the broker sent, redeliveries included.",
		func(s *redeliver.Stats) uint64 { return s.Delivered },
	},
	{
		"redeliver.handled", Message, "Handler calls, including retries in this process.",
		func(s *redeliver.Stats) uint64 { return s.Handled },
	},
	{
		"redeliver.acked", Message, "Messages that were acknowledged.",
		func(s *redeliver.Stats) uint64 { return s.Acked },
	},
	{
		"redeliver.skipped", Message, "Messages that were replayed for another group, and not handled (NATS, Redis).",
		func(s *redeliver.Stats) uint64 { return s.Skipped },
	},
	{
		"redeliver.retried", Message, "Retries that were scheduled.",
		func(s *redeliver.Stats) uint64 { return s.Retried },
	},
	{
		"redeliver.deferred", Message, "Deferrals.",
		func(s *redeliver.Stats) uint64 { return s.Deferred },
	},
	{
		"redeliver.dead_lettered", Message, "Messages sent to the dead-letter queue, for any reason.",
		func(s *redeliver.Stats) uint64 { return s.DeadLettered },
	},
	{
		"redeliver.parked", Message, "Messages sent to the parked queue.",
		func(s *redeliver.Stats) uint64 { return s.Parked },
	},
	{
		"redeliver.discarded", Message, "Messages discarded because there is no dead-letter queue.",
		func(s *redeliver.Stats) uint64 { return s.Discarded },
	},
	{
		"redeliver.exhausted", Message, "Messages that ran out of retries.",
		func(s *redeliver.Stats) uint64 { return s.Exhausted },
	},
	{
		"redeliver.too_old", Message, "Messages that became too old to retry.",
		func(s *redeliver.Stats) uint64 { return s.TooOld },
	},
	{
		"redeliver.undecodable", Message, "Bodies that did not decode.",
		func(s *redeliver.Stats) uint64 { return s.Undecodable },
	},
	{
		"redeliver.oversized", Message, "Bodies over MaxMessageSize.",
		func(s *redeliver.Stats) uint64 { return s.Oversized },
	},
	{
		"redeliver.panicked", Message, "Handler calls that panicked.",
		func(s *redeliver.Stats) uint64 { return s.Panicked },
	},
	{
		"redeliver.timed_out", Message, "Handler calls that exceeded HandlerTimeout.",
		func(s *redeliver.Stats) uint64 { return s.TimedOut },
	},
	{
		"redeliver.republished", Message, "Copies published to a hold queue.",
		func(s *redeliver.Stats) uint64 { return s.Republished },
	},
	{
		"redeliver.hopped", Message, "Messages moved from one hold queue to the next.",
		func(s *redeliver.Stats) uint64 { return s.Hopped },
	},
	{
		"redeliver.retry.hold_queue_missing", Message, "Waits in the consumer because the hold queue was missing.",
		func(s *redeliver.Stats) uint64 { return s.HoldQueueMissing },
	},
	{
		"redeliver.held_full", Message,
		"Messages that had to wait while the limit of waiting messages was reached.",
		func(s *redeliver.Stats) uint64 { return s.HeldFull },
	},
	{
		"redeliver.handed_back", Message, "Messages requeued early.",
		func(s *redeliver.Stats) uint64 { return s.HandedBack },
	},
	{
		"redeliver.dropped", Message, "Outcomes that were lost with their connection.",
		func(s *redeliver.Stats) uint64 { return s.Dropped },
	},
	{
		"redeliver.sessions_lost", Session, "Subscriptions that ended unexpectedly.",
		func(s *redeliver.Stats) uint64 { return s.SessionsLost },
	},
	{
		"redeliver.reconnects", Session, "Subscriptions restored after a loss.",
		func(s *redeliver.Stats) uint64 { return s.Reconnects },
	},
	{
		"redeliver.leases_lost", Message,
		"Messages that may have been redelivered while this consumer had them (Amazon SQS, NATS, Redis).",
		func(s *redeliver.Stats) uint64 { return s.LeasesLost },
	},
	{
		"redeliver.throttled", Request, "Requests that were throttled (Amazon SQS).",
		func(s *redeliver.Stats) uint64 { return s.Throttled },
	},
	{
		"redeliver.requests_failed", Request,
		"Requests that failed for another reason and were retried (Amazon SQS, NATS).",
		func(s *redeliver.Stats) uint64 { return s.RequestsFailed },
	},
}

// Gauges describe a running consumer.
var Gauges = []Metric[int]{
	{
		"redeliver.held", Message, "Messages currently waiting in the consumer.",
		func(s *redeliver.Stats) int { return s.Held },
	},
	{
		"redeliver.waiting", Message,
		"Messages currently waiting behind others with the same key: on a sequenced topic, or under a key limit.",
		func(s *redeliver.Stats) int { return s.Waiting },
	},
	{
		"redeliver.prefetched", Message, "Messages currently waiting in the consumer for a free worker.",
		func(s *redeliver.Stats) int { return s.Prefetched },
	},
	{
		"redeliver.running", Message, "Handlers currently running.",
		func(s *redeliver.Stats) int { return s.Running },
	},
	{
		"redeliver.in_flight", Message,
		"Messages currently in flight because of this consumer (Amazon SQS, NATS, Redis).",
		func(s *redeliver.Stats) int { return s.InFlight },
	},
	{
		"redeliver.last_deliveries", Message,
		"Messages currently in the consumer with no receive left (Amazon SQS).",
		func(s *redeliver.Stats) int { return s.LastDeliveries },
	},
}

// These describe a consumer's other metrics.
const (
	ProcessDurationDescription = "How long handlers took."
	SetAsideFailedDescription  = "Copies that the target queue did not accept."
	PolicyDescription          = "Always 1. Its attribute is the digest of the manifest in use."
	PausedDescription          = "1 while the manifest or an operator pauses the topic, and otherwise 0."
)

// DurationBounds are the buckets, in seconds, that OpenTelemetry's semantic conventions recommend.
var DurationBounds = [...]float64{0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10}
