package natstopology

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Name is the manifest's broker kind for NATS JetStream.
const Name = "nats"

// MinServerVersion is the oldest supported nats-server.
const MinServerVersion = "2.10.4"

// Defaults and limits.
const (
	DefaultAckWait         = 30 * time.Second
	MinAckWait             = time.Second
	DefaultDuplicateWindow = 2 * time.Minute
	// DefaultMaxAckPending is far above the server's 1,000, because every waiting retry counts as pending.
	DefaultMaxAckPending = 100_000
	// DefaultReplicas is what the provider gives a new stream, if NATS allows as many.
	DefaultReplicas = 3
	// MaxDelay is the longest delay of a retry, and how long a consumer may keep a message unacked.
	MaxDelay = 30 * topology.Day
)

// The values of storage, retention, discard and deliver_policy.
const (
	StorageFile   = "file"
	StorageMemory = "memory"

	RetentionWorkQueue = "workqueue"
	RetentionLimits    = "limits"
	RetentionInterest  = "interest"

	DiscardNew = "new"

	DeliverAll = "all"
	DeliverNew = "new"
)

// ExtraSettings lists the settings that a consumer of another client library may need. Users set them through
// Spec.Extra.
func ExtraSettings() []string {
	return []string{
		AckWait, BackOff, HeadersOnly, InactiveTimeout, MaxBytes, MaxDeliver, MaxExpires, MemoryConsumer,
		PriorityGroups, PriorityPolicy, PriorityTimeout, ReplayPolicy,
	}
}

// RefusedSettings lists the consumer settings that must keep a topic's defaults, because other values would break
// the library's retries or dead letters.
func RefusedSettings() []string {
	return []string{AckPolicy, BackOff, MaxDeliver, DeliverSubject, HeadersOnly, PriorityGroups}
}

// Conventions lists the conventions that exist on NATS, the default first.
func Conventions() []topology.Convention {
	return []topology.Convention{topology.Redeliver, topology.Shove}
}

// StreamOptions configure a stream that the provider creates. A zero limit is no limit. A full stream refuses new messages.
type StreamOptions struct {
	// Replicas is 1 by default, and Storage is [StorageFile].
	Replicas int
	Storage  string
	// MaxAge deletes older messages, also those that wait for a retry.
	MaxAge                                time.Duration
	MaxMessages, MaxBytes, MaxMessageSize int64
	// DuplicateWindow is [DefaultDuplicateWindow] by default, or MaxAge if that is shorter.
	DuplicateWindow time.Duration
}

// Spec is the configuration of a topic.
type Spec struct {
	topology.Names
	StreamOptions
	// ExistingStream binds the topic to a stream that is managed elsewhere. StreamOptions must be zero then.
	ExistingStream string
	// Subjects are the stream's subjects, by default the topic's name. On an existing stream they are the consumer's filter.
	Subjects []string
	// Consumer is the durable consumer's name; "" is the convention's.
	Consumer string
	// AckWait is how soon the messages of a crashed consumer are redelivered; 0 is [DefaultAckWait].
	AckWait time.Duration
	// MaxAckPending bounds the unacked messages, waiting retries included; 0 is [DefaultMaxAckPending] and -1 is no limit.
	MaxAckPending int64
	// DeliverPolicy says where a new consumer of an existing stream starts; "" is [DeliverAll].
	DeliverPolicy string
	// Extra has further settings of the consumer, from [ExtraSettings].
	Extra topology.JetStreamSettings
	// Domain is the JetStream domain; "" is that of the server which a client connects to.
	Domain string
	// DeadLetterQueue and ParkedQueue are names of streams; "" is none.
	DeadLetterQueue, ParkedQueue string
	// AllowMessageLoss accepts a topic without a dead-letter queue.
	AllowMessageLoss bool
	Retry            topology.RetryPolicy
}

// FailureQueue is the configuration of a dead-letter or parked queue. Its stream is a work queue, so that a message
// leaves it when a handler of dead letters acks it.
type FailureQueue struct {
	topology.Names
	StreamOptions
	// Role is [topology.RoleDeadLetter] or [topology.RoleParked].
	Role topology.Role
	// Name replaces the convention's name.
	Name string
}

// QueueName is the name of the queue's stream, and its subject.
func (q FailureQueue) QueueName() string {
	if q.Role == topology.RoleParked {
		return cmp.Or(q.Name, q.ParkedQueue())
	}
	return cmp.Or(q.Name, q.DeadLetterQueue())
}

// Queue computes the stream and the consumer with all their settings.
func (q FailureQueue) Queue() topology.JetStreamQueue {
	out := failureQueue(q.QueueName())
	out.StreamSettings = q.settings(out.Subjects)
	out.ConsumerSettings = consumerSettings(DefaultAckWait, -1, DeliverAll, nil)
	return out
}

// ConsumerName is the name of a queue's durable consumer in both the redeliver and shove naming conventions.
func ConsumerName(queue string) string { return queue + topology.ConsumerSuffix }

func failureQueue(name string) topology.JetStreamQueue {
	return topology.JetStreamQueue{Stream: name, Subjects: []string{name}, Consumer: ConsumerName(name)}
}

// Queue computes the work queue's stream and consumer with all their settings.
func (s Spec) Queue() topology.JetStreamQueue {
	out := topology.JetStreamQueue{
		Stream: cmp.Or(s.ExistingStream, s.Topic), Existing: s.ExistingStream != "",
		Subjects: slices.Sorted(slices.Values(s.Subjects)), Consumer: cmp.Or(s.Consumer, ConsumerName(s.Topic)),
		Domain: s.Domain,
	}
	filter := out.Subjects
	if !out.Existing {
		filter = nil
		if len(out.Subjects) == 0 {
			out.Subjects = []string{s.Topic}
		}
		out.StreamSettings = s.settings(out.Subjects)
	}
	out.ConsumerSettings = consumerSettings(cmp.Or(s.AckWait, DefaultAckWait), cmp.Or(s.MaxAckPending, DefaultMaxAckPending), cmp.Or(s.DeliverPolicy, DeliverAll), filter)
	if backOff := decode[[]time.Duration](kindDurations.write(s.Extra[BackOff])); backOff[0] > 0 {
		// The server replaces ack_wait with the first backoff delay, so expect that value.
		out.ConsumerSettings[AckWait] = durationText(backOff[0])
	}
	for name, value := range s.Extra {
		if isRedundant(out.ConsumerSettings, name, value) {
			continue
		}
		kind := Consumer[name].kind
		out.ConsumerSettings[name] = kind.read(kind.write(value))
	}
	return out
}

// isRedundant reports whether an extra setting has the value that the consumer has without it.
func isRedundant(computed topology.JetStreamSettings, name, value string) bool {
	unsetValues := map[kind]string{kindFlag: "false", kindLimit: "-1"}
	s, known := Consumer[name]
	return known && value != "" && value == cmp.Or(computed[name], unsetValues[s.kind])
}

func (o StreamOptions) settings(subjects []string) topology.JetStreamSettings {
	window := DefaultDuplicateWindow
	if o.MaxAge > 0 {
		window = min(window, o.MaxAge)
	}
	return withoutUnset(topology.JetStreamSettings{
		Subjects: listText(subjects), Retention: RetentionWorkQueue, Storage: cmp.Or(o.Storage, StorageFile), Discard: DiscardNew,
		Replicas: strconv.Itoa(max(1, o.Replicas)), MaxAge: durationText(o.MaxAge), MaxMessages: limitText(o.MaxMessages),
		MaxBytes: limitText(o.MaxBytes), MaxMessageSize: limitText(o.MaxMessageSize), DuplicateWindow: durationText(cmp.Or(o.DuplicateWindow, window)),
	})
}

// WithReplicas returns a copy of a stream's settings with another number of replicas.
func WithReplicas(settings topology.JetStreamSettings, replicas int) topology.JetStreamSettings {
	settings = maps.Clone(settings)
	settings[Replicas] = strconv.Itoa(replicas)
	return settings
}

func consumerSettings(
	ackWait time.Duration, maxAckPending int64, deliverPolicy string, filter []string,
) topology.JetStreamSettings {
	return withoutUnset(topology.JetStreamSettings{
		AckPolicy: "explicit", AckWait: durationText(ackWait),
		MaxAckPending: limitText(maxAckPending), DeliverPolicy: deliverPolicy,
		ReplayPolicy: "instant", FilterSubjects: listText(filter),
	})
}
