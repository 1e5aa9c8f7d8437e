package redeliver

import "fmt"

// ReplayFrom names a queue that messages are replayed from.
type ReplayFrom string

// The queues that can be replayed.
const (
	// ReplayDead is the dead-letter queue.
	ReplayDead ReplayFrom = "dead_letter_queue"
	// ReplayParked is the parked queue.
	ReplayParked ReplayFrom = "parked_queue"
)

// ReplayOptions select the messages to replay from a dead-letter or parked queue, and their target. The zero value
// replays all dead letters to the work queue and resets their retry counts.
type ReplayOptions struct {
	// From is the queue that is replayed.
	//
	// Defaults to ReplayDead.
	From ReplayFrom

	// Exchange and RoutingKey are the target. An empty Exchange is the default exchange, whose routing key is a queue
	// name. If both are empty, messages return to the work queue; messages of a sharded topic return to its sharding
	// exchange with their routing key. Amazon SQS has no exchanges, and RoutingKey names a queue in the same account
	// and region. NATS has none either, and RoutingKey is a subject of the topic's stream; it defaults to the original one.
	// Redis refuses both.
	//
	// The user needs write permission on the exchange ("amq.default" for the default exchange).
	Exchange, RoutingKey string

	// Limit is the maximum number of messages to replay.
	//
	// Defaults to 0: all that are in the queue when the replay begins.
	Limit int

	// Filter, if set, selects the messages to replay. The others stay.
	Filter func(*DeadMessage) bool

	// OtherTopics also replays messages of other topics that share the queue, to the same target.
	//
	// Defaults to false: a message that failed in another topic's queue stays, and counts as Skipped.
	OtherTopics bool

	// DryRun reports what would be replayed, without replaying. If the target exchange or queue does not exist, or the
	// user may not write to it, the messages count as Failed and the error says why. A dry run cannot tell whether an
	// exchange other than the default routes to a queue.
	//
	// Every message is read and requeued. On a quorum queue before RabbitMQ 4.3 that counts toward the delivery limit.
	// If that limit is low and a message's delivery count has reached half of it, the message is copied to the back of
	// the queue instead.
	DryRun bool

	// AcceptLoss allows a replay that may lose messages. The report's Lost counts the losses that can be detected.
	//
	// On RabbitMQ, the risks are a source with a low delivery limit to which messages cannot be copied back, and a target
	// that is being migrated or whose length limit is too low. A replay still stops when the target has its maximum
	// number of messages. Limits are read from the manifest, because AMQP does not show policies.
	AcceptLoss bool

	// NoTestRead leaves a RabbitMQ queue that seems empty unread. Set it if a policy may give the queue a low delivery
	// limit, at which a read can drop a message. The replay then logs a warning, because a queue without a leader also
	// seems empty. A queue that has messages is still scanned. Other brokers need no such read.
	NoTestRead bool

	// KeepCount preserves each message's retry count and age on RabbitMQ. The other brokers reset both on every move, so
	// it is an error there.
	//
	// By default both are reset. The headers with the retry count and the earliest delivery time are removed, and the
	// first-seen header is set to now. If the topic has a give_up_after, the timestamp property is also set to now, so
	// that the message is not too old again. Headers that record the failure are kept.
	KeepCount bool

	// AllGroups lets every group of a NATS or Redis stream handle the replayed messages. By default, consumers of the
	// stream's other groups skip a message that failed in this topic. It is an error on other brokers.
	AllGroups bool

	// Rate is the maximum number of messages replayed per second, to protect a service that has just recovered. On
	// Amazon SQS, a rate below ten also limits each receive to one second's messages, so that their visibility timeout
	// does not expire.
	//
	// Defaults to 0: no limit.
	Rate float64

	// Progress, if set, is called a few times per second with the report so far. It blocks the replay.
	Progress func(ReplayReport)
}

// ReplayReport is the result of a replay. Every scanned message is counted once, in Replayed, Skipped, Failed or
// Doubtful.
type ReplayReport struct {
	// From is the name of the queue that was replayed.
	From string
	// Exchange and RoutingKey are the target. An empty Exchange is the default exchange. With another exchange, an
	// empty RoutingKey usually means each message's own key; see ReplayOptions.
	Exchange, RoutingKey string
	// DryRun says that nothing was replayed: Replayed counts what would have been.
	DryRun bool
	// Found is the queue's depth at the start, and the most messages that are scanned. Amazon SQS counts are
	// approximate, so there it is raised to the number scanned.
	Found int
	// Replayed counts messages that were copied, confirmed, routed to a queue and removed from the source. In a dry run
	// it counts those that would have been.
	Replayed int
	// Skipped counts messages that the filter excluded or that belong to another topic. They stay in the queue.
	Skipped int
	// Failed counts messages that could not be copied; see Failures. They stay in the queue.
	Failed int
	// Doubtful counts messages that may be duplicated: their copies were not confirmed, or the connection was lost
	// before the originals were removed.
	Doubtful int
	// Lost counts messages that the broker dropped, from either queue, because of the replay; see AcceptLoss.
	Lost int
	// Left is the queue's depth afterwards, or -1 if it could not be read.
	Left int
	// Failures are the reasons why messages failed or are unconfirmed.
	Failures []ReplayFailure
}

// ReplayFailure is one reason why messages were not replayed.
type ReplayFailure struct {
	// Err is the error of the first such message.
	Err error
	// MessageID is the first message's id, and Count is how many failed for this reason.
	MessageID string
	Count     int
	// Unknown reports that the broker may have the copies, because a connection was lost or timed out. These messages
	// count as Doubtful, and the others as Failed.
	Unknown bool
}

// String summarises the report for a log.
func (r ReplayReport) String() string {
	verb := "replayed"
	if r.DryRun {
		verb = "would be replayed"
	}
	s := fmt.Sprintf("%d found in %q, %d %s", r.Found, r.From, r.Replayed, verb)
	switch {
	case r.Exchange != "":
		s += fmt.Sprintf(" to exchange %q", r.Exchange)
	case r.RoutingKey != "":
		s += fmt.Sprintf(" to queue %q", r.RoutingKey)
	}
	for _, part := range []struct {
		n     int
		label string
	}{{r.Skipped, "skipped"}, {r.Failed, "failed"}, {r.Doubtful, "unconfirmed (possibly duplicated)"}, {r.Lost, "lost"}} {
		if part.n > 0 {
			s += fmt.Sprintf(", %d %s", part.n, part.label)
		}
	}
	if r.Left >= 0 {
		s += fmt.Sprintf(", %d left", r.Left)
	}
	return s
}
