package natstopology

import (
	"fmt"
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// auditedSettings have an audit rule, which already reports them.
var auditedSettings = []string{
	MaxPerSubject, PersistMode, MaxDeliver, BackOff, AckPolicy, InactiveTimeout, MemoryConsumer,
}

// judgeFailureQueue judges a dead-letter or parked queue without its configuration, which a manifest does not have.
func (j *judge) judgeFailureQueue() {
	j.Differences = failureStreamDiff(j.Want.Stream, j.live)
	j.judgeFailureLimits()

	if j.Consumer != nil {
		j.compareWithResource()
		return
	}

	// The stream may not be the provider's, so it only has to take messages and to let a replay remove them.
	for _, d := range j.Differences {
		h := settingHazard(RuleSetting, j.stream, d)
		if d.Key == Mirror && j.Stream.HasRemovableMirror() {
			h.Fix = "Apply the configuration that manages the stream, or remove the mirror in an update that also " +
				"sets the subjects. The stream keeps its messages."
		}
		j.add(h)
	}
	for _, d := range Stream.Diff(nil, j.live) {
		if d.Key == DenyDelete || d.Key == AllowCounter {
			j.add(settingHazard(RulePermanent, j.stream, d))
		}
	}
}

// failureStreamDiff lists the settings that prevent a dead-letter or parked queue's stream from storing or
// confirming messages.
func failureStreamDiff(name string, live topology.JetStreamSettings) []topology.Difference {
	want := maps.Clone(live)
	if !OverlapsAny(ListOf(live, Subjects), name) {
		want[Subjects] = name
	}
	for _, setting := range []string{NoAck, Sealed, Mirror} {
		delete(want, setting)
	}
	return Stream.Diff(want, live)
}

// A limit is ordinary from these values on. Some hosts require max_bytes on every stream.
const (
	generousMessages = 1000
	generousBytes    = 1 << 20
	generousAge      = 4 * topology.Day
	// deletingFactor is how much higher a limit must be if it deletes messages instead of refusing them.
	deletingFactor = 100
)

// judgeFailureLimits notes the generous limits, and reports the hazards that the stream has without them.
func (j *judge) judgeFailureLimits() {
	rest := maps.Clone(j.live)
	for _, name := range []string{MaxAge, MaxMessageSize, MaxMessages, MaxBytes, MaxPerSubject} {
		switch {
		case j.live[name] == "":
		case j.isGenerous(name):
			j.note("%s has %s = %s. %s", j.stream, name, j.live[name], Stream.explain(name, nil, j.live))
			delete(rest, name)
		case j.refusesAt(name):
			j.warnOfRefusals(name)
		}
	}

	j.add(StreamHazards(j.Want.Stream, rest, j.Consumers)...)
}

// refusesAt reports whether the stream refuses messages at a limit. Otherwise it deletes messages.
func (j *judge) refusesAt(name string) bool {
	return name == MaxMessageSize || j.live[Discard] == DiscardNew && (name == MaxMessages || name == MaxBytes)
}

// isGenerous reports whether a limit is neither small nor nine tenths used.
func (j *judge) isGenerous(name string) bool {
	limit := uint64(max(0, LimitOf(j.live, name)))
	factor := uint64(deletingFactor)
	if j.refusesAt(name) {
		factor = 1
	}

	switch name {
	case MaxAge:
		return DurationOf(j.live, name) >= generousAge
	case MaxMessageSize:
		// An equal limit is too low, because a dead letter has more headers.
		exceedsTopic := j.Work[name] != "" && LimitOf(j.live, name) > LimitOf(j.Work, name)
		return limit >= generousBytes || exceedsTopic
	case MaxBytes:
		return limit >= generousBytes*factor && j.Bytes < limit/10*9
	default:
		return limit >= generousMessages*factor && j.Messages < limit/10*9
	}
}

func (j *judge) warnOfRefusals(name string) {
	j.add(topology.Finding{
		Rule: RuleLimit, Key: name + "=" + j.live[name],
		Title:  fmt.Sprintf("A stream for failed messages has the setting %s=%s", name, j.live[name]),
		Effect: Stream[name].consequence + " A failed message that it refuses stays in its topic, and is redelivered.",
		Cause:  fmt.Sprintf("%s has %s = %s.", j.stream, name, j.live[name]),
		Fix:    "If the queue's configuration does not have this limit, apply it. Otherwise consider a higher limit.",
	})
}

// compareWithResource reports the settings that no configuration of a dead-letter or parked queue gives it.
func (j *judge) compareWithResource() {
	options := StreamOptions{MaxAge: DurationOf(j.live, MaxAge)}
	want := FailureQueue{Name: j.Want.Stream, StreamOptions: options}.Queue()
	if want.StreamSettings[DuplicateWindow] != j.live[DuplicateWindow] {
		j.noteSettings(DuplicateWindow)
	}

	consumer := Consumer.Read(j.Consumer)
	j.add(ConsumerHazards(j.Want.Stream, j.Want.Consumer, consumer)...)

	configurable := []string{Replicas, Storage, MaxMessages, MaxBytes, MaxMessageSize, DuplicateWindow}
	for _, name := range slices.Concat(configurable, auditedSettings) {
		want.StreamSettings[name] = j.live[name]
	}
	if j.live[MaxMessages] != "" || j.live[MaxBytes] != "" {
		want.StreamSettings[Discard] = j.live[Discard] // the audit reports it with the limit
	}
	for _, name := range append([]string{DeliverPolicy}, auditedSettings...) {
		want.ConsumerSettings[name] = consumer[name]
	}

	j.add(PermanentHazards(j.Role, j.Want.Stream, want.StreamSettings, j.promoted())...)
	for _, d := range Stream.Diff(Reachable(want.StreamSettings, j.live), j.live) {
		if !slices.Contains(j.Differences, d) {
			j.add(settingHazard(RuleSetting, j.stream, d))
		}
	}
	for _, d := range Consumer.Diff(want.ConsumerSettings, consumer) {
		j.add(settingHazard(RuleSetting, j.consumer, d))
	}
}
