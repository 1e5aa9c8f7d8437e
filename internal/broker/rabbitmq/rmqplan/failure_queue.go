package rmqplan

import (
	"fmt"
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/judge"
)

// WarningMessagesDropped accepts that a dead-letter or parked queue drops messages at a length limit or a TTL.
const WarningMessagesDropped = judge.RuleMessagesDropped

// MissingFailureQueue is the error for a topic whose dead-letter or parked queue does not exist.
func MissingFailureQueue(vhost, queue string) error {
	return fmt.Errorf("queue %q does not exist in vhost %q, so the topic's failed messages would not reach it. "+
		"Set dead_letter_queue or parked_queue to the name attribute of the queue's resource. "+
		"If another state has renamed the queue, use the new name", queue, vhost)
}

// FailureQueue is a topic's dead-letter or parked queue, as the broker and the rest of the plan have it.
type FailureQueue struct {
	VHost, Topic string
	// Target is what the topic's manifest says about the queue. IsNew is true if the topic starts to use it.
	Target topology.ManifestTarget
	IsNew  bool
	// Live is the queue on the broker, and Planned the queue that a resource of the run plans.
	Live, Planned Fact[rmqtopology.Queue]
	// IsMissing, IsRecreated and IsUnbound say what the plan does to the queue, and to the topic's route to it.
	IsMissing, IsRecreated, IsUnbound bool
	// IsAbsent is true if the topic starts to use a queue that the broker lacks. IsRenamed is true if the plan renames it.
	IsAbsent, IsRenamed bool
}

// Check refuses a plan after which the topic would not reach the queue, or would describe it wrongly.
func (q FailureQueue) Check() Findings {
	refuse := func(format string, args ...any) Findings {
		return Findings{newRefusal(fmt.Sprintf("Topic %q needs queue %q", q.Topic, q.Target.Name),
			fmt.Sprintf(format, args...))}
	}
	if q.IsMissing {
		cause := fmt.Errorf("%w.%s", MissingFailureQueue(q.VHost, q.Target.Name), CreateFirstAdvice)
		missing := refuse("")[0].Because(cause)
		missing.IsProvisional = !q.IsRenamed // a resource may still create it
		return Findings{missing}
	}
	const fix = "Give the topic and the queue the same convention."
	// Compare only the type of a live queue, because a policy may supply its other settings. If the queue is part of
	// this plan, compare every argument that the manifest states.
	settings := topology.Arguments{rmqtopology.ArgQueueType: string(q.Live.Value.Type)}
	keys := []string{rmqtopology.ArgQueueType}
	if q.Planned.Known {
		settings, keys = q.Planned.Value.Settings(), slices.Sorted(maps.Keys(q.Target.Arguments))
	}
	for _, key := range keys {
		want := topology.CanonicalJSON(q.Target.Arguments[key])
		matchedBefore := q.IsRecreated && topology.CanonicalJSON(q.Live.Value.Arguments[key]) == want
		if (q.IsNew || matchedBefore) && (q.Live.Known || q.Planned.Known) && topology.CanonicalJSON(settings[key]) != want {
			return refuse("The topic's manifest would describe it with %s = %s, which it does not have. %s", key, want, fix)
		}
	}
	if q.IsUnbound {
		return refuse("This plan unbinds the queue from exchange %q in vhost %q, through which the topic reaches it. "+
			"Keep the queue's topic attribute. %s", q.Target.Exchange, q.VHost, fix)
	}
	return nil
}
