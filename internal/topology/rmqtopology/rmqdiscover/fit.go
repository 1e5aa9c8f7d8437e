package rmqdiscover

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/adopt"
)

// Fit reports whether a topic's live objects match its convention, so that importing it gives an empty plan and a
// manifest that verifies. If the topic seems to have been created under the convention and edited later, the result
// drift describes the first difference.
func (v *Index) Fit(t Topic, vhost *adopt.VHost) (fits bool, drift string) {
	_, hasRetryExchange := v.exchanges[t.RetryExchangeName()]
	hasConventionNames := t.DeadLetterQueue == t.DeadLetterQueueName() || t.Ladder || t.Convention == topology.AceMQ
	if !hasRetryExchange && (!t.WorkQueue || !hasConventionNames) || vhost.Cycles(t.Topic) {
		return false, ""
	}
	mismatch := v.firstMismatch(t)
	if hasRetryExchange && t.WorkQueue && v.queues[t.Topic].Arguments[rmqtopology.ArgDeadLetterStrategy] != nil {
		drift = mismatch
	}
	return mismatch == "", drift
}

// Objects returns the objects that the convention computes for each resource of a topic.
func (v *Index) Objects(t Topic) ([]rmqtopology.Objects, error) {
	var builds []func() (rmqtopology.Objects, error)
	if t.DeadLetterQueue != "" {
		builds = append(builds, v.FailureSpec(t, t.DeadLetterQueue).BuildDeadLetterQueue)
	}
	if t.ParkedQueue != "" {
		builds = append(builds, v.FailureSpec(t, t.ParkedQueue).BuildParkedQueue)
	}
	if t.Ladder {
		builds = append(builds, t.LadderSpec().BuildLadder)
	}
	if t.WorkQueue {
		builds = append(builds, t.Spec.BuildWorkQueue)
	}
	var all []rmqtopology.Objects
	for _, build := range builds {
		objects, err := build()
		if err != nil {
			return all, err
		}
		all = append(all, objects)
	}
	return all, nil
}

// FailureSpec computes a topic's dead-letter or parked queue. If the convention leaves its type open, the live queue's
// type is used.
func (v *Index) FailureSpec(t Topic, name string) rmqtopology.Spec {
	s := rmqtopology.Spec{Identity: t.Identity, DeadLetterQueue: t.DeadLetterQueue, ParkedQueue: t.ParkedQueue}
	if kind := v.queues[name].Type; rmqtopology.NeedsWorkQueueType(t.Convention, kind) {
		s.QueueType = kind
	}
	return s
}

// firstMismatch names the first difference between a topic and its convention; "" if there is none.
func (v *Index) firstMismatch(t Topic) string {
	all, err := v.Objects(t)
	if err != nil {
		return err.Error()
	}
	if _, exists := v.queues[t.Spec.DeadLetterQueue]; t.Spec.DeadLetterQueue != "" && !exists {
		return fmt.Sprintf("queue %q is missing", t.Spec.DeadLetterQueue)
	}
	for _, objects := range all {
		extra, otherDiffs := v.Extra(t.Convention, objects.Queues)
		if len(otherDiffs) > 0 {
			return otherDiffs[0]
		}
		if extra[rmqtopology.ArgExpires] != nil {
			return "a queue has " + rmqtopology.ArgExpires
		}
		for _, q := range objects.Queues {
			live := v.liveQueue(t.Convention, q.Role, q.Name)
			q.Arguments = live.Arguments
			if undeclaredArgs, _ := q.LibraryMismatch(t.Convention); len(undeclaredArgs) > 0 && len(extra) > 0 {
				return fmt.Sprintf("queue %q has arguments that its library does not declare", q.Name)
			}
			if _, overrides := q.Drift(t.Convention, live, v.Policies, v.queues[q.Name].Policy); len(overrides) > 0 {
				return fmt.Sprintf("%s changes %s of queue %q", overrides[0].Policy, overrides[0].Key, q.Name)
			}
		}
		if at := slices.IndexFunc(objects.Exchanges, func(e rmqtopology.Exchange) bool {
			live := v.exchanges[e.Name]
			return live.Type != e.Type || !live.Durable || live.AutoDelete || live.Internal
		}); at >= 0 {
			return fmt.Sprintf("exchange %q is missing or has a different type", objects.Exchanges[at].Name)
		}
		for _, b := range objects.Bindings {
			if missing, _ := rmqtopology.DiffBindings([]rmqtopology.Binding{b}, v.inbound[destinationOf(b)]); len(missing) > 0 {
				return fmt.Sprintf("the binding of %q to %q is missing", b.Source, b.Destination)
			}
		}
	}
	return ""
}
