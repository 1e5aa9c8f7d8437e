package plansummary

import (
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

var redisLayout = layout{
	computed: []string{"stream", "stream_settings"},
	parts: []part{
		{
			kind: "stream", from: []string{"stream", "stream_settings"}, read: redisStream, diff: diffRedis,
			isMain: true, isMirror: true,

			deleted:   func(r *resource, _ string) string { return redistopology.DeletedStreamEffect(r.role) },
			removed:   retiredQueue,
			destroyed: destroyedQueue,
		},
		{
			kind: "group", from: []string{"group", "stream_settings"}, read: redisGroup, isMirror: true,
			deleted: always(redistopology.DeletedGroupEffect), destroyed: losesRetryCounts,
		},
		retired,
	},
}

// redisStream leaves out a stream that is managed elsewhere, whose settings have no expiry.
func redisStream(v value) objects {
	s := v.get("stream_settings").settings()
	if s["type"] != "stream" || s["expiry"] == "" {
		return nil
	}
	return objects{v.get("stream").text: {"expiry": s["expiry"]}}
}

func redisGroup(v value) objects {
	if v.get("stream_settings").get("group").text != "present" {
		return nil
	}
	return objects{v.get("group").text: {}}
}

func diffRedis(_ *resource, _ string, from, to settings) []topology.Difference {
	d := topology.Difference{Key: "expiry", Want: from["expiry"], Live: to["expiry"]}
	if d.Live == "present" {
		d.Explanation = redistopology.ExpiryEffect
	}
	return []topology.Difference{d}
}
