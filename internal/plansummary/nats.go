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
			diff: diffNATS(natstopology.Stream), isMain: true, isMirror: true,

			deleted:   func(r *resource, _ string) string { return natstopology.DeletedStreamEffect(r.role) },
			removed:   always("Its messages move to the new stream"),
			destroyed: destroyedQueue,
		},
		{
			kind: "consumer", from: []string{"consumer", "consumer_settings"},
			read: func(v value) objects { return single(v.get("consumer").text, v.get("consumer_settings")) },
			diff: diffNATS(natstopology.Consumer), isMirror: true, needsRecreate: needsNewConsumer,

			deleted:   func(r *resource, _ string) string { return natstopology.DeletedConsumerEffect(retentionOf(r)) },
			removed:   losesRetryCounts,
			recreated: losesRetryCounts,
			destroyed: losesRetryCounts,
		},
	},
}

var losesRetryCounts = always("Its retry counts and delays are lost")

func diffNATS(object natstopology.Object) func(*resource, string, settings, settings) []topology.Difference {
	return func(_ *resource, _ string, from, to settings) []topology.Difference { return object.Diff(from, to) }
}

func retentionOf(r *resource) string {
	return r.get("stream_settings").get(natstopology.Retention).name()
}

func needsNewConsumer(r *resource, differences []topology.Difference) bool {
	return natstopology.NeedsNewConsumer(differences, retentionOf(r) == natstopology.RetentionWorkQueue)
}
