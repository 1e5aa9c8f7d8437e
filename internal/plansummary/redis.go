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

			deleted:   lostWith(redistopology.DeletedStreamEffect),
			removed:   removedRedisStream,
			destroyed: destroyedQueue("new messages are refused, or go to a stream that no group reads"),
		},
		{
			kind: "group", from: []string{"group", "stream_settings"}, read: redisGroup, isMirror: true,
			deleted: always(redistopology.DeletedGroupEffect), removed: removedGroup, destroyed: destroyedGroup,
		},
		retired,
	},
	editEffects: map[string]effect{"dead_letter_queue": removedDeadLetterQueue, "existing_stream": leftStream},
}

func removedRedisStream(r *resource, name string) topology.Finding {
	if r.planned.get("stream").text == name {
		return released
	}
	return retiredQueue(r, name)
}

// leftStream is the effect of an edit of existing_stream.
func leftStream(r *resource, _ string) topology.Finding {
	switch {
	case r.live.get("existing_stream").isNull(), !r.get("stream").isEdited(), r.action != actionUpdate:
		return topology.Finding{}
	case r.acceptsLoss():
		return deletedReader(r)
	}
	return topology.Finding{Effect: "No message moves. The group on the old stream is retired, and keeps its backlog."}
}

func removedGroup(r *resource, _ string) topology.Finding {
	if r.get("stream").isEdited() {
		return topology.Finding{} // the stream's change has the effect
	}
	return topology.Finding{Effect: "The new group takes over its position and its pending entries."}
}

func destroyedGroup(r *resource, name string) topology.Finding {
	switch {
	case r.live.get("existing_stream").isNull():
		return losesRetryCounts(r, name)
	case r.action != actionReplace, r.get("stream").isEdited():
		return deletedReader(r)
	case r.planned.get("start_at").text == "end":
		return restartedReader(r, topology.Finding{
			Loss:   topology.LossCertain,
			Effect: `The new group skips all unread and pending entries, because start_at is "end".`,
		})
	}
	return restartedReader(r, topology.Finding{Effect: redistopology.FirstEntryEffect})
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
		d.Loss = topology.LossPossible
	}
	return []topology.Difference{d}
}
