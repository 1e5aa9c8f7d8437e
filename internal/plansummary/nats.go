package plansummary

import (
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

var natsLayout = layout{
	computed: []string{"stream", "stream_settings", "consumer_settings"},
	parts: []part{
		{
			kind: "stream", from: []string{"stream", "stream_settings"},
			read: func(v value) objects { return single(v.get("stream").text, v.get("stream_settings")) },
			diff: diffNATS(natstopology.Stream), isMain: true, isMirror: true, chosen: natstopology.Replicas,

			deleted:   lostWith(natstopology.DeletedStreamEffect),
			removed:   removedNATSStream,
			destroyed: destroyedQueue("JetStream publishes fail, and core NATS publishes are lost"),
		},
		{
			kind: "consumer", from: []string{"consumer", "consumer_settings"},
			read: func(v value) objects { return single(v.get("consumer").text, v.get("consumer_settings")) },
			diff: diffNATS(natstopology.Consumer), isMirror: true, needsRecreate: needsNewConsumer,

			deleted:   missingConsumer,
			removed:   continuedConsumer,
			recreated: continuedConsumer,
			destroyed: destroyedConsumer,
		},
	},
	editEffects: map[string]effect{"dead_letter_queue": removedDeadLetterQueue},
	setLive: func(m *topology.Manifest, v value) {
		stream := v.get("stream_settings")
		if len(stream.fields) > 0 && !stream.hasUnknown() {
			m.WorkQueue.JetStream.StreamSettings = stream.settings()
		}
	},
}

var (
	losesRetryCounts  = always("Its retry counts and delays are lost.")
	continuedConsumer = always("A new consumer continues at the first unacked message. Retry counts start again, and " +
		"a message can be delivered twice.")
)

func removedNATSStream(r *resource, name string) topology.Finding {
	if r.planned.get("stream").text == name {
		return released
	}
	return topology.Finding{Effect: "Its messages move to the new stream, and their retry counts start again."}
}

func missingConsumer(r *resource, _ string) topology.Finding {
	return natstopology.DeletedConsumerEffect(retentionOf(r), deliverPolicyOf(r))
}

func destroyedConsumer(r *resource, name string) topology.Finding {
	switch {
	case r.live.get("existing_stream").isNull():
		return losesRetryCounts(r, name)
	case r.action == actionReplace && !r.get("stream").isEdited():
		return restartedReader(r, natstopology.NewConsumerEffect(retentionOf(r), deliverPolicyOf(r)))
	}
	return deletedReader(r)
}

func deliverPolicyOf(r *resource) string {
	return r.get("consumer_settings").get(natstopology.DeliverPolicy).name()
}

func diffNATS(object natstopology.Object) func(*resource, string, settings, settings) []topology.Difference {
	return func(_ *resource, _ string, from, to settings) []topology.Difference { return object.Diff(from, to) }
}

// retentionOf returns "" for an existing stream that no resource of the plan manages.
func retentionOf(r *resource) string {
	for _, owner := range append([]*resource{r}, r.neighbours(sortedKeys(roles)...)...) {
		retention := owner.get("stream_settings").get(natstopology.Retention).name()
		if retention != "" && owner.get("stream").name() == r.get("stream").name() {
			return retention
		}
	}
	return ""
}

func needsNewConsumer(r *resource, differences []topology.Difference) bool {
	return natstopology.NeedsNewConsumer(differences, retentionOf(r) == natstopology.RetentionWorkQueue)
}
