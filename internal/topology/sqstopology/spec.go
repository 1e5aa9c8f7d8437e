package sqstopology

import (
	"cmp"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Name is the manifest's broker kind for Amazon SQS.
const Name = "sqs"

// The queue types of Amazon SQS.
const (
	// Standard queues deliver at least once, in any order.
	Standard topology.QueueType = "standard"
	// FIFO queues keep the order of a message group: while a message of it is in flight, its successors wait.
	FIFO topology.QueueType = "fifo"
)

// The limits and defaults of Amazon SQS.
const (
	// MaxVisibility is how long a message may stay invisible in total, from its receive.
	MaxVisibility = 12 * time.Hour
	// VisibilitySlack is the part of MaxVisibility reserved for the handler and the request that sets the retry delay.
	VisibilitySlack = time.Minute
	// MaxRetryDelay is the longest delay that a message can wait for its retry.
	MaxRetryDelay = MaxVisibility - VisibilitySlack

	DefaultVisibilityTimeout = 30 * time.Second

	MinRetention     = time.Minute
	DefaultRetention = 4 * topology.Day
	MaxRetention     = 14 * topology.Day

	MaxQueueDelay  = 15 * time.Minute
	MaxReceiveWait = 20 * time.Second
	// MaxReceiveBatch is how many messages one receive returns at most.
	MaxReceiveBatch = 10

	// MinMessageSize and MaxMessageSize are in bytes; the maximum is the default.
	MinMessageSize = 1024
	MaxMessageSize = 1_048_576
	// OldMaxMessageSize is the maximum and default in regions that lack the larger limit. Queues created before AWS
	// raised the limit also have it.
	OldMaxMessageSize = 262_144

	MinKMSReuse     = time.Minute
	DefaultKMSReuse = 5 * time.Minute
	MaxKMSReuse     = topology.Day

	// MaxReceives is the highest maxReceiveCount of a redrive policy.
	MaxReceives = 1000
	// MaxInFlight is how many messages of a queue may be invisible at a time, including those awaiting a retry.
	MaxInFlight = 120_000
	// MaxQueueTags is how many tags a queue may have.
	MaxQueueTags = 50
)

// DeadLetterVia says how a permanently failed message reaches the dead-letter queue.
type DeadLetterVia string

// The ways to the dead-letter queue.
const (
	// ViaRedrive has SQS move the message by the work queue's redrive policy, so consumers send nothing.
	ViaRedrive DeadLetterVia = "redrive"
	// ViaSend has the consumer send a copy with the failure reason, and then delete the original.
	ViaSend DeadLetterVia = "send"
)

// DeadLetterVias lists every way.
func DeadLetterVias() []DeadLetterVia { return []DeadLetterVia{ViaRedrive, ViaSend} }

// The modes of server-side encryption.
const (
	// SSEManaged encrypts with keys that SQS manages, AWS's default.
	SSEManaged = "sqs"
	// SSEKMS encrypts with a key of AWS KMS.
	SSEKMS = "kms"
	// SSENone does not encrypt.
	SSENone = "none"
)

// SSEModes lists every mode of server-side encryption, the default first.
func SSEModes() []string { return []string{SSEManaged, SSEKMS, SSENone} }

// The deduplication scopes and throughput limits of a FIFO queue. The defaults come first.
const (
	ScopeQueue        = "queue"
	ScopeMessageGroup = "messageGroup"

	LimitPerQueue   = "perQueue"
	LimitPerGroupID = "perMessageGroupId"
)

// DeduplicationScopes lists the deduplication scopes of a FIFO queue, the default first.
func DeduplicationScopes() []string { return []string{ScopeQueue, ScopeMessageGroup} }

// ThroughputLimits lists the throughput limit modes of a FIFO queue, the default first.
func ThroughputLimits() []string { return []string{LimitPerQueue, LimitPerGroupID} }

// QueueSettings are the settings that every queue has. A zero value means AWS's default, with one exception: with any
// convention other than [topology.Custom], the retention of a dead-letter or parked queue defaults to [MaxRetention].
type QueueSettings struct {
	// VisibilityTimeout is how long a received message stays invisible, unless a consumer changes that time; 0 is
	// [DefaultVisibilityTimeout].
	VisibilityTimeout time.Duration
	// ZeroVisibility sets a visibility timeout of zero. Only [topology.Custom] allows it.
	ZeroVisibility bool
	// Retention is how long SQS keeps a message; after that it is deleted, silently.
	Retention time.Duration
	// Delay is how long a sent message waits before it is received for the first time; 0 is none.
	Delay time.Duration
	// ReceiveWait is the long-poll time of a receive request that sets none; 0 means no wait.
	ReceiveWait time.Duration
	// MaxMessageSize is in bytes. 0 means AWS's default, which is [MaxMessageSize] or [OldMaxMessageSize].
	MaxMessageSize int
	// SSE is the mode of server-side encryption; "" is [SSEKMS] if there is a key, else [SSEManaged].
	SSE string
	// KMSKey is the id, ARN or alias ("alias/name") of the key of [SSEKMS].
	KMSKey string
	// KMSDataKeyReuse is how long a data key is used again before KMS is asked; 0 is [DefaultKMSReuse].
	KMSDataKeyReuse time.Duration
	// ContentBasedDeduplication takes the digest of a message's body for its deduplication id; FIFO queues only.
	ContentBasedDeduplication bool
	// DeduplicationScope and ThroughputLimit apply only to FIFO queues; "" is the first of [DeduplicationScopes] and of
	// [ThroughputLimits].
	DeduplicationScope, ThroughputLimit string
	// Policy is the queue's access policy in JSON; "" is none.
	Policy string
	// Tags are the queue's tags.
	Tags map[string]string
}

// Spec is the configuration of one topic on Amazon SQS.
type Spec struct {
	Identity
	QueueSettings
	// DeadLetterQueue is the dead-letter queue's name; "" is none. It may differ from the convention's name.
	DeadLetterQueue string
	// DeadLetterKMSKey and ParkedKMSKey are the KMS keys of those two queues, used to compute permissions. "" means no
	// key, or an unknown key.
	DeadLetterKMSKey, ParkedKMSKey string
	// ParkedQueue is the parked queue's name; "" is none.
	ParkedQueue string
	// DeadLetterVia says how a message reaches the dead-letter queue; "" is [ViaRedrive].
	DeadLetterVia DeadLetterVia
	// DeadLetterRetention is how long the dead-letter queue keeps a message; 0 means unknown.
	DeadLetterRetention time.Duration
	// DeadLetterMessageSize is the dead-letter queue's maximum message size in bytes; 0 means unknown.
	DeadLetterMessageSize int
	// AllowMessageLoss accepts a topic without a dead-letter queue, whose rejected messages are discarded.
	AllowMessageLoss bool
	// Retry is the retry policy. Its strategy is [topology.InPlace]: a message waits in the queue itself, invisible.
	Retry topology.RetryPolicy
	// Park says how messages are parked. It defaults to [topology.ParkPublish] if the topic uses [ViaSend] and has a
	// parked queue, and otherwise to [topology.ParkReject].
	Park topology.ParkMode
	// HandlerTimeout is how long a handler may take; if it is 0, validation ignores it.
	HandlerTimeout time.Duration
	// Endpoint is the URL of an emulator or a VPC endpoint; "" means AWS's regional endpoint. The queue URLs in the
	// manifest start with it.
	Endpoint string
}

// FailureQueue is a topic's dead-letter or parked queue on Amazon SQS.
type FailureQueue struct {
	Identity
	QueueSettings
	// Role is [topology.RoleDeadLetter] or [topology.RoleParked].
	Role topology.Role
	// Name overrides the convention's name for the queue, unless it is empty.
	Name string
	// SourceQueue is the name of the only queue whose messages SQS may move here; "" is the topic's work queue. A
	// parked queue has no source queue.
	SourceQueue string
	// SourceQueues replaces SourceQueue if there are several source queues.
	SourceQueues []string
	// Sources selects the kind of redrive-allow policy, and defaults to [SourcesListed]. Under [topology.Custom], the
	// queue gets no such policy if Sources is empty and no source queue is named.
	Sources Sources
}

// Sources says which queues' messages SQS may move to a dead-letter queue.
type Sources string

// The values of [Sources].
const (
	// SourcesListed allows the source queues only.
	SourcesListed Sources = "listed"
	// SourcesAll allows every queue of the account and region.
	SourcesAll Sources = "all"
	// SourcesUnmanaged leaves the queue's redrive-allow policy as it is.
	SourcesUnmanaged Sources = "unmanaged"
	// SourcesNone allows no queue. Only [topology.Custom] has it.
	SourcesNone Sources = "none"
)

// SourceModes lists the values of [Sources], the default first.
func SourceModes() []Sources {
	return []Sources{SourcesListed, SourcesAll, SourcesUnmanaged, SourcesNone}
}

// MaxSourceQueues is how many queues a redrive-allow policy can name.
const MaxSourceQueues = 10

// QueueName returns Name, or the convention's name if Name is empty.
func (e FailureQueue) QueueName() string {
	if e.Role == topology.RoleParked {
		return cmp.Or(e.Name, e.ParkedQueueName())
	}
	return cmp.Or(e.Name, e.DeadLetterQueueName())
}

// SourceQueueNames returns the source queues to list in a dead-letter queue's redrive-allow policy.
func (e FailureQueue) SourceQueueNames() []string {
	if len(e.SourceQueues) > 0 || e.Custom() && e.SourceQueue == "" {
		return e.SourceQueues
	}
	return []string{cmp.Or(e.SourceQueue, e.WorkQueueName())}
}

func (s Spec) parkMode() topology.ParkMode {
	switch {
	case s.Park != "":
		return s.Park
	case s.DeadLetterVia == ViaSend && s.ParkedQueue != "":
		return topology.ParkPublish // consumers already send to the dead-letter queue
	default:
		return topology.ParkReject
	}
}

// MaxReceiveCount returns the maxReceiveCount of the work queue's redrive policy, or 0 if there is no dead-letter
// queue. With [ViaSend] the count is higher than the retries need. A few crashes then do not make SQS move the message
// before a consumer can send it to the dead-letter queue with its failure reason.
func (s Spec) MaxReceiveCount() int {
	switch {
	case s.DeadLetterQueue == "":
		return 0
	case s.DeadLetterVia == ViaSend:
		return topology.DefaultDeliveryLimit(s.Retry.MaxRetries)
	default:
		return s.Retry.MaxRetries + 1
	}
}
