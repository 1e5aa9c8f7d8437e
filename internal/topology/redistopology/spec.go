package redistopology

import (
	"cmp"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Name is the manifest's broker kind for Redis Streams.
const Name = "redis"

// MinServerVersion is the oldest supported Redis. Valkey reports a later one.
const MinServerVersion = "7.0"

// Defaults and limits. A lease is the idle time after which another consumer may claim a pending entry.
const (
	DefaultBodyField = "payload"
	DefaultLease     = 30 * time.Second
	MinLease         = time.Second
	MaxLease         = time.Hour
	// MaxDelay is the longest delay of a retry. A consumer schedules a retry by setting the pending entry's idle time
	// to MaxDelay minus the delay, and the entry is due when its idle time reaches MaxDelay. Stored entries therefore
	// depend on this constant, and it must never change. See also [DueAt].
	MaxDelay = 30 * topology.Day
)

// WaitingPrefix starts the names of the placeholder consumers in a group. An entry stays pending under such a consumer
// while it waits for its retry.
const WaitingPrefix = "redeliver-waiting"

// NamedAtPrefix starts the name of an empty consumer that records since when a group has had its name. That time
// follows, in Unix microseconds. The provider leaves the record when it renames a group or adds one to an existing
// stream, and a consumer adds it if it is missing. The name has the form of a placeholder that is never due, so no
// consumer deletes it.
const NamedAtPrefix = WaitingPrefix + "-9999999999999."

// NeedsNamedAt reports whether consumers add a missing record to a group. The default group of a stream's owner needs
// none: most streams have no other group, and its name does not come from a topic.
func NeedsNamedAt(group string) bool {
	return group != string(topology.Redeliver) && group != string(topology.Shove)
}

// Conventions lists the conventions that exist on Redis, the default first.
func Conventions() []topology.Convention {
	return []topology.Convention{topology.Redeliver, topology.Shove}
}

// Identity holds the inputs from which a topic's keys are derived.
type Identity struct {
	topology.Names
	// ExistingStream binds the topic to a stream that is managed elsewhere.
	ExistingStream string
}

// Key is the key of the work stream.
func (id Identity) Key() string { return cmp.Or(id.ExistingStream, id.Topic) }

// FailureKey is the convention's key for the dead-letter or parked queue; "" if it has none. Under
// [topology.Redeliver] it has the work stream's hash tag, so that one script can change both streams in a cluster.
func (id Identity) FailureKey(role topology.Role) string {
	names := id.Names
	if id.Convention.OrDefault() == topology.Redeliver {
		names.Topic = id.Key()
		if HashTag(id.Key()) == id.Key() {
			names.Topic = "{" + id.Key() + "}"
		}
		if id.Key() != id.Topic {
			names.Topic += "-" + id.Topic
		}
	}
	if role == topology.RoleParked {
		return names.ParkedQueue()
	}
	return names.DeadLetterQueue()
}

// DefaultGroup is the convention's name for the topic's group. On an existing stream it is the topic's name, so that
// several topics can read one stream.
func (id Identity) DefaultGroup() string {
	if id.ExistingStream != "" && id.Convention != topology.Shove {
		return id.Topic
	}
	return string(id.Convention.OrDefault())
}

// HashTag is the part of a key that decides its slot in a cluster.
func HashTag(key string) string {
	_, rest, _ := strings.Cut(key, "{")
	if tag, _, closed := strings.Cut(rest, "}"); closed && tag != "" {
		return tag
	}
	return key
}

// Spec is the configuration of a topic.
type Spec struct {
	Identity
	// Group, BodyField and Lease replace their defaults.
	Group, BodyField string
	Lease            time.Duration
	// KeepAcked is the age until which acked entries stay in the stream. It cannot be combined with ExistingStream.
	KeepAcked time.Duration
	// DeadLetterQueue and ParkedQueue are keys of streams; "" is none.
	DeadLetterQueue, ParkedQueue string
	// AllowMessageLoss accepts a topic without a dead-letter queue.
	AllowMessageLoss bool
	Retry            topology.RetryPolicy
}

// Queue computes the work queue's stream and group.
func (s Spec) Queue() topology.RedisQueue {
	return topology.RedisQueue{
		Stream: s.Key(), Existing: s.ExistingStream != "", Group: cmp.Or(s.Group, s.DefaultGroup()),
		BodyField: cmp.Or(s.BodyField, DefaultBodyField), Lease: topology.Duration(cmp.Or(s.Lease, DefaultLease)), KeepAcked: topology.Duration(s.KeepAcked),
	}
}

// FailureQueue is the configuration of a dead-letter or parked queue. Its group serves handlers of dead letters,
// which delete the entries that they ack, so the stream's length is the queue's depth.
type FailureQueue struct {
	Identity
	// Role is [topology.RoleDeadLetter] or [topology.RoleParked].
	Role topology.Role
	// Name replaces the convention's key.
	Name string
}

// QueueName is the key of the queue's stream.
func (q FailureQueue) QueueName() string { return cmp.Or(q.Name, q.FailureKey(q.Role)) }

// Queue computes the stream and the group.
func (q FailureQueue) Queue() topology.RedisQueue {
	return failureQueue(q.QueueName(), DefaultBodyField)
}

// FailureGroup is the group of every dead-letter and parked queue.
const FailureGroup = string(topology.Redeliver)

func failureQueue(key, bodyField string) topology.RedisQueue {
	return topology.RedisQueue{Stream: key, Group: FailureGroup, BodyField: bodyField, Lease: topology.Duration(DefaultLease)}
}
