package natstopology

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The rules of the hazards that [Judge] and [CopyHazards] find, and of a missing stream.
const (
	RulePermanent     topology.Rule = "nats-permanent-setting"
	RuleSetting       topology.Rule = "nats-setting"
	RuleLimit         topology.Rule = "nats-limit"
	RulePaused        topology.Rule = "nats-consumer-paused"
	RuleNoSubject     topology.Rule = "nats-subject-not-stored"
	RuleCopies        topology.Rule = "nats-copies"
	RuleMissingStream topology.Rule = "nats-missing-stream"
)

// LiveQueue is a queue of a topic, with its state on the server.
type LiveQueue struct {
	Role topology.Role
	// Want has no settings if another configuration decides them.
	Want topology.JetStreamQueue
	// Stream is required. Consumer is nil if it is missing or was not read.
	Stream, Consumer Config
	Messages, Bytes  uint64
	Consumers        int
	IsPaused         bool
	// Work has the settings of the topic's stream, if this is its dead-letter or parked queue.
	Work topology.JetStreamSettings
}

// Judgment is the result of [Judge].
type Judgment struct {
	// Differences are the stream's differences that fail a verification.
	Differences []topology.Difference
	Hazards     []topology.Finding
	// Tolerated has a sentence for each ordinary setting that the configuration does not own.
	Tolerated []topology.Finding
}

type judge struct {
	LiveQueue
	Judgment
	live topology.JetStreamSettings
	// stream and consumer name the objects at the start of a sentence.
	stream, consumer string
}

// Judge decides how the plan and verify show a queue's state. A setting that q.Want states is no hazard if an update
// repairs it: the caller compares the consumer's settings with [Object.Diff].
func Judge(q LiveQueue) Judgment {
	j := judge{
		LiveQueue: q,
		live:      Stream.Read(q.Stream),
		stream:    fmt.Sprintf("Stream %q", q.Want.Stream),
		consumer:  fmt.Sprintf("Consumer %q of stream %q", q.Want.Consumer, q.Want.Stream),
	}

	switch {
	case q.Want.StreamSettings != nil:
		j.judgeOwnStream()
	case q.Role == topology.RoleWork:
		j.judgeExistingStream()
	default:
		j.judgeFailureQueue()
	}

	j.judgeConsumerLimits()
	j.judgeConsumerState()
	j.noteNeighbours()
	return j.Judgment
}

func (j *judge) add(hazards ...topology.Finding) { j.Hazards = append(j.Hazards, hazards...) }

func (j *judge) note(format string, args ...any) {
	j.Tolerated = append(j.Tolerated, topology.Finding{Effect: fmt.Sprintf(format, args...)})
}

// noteSettings notes each of these settings that the stream has.
func (j *judge) noteSettings(names ...string) {
	for _, name := range names {
		if j.live[name] != "" {
			j.note("%s has %s = %s. %s", j.stream, name, j.live[name], Stream[name].consequence)
		}
	}
}

func (j *judge) judgeOwnStream() {
	for _, d := range Stream.Diff(j.Want.StreamSettings, j.live) {
		if isHarmless(j.Role, d.Key) {
			j.note("%s has %s, which does not affect publishes, retries or acks.", j.stream, d.Key)
		} else {
			j.Differences = append(j.Differences, d)
		}
	}
	j.add(PermanentHazards(j.Role, j.Want.Stream, j.Want.StreamSettings, j.promoted())...)
}

// promoted returns the live settings without a mirror that an update can remove.
func (j *judge) promoted() topology.JetStreamSettings {
	if j.Stream.HasRemovableMirror() {
		return Promoted(j.live)
	}
	return j.live
}

// blockingSettings keep a stream from storing or confirming a published message.
var blockingSettings = []string{NoAck, Sealed, AllowCounter}

func (j *judge) judgeExistingStream() {
	j.add(StreamHazards(j.Want.Stream, j.live, j.Consumers)...)
	for _, d := range Stream.Diff(nil, j.live) {
		if slices.Contains(blockingSettings, d.Key) {
			j.add(settingHazard(RuleSetting, j.stream, d))
		}
	}

	for _, subject := range j.Want.Subjects {
		if !j.Stream.stores(subject) {
			j.add(topology.Finding{
				Rule: RuleNoSubject, Key: subject,
				Title: fmt.Sprintf("%s does not store subject %q", j.stream, subject),
				Effect: fmt.Sprintf("%s stores no message under subject %q, so consumer %q receives none.",
					j.stream, subject, j.Want.Consumer),
				Fix: "Correct the stream's subjects and subject_transform, or the topic's subjects.",
			})
		}
	}

	j.noteSettings(MaxMessageSize, AllowRollup, AllowMessageTTL, SubjectTransform, DeleteMarkerTTL, Mirror)
	if j.live[Discard] == DiscardNew {
		j.noteSettings(MaxMessages, MaxBytes)
	}
}

// judgeConsumerLimits judges the limits that a stream imposes on its consumers. An apply keeps them.
func (j *judge) judgeConsumerLimits() {
	if j.Consumer == nil && j.Want.ConsumerSettings == nil {
		return
	}
	limits := Consumer.Read(j.Stream.ConsumerLimits())

	if limit := limits[InactiveTimeout]; limit != "" {
		j.add(topology.Finding{
			Rule:  RuleConsumerExpires,
			Title: "A stream deletes idle consumers",
			Effect: fmt.Sprintf("%s gives each new or updated consumer an inactive_threshold of %s. NATS then deletes "+
				"consumer %q when it is idle, with its position and retry counts.", j.stream, limit, j.Want.Consumer),
			Fix: "Remove inactive_threshold from the stream's consumer_limits.",
		})
	}

	if j.Stream.LimitsPending(j.Want.ConsumerSettings) && !j.Want.Existing {
		limit := limits[MaxAckPending]
		j.add(topology.Finding{
			Rule: RuleLimit, Key: MaxAckPending + "=" + limit,
			Title: "A stream limits unacked messages: " + limit,
			Effect: fmt.Sprintf("%s limits the max_ack_pending of its consumers to %s. %s",
				j.stream, limit, Consumer[MaxAckPending].consequence),
			Fix: "Remove max_ack_pending from the stream's consumer_limits, and raise it on the consumer.",
		})
	}
}

func (j *judge) judgeConsumerState() {
	if j.IsPaused {
		j.add(topology.Finding{
			Rule:  RulePaused,
			Title: "A consumer is paused",
			Effect: fmt.Sprintf("%s is paused until %s, so NATS delivers nothing.",
				j.consumer, kindText.read(j.Consumer["pause_until"])),
			Fix: "Resume it with `nats consumer resume`.",
		})
	}

	if replicas := j.Consumer.Number(Replicas); replicas > 0 && replicas < j.Stream.Number(Replicas) {
		j.add(topology.Finding{
			Rule: RuleFewerReplicas, Key: j.Want.Consumer,
			Title: "A consumer has fewer replicas",
			Effect: fmt.Sprintf("%s has num_replicas = %d, so deliveries stop in an outage that the stream survives.",
				j.consumer, replicas),
			Fix: "Set the consumer's num_replicas to 0, which follows the stream.",
		})
	}
}

// defaultMaxWaiting is the server's default for a consumer's open pull requests.
const defaultMaxWaiting = 512

// noteNeighbours notes the settings and objects that belong to other clients.
func (j *judge) noteNeighbours() {
	if sources := j.Stream.sources(); len(sources) > 0 {
		j.note("%s also receives the messages of its sources: %s.", j.stream, topology.QuotedList(sources))
	}
	if destination := j.Stream.mapping(republish).Destination; destination != "" {
		j.note("%s republishes its messages to %q.", j.stream, destination)
	}
	if j.Consumers > 1 && !j.Want.Existing {
		j.note("%s has other consumers.", j.stream)
	}
	if n := j.Consumer.Number("max_waiting"); n > 0 && n < defaultMaxWaiting {
		j.note("%s has max_waiting = %d, so further pull requests must try again.", j.consumer, n)
	}
	if n := j.Consumer.MaxBatch(); n > 0 {
		j.note("%s has max_batch = %d, so the library asks for no more messages at once.", j.consumer, n)
	}
}
