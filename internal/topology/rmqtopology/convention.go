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
	retryExchange func(base string) string
	// onePerAttempt: hold queue n belongs to attempt n.
	onePerAttempt bool
	// noLadder says why a ladder is refused. It is empty if ladders are allowed.
	noLadder string
	// sharded: a tier may be split into sub-queues with staggered delays.
	sharded bool
	// shardExchange names the exchange that spreads a sequenced topic over its shards, and shard names each shard. Both
	// are nil if a sequenced topic has one work queue.
	shardExchange func(base string) string
	shard         func(base string, i int) string
	// noSequence says why a sequenced topic is refused. It is empty if sequenced topics are allowed.
	noSequence string

	workTypes []topology.QueueType // allowed, the default first
	// deadExchange names the work queue's dead-letter exchange. It is nil if there is none.
	deadExchange func(base string) string
	// returnExchange routes expired messages from hold queues back to the work queue. "" is the default exchange.
	returnExchange string
	// sharedExchanges belong to every topic of the vhost and are never deleted.
	sharedExchanges []string
	// holdRoutedBy names the exchange that hold queues are bound to, with their names as keys. deadRoutedBy does the
	// same for dead-letter and parked queues. Each is nil if only the default exchange routes to those queues.
	holdRoutedBy, deadRoutedBy func(base string) string
	// strict adds the arguments that prevent message loss, if the broker allows them: at-least-once, reject-publish and
	// delivery limits.
	strict bool
	// holdType and deadType are the types of hold queues and of dead-letter and parked queues. An empty deadType follows the work queue.
	holdType, deadType topology.QueueType
	// unlimitedDead: on RabbitMQ 4, the library gives a new quorum dead-letter queue the delivery limit -1.
	unlimitedDead bool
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
		retryExchange: topology.Suffix("-retry"),
		sharded:       true,
		workTypes:     []topology.QueueType{Quorum},
		deadExchange:  topology.Suffix("-retry"),
		holdRoutedBy:  topology.Suffix("-retry"),
		deadRoutedBy:  topology.Suffix("-retry"),
		strict:        true,
		holdType:      Quorum,
		deadType:      Quorum,
	},
	topology.Custom: {workTypes: []topology.QueueType{Classic, Quorum}},
	topology.Shove: {
		shardExchange: topology.Suffix("-seq-hash"),
		shard:         func(base string, i int) string { return fmt.Sprintf("%s-seq-%d", base, i) },
		workTypes:     []topology.QueueType{Classic},
		deadExchange:  constant(""),
		holdType:      Classic,
		deadType:      Classic,
	},
	topology.AceMQ: {
		workTypes:       []topology.QueueType{Quorum, Classic},
		deadExchange:    constant(acemqDeadLetterExchange),
		returnExchange:  acemqRetryExchange,
		sharedExchanges: []string{acemqRetryExchange, acemqDeadLetterExchange},
		deadRoutedBy:    constant(acemqDeadLetterExchange),
		holdType:        Classic,
		deadType:        Classic,
	},
	topology.RabbitKit: {
		onePerAttempt: true,
		sharded:       true,
		unlimitedDead: true,
		workTypes:     []topology.QueueType{Quorum, Classic},
		deadExchange:  constant(""),
		holdType:      Classic,
	},
	topology.Queuey: {
		noLadder: "its applications declare self-expiring hold queues on demand, which Terraform cannot manage; " +
			"remove the ladder and set the topic's retry.delays",
		noSequence:  "its applications always declare work queues without " + ArgSingleActiveConsumer + ", so RabbitMQ would refuse their declaration (406)",
		workTypes:   []topology.QueueType{Classic},
		holdType:    Classic,
		deadType:    Classic,
		maxPriority: 10,
	},
}

// schemeOf returns the convention's scheme. An unknown convention, which [Identity.Validate] refuses, has none.
func schemeOf(c topology.Convention) scheme { return schemes[c.OrDefault()] }

// QueueTypes returns the work queue's possible types, the default first.
func QueueTypes(c topology.Convention) []topology.QueueType { return schemeOf(c).workTypes }

// NeedsWorkQueueType reports whether a dead-letter or parked queue has this type only if work_queue_type says so.
func NeedsWorkQueueType(c topology.Convention, kind topology.QueueType) bool {
	scheme := schemeOf(c)
	return c != topology.Custom && scheme.deadType == "" && slices.Index(scheme.workTypes, kind) > 0
}
