package natstopology

import (
	"fmt"
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
)

// auditedSettings have an audit rule, which already reports them.
var auditedSettings = []string{
	MaxPerSubject, PersistMode, MaxDeliver, BackOff, AckPolicy, InactiveTimeout, MemoryConsumer,
}

// judgeFailureQueue judges a dead-letter or parked queue without its configuration, which a manifest does not have.
func (j *judge) judgeFailureQueue() {
	j.Differences = failureStreamDiff(j.Want.Stream, j.live)
	j.add(StreamHazards(j.Want.Stream, j.live, j.Consumers)...)

	j.judgeFailureLimit(MaxMessageSize, generousBytes, 0)
	if j.live[Discard] == DiscardNew {
		j.judgeFailureLimit(MaxMessages, generousMessages, j.Messages)
		j.judgeFailureLimit(MaxBytes, generousBytes, j.Bytes)
	}

	if j.Consumer != nil {
		j.compareWithResource()
		return
	}

	// The stream may not be the provider's, so it only has to take messages and to let a replay remove them.
	for _, d := range j.Differences {
		j.add(settingHazard(RuleSetting, j.stream, d))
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

// A limit that only refuses messages is ordinary from these values on. Some hosts require max_bytes on every stream.
const (
	generousMessages = 100_000
	generousBytes    = 1 << 20
)

// judgeFailureLimit warns of a limit that is small or nine tenths used, and notes any other.
func (j *judge) judgeFailureLimit(name string, generous, used uint64) {
	limit := uint64(max(0, LimitOf(j.live, name)))
	if limit == 0 || limit >= generous && used < limit/10*9 {
		j.noteSettings(name)
		return
	}

	j.add(drift.Hazard{
		Rule: string(RuleLimit), Cause: name + "=" + j.live[name],
		Title: fmt.Sprintf("%s has the setting %s", j.stream, name),
		Effect: fmt.Sprintf("%s has %s = %d. %s A failed message that it refuses stays in its topic, and is "+
			"redelivered.", j.stream, name, limit, Stream[name].consequence),
		Fix: "If the queue's configuration does not have this limit, apply it. Otherwise consider a higher limit.",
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

	j.add(PermanentHazards(j.Role, j.Want.Stream, want.StreamSettings, j.live)...)
	for _, d := range Stream.Diff(Reachable(want.StreamSettings, j.live), j.live) {
		if !slices.Contains(j.Differences, d) {
			j.add(settingHazard(RuleSetting, j.stream, d))
		}
	}
	for _, d := range Consumer.Diff(want.ConsumerSettings, consumer) {
		j.add(settingHazard(RuleSetting, j.consumer, d))
	}
}
