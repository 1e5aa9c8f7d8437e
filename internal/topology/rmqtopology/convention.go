package rmqtopology

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The queue types of RabbitMQ.
const (
	Classic topology.QueueType = "classic"
	Quorum  topology.QueueType = "quorum"
)

// scheme describes how a convention differs from the others on RabbitMQ, apart from names. A nil function means that
// the convention lacks that object.
type scheme struct {
	// hasHoldPerAttempt is true if hold queue n belongs to attempt n.
	hasHoldPerAttempt bool
	// noLadderReason says why a ladder (a set of hold queues, in which retries wait) is refused. It is empty if ladders
	// are allowed.
	noLadderReason string
	// allowsJitterShards is true if the hold queue of a delay may be split into several queues with staggered delays.
	allowsJitterShards bool
	// shardExchange names the exchange that spreads a sequenced topic over its shards, and shard names each shard. Both
	// are nil if a sequenced topic has one work queue.
	shardExchange func(base string) string
	shard         func(base string, i int) string
	// noSequenceReason says why a sequenced topic is refused. It is empty if sequenced topics are allowed.
	noSequenceReason string

	workTypes []topology.QueueType // allowed, the default first
	// deadLetterExchange names the work queue's dead-letter exchange. It is nil if there is none.
	deadLetterExchange func(base string) string
	// returnExchange routes expired messages from hold queues back to the work queue. "" is the default exchange.
	returnExchange string
	// sharedExchanges belong to every topic of the vhost and are never deleted.
	sharedExchanges []string
	// holdExchange names the exchange that hold queues are bound to, with their names as keys. failureExchange does the
	// same for dead-letter and parked queues. Each is nil if only the default exchange routes to those queues.
	holdExchange, failureExchange func(base string) string
	// preventsLoss adds the arguments that prevent message loss, if the broker allows them: at-least-once,
	// reject-publish and delivery limits.
	preventsLoss bool
	// holdType and failureQueueType are the types of hold queues and of dead-letter and parked queues. An empty
	// failureQueueType means the work queue's type.
	holdType, failureQueueType topology.QueueType
	// hasUnlimitedDLQ is true if, on RabbitMQ 4, the convention's library gives a new quorum dead-letter queue the
	// delivery limit -1.
	hasUnlimitedDLQ bool
	// maxPriority is the default of x-max-priority on the work queue.
	maxPriority int
}

func constant(s string) func(string) string { return func(string) string { return s } }

// Names of the exchanges that all topics of the acemq convention share.
const (
	acemqRetryExchange      = "acemq.retry"
	acemqDeadLetterExchange = "acemq.dlx"
)

var schemes = map[topology.Convention]scheme{
	topology.Redeliver: {
		allowsJitterShards: true,
		workTypes:          []topology.QueueType{Quorum},
		deadLetterExchange: topology.Suffix("-retry"),
		holdExchange:       topology.Suffix("-retry"),
		failureExchange:    topology.Suffix("-retry"),
		preventsLoss:       true,
		holdType:           Quorum,
		failureQueueType:   Quorum,
	},
	topology.Custom: {workTypes: []topology.QueueType{Classic, Quorum}},
	topology.Shove: {
		shardExchange:      topology.Suffix("-seq-hash"),
		shard:              func(base string, i int) string { return fmt.Sprintf("%s-seq-%d", base, i) },
		workTypes:          []topology.QueueType{Classic},
		deadLetterExchange: constant(""),
		holdType:           Classic,
		failureQueueType:   Classic,
	},
	topology.AceMQ: {
		workTypes:          []topology.QueueType{Quorum, Classic},
		deadLetterExchange: constant(acemqDeadLetterExchange),
		returnExchange:     acemqRetryExchange,
		sharedExchanges:    []string{acemqRetryExchange, acemqDeadLetterExchange},
		failureExchange:    constant(acemqDeadLetterExchange),
		holdType:           Classic,
		failureQueueType:   Classic,
	},
	topology.RabbitKit: {
		hasHoldPerAttempt:  true,
		allowsJitterShards: true,
		hasUnlimitedDLQ:    true,
		workTypes:          []topology.QueueType{Quorum, Classic},
		deadLetterExchange: constant(""),
		holdType:           Classic,
	},
	topology.Queuey: {
		noLadderReason: "its applications declare self-expiring hold queues on demand, which Terraform cannot manage; " +
			"remove the ladder and set the topic's retry.delays",
		noSequenceReason: "its applications always declare work queues without " + ArgSingleActiveConsumer +
			", so RabbitMQ would refuse their declaration (406)",
		workTypes:        []topology.QueueType{Classic},
		holdType:         Classic,
		failureQueueType: Classic,
		maxPriority:      10,
	},
}

// schemeOf returns the convention's scheme. An unknown convention, which [Identity.Validate] refuses, has none.
func schemeOf(c topology.Convention) scheme { return schemes[c.OrDefault()] }

// QueueTypes returns the work queue's possible types, the default first.
func QueueTypes(c topology.Convention) []topology.QueueType { return schemeOf(c).workTypes }

// NeedsWorkQueueType reports whether the attribute work_queue_type must be set to give a dead-letter or parked
// queue this type.
func NeedsWorkQueueType(c topology.Convention, kind topology.QueueType) bool {
	scheme := schemeOf(c)
	return c != topology.Custom && scheme.failureQueueType == "" && slices.Index(scheme.workTypes, kind) > 0
}
