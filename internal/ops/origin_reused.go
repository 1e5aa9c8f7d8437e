package ops

import (
	"context"
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// reuseCheck finds the messages of one queue whose origin may have become the name of another service.
type reuseCheck func(origin *topology.Manifest, msg *Message) *AdviceError

// newReuseCheck returns a check that refuses a message if its origin now sends such failures to another queue.
func newReuseCheck(ctx context.Context, open Opener, source string) reuseCheck {
	type link struct {
		origin *topology.Manifest
		target string
	}
	isElsewhere := map[link]bool{}

	return func(origin *topology.Manifest, msg *Message) *AdviceError {
		target := presentTarget(origin, msg)
		if target == nil || target.Name == source {
			return nil
		}

		l := link{origin, target.Name}
		if _, isKnown := isElsewhere[l]; !isKnown {
			isElsewhere[l] = !mayReach(origin, source) && !hasReplaced(ctx, open, *origin, target.ManifestQueue, source)
		}
		if !isElsewhere[l] {
			return nil
		}

		// A framework publishes its failures by its own settings, whatever the route is.
		if _, isOfFramework := topology.FrameworkFailure(msg.Headers); isOfFramework {
			return nil
		}
		return &AdviceError{Where: InQueues(msg.OriginalQueue), NeedsTarget: true, error: fmt.Errorf(
			"the message failed in queue %q, whose failures now go to %q, so that name may belong to another service: %s",
			msg.OriginalQueue, target.Name, transfer.ChooseTarget)}
	}
}

// presentTarget returns the queue in which such a message would end if it failed in the topic today. It returns nil if
// the broker does not show that.
func presentTarget(origin *topology.Manifest, msg *Message) *topology.ManifestTarget {
	switch d := origin.Discovery; {
	case d == nil || msg.OriginalQueue == "":
		return nil
	case msg.Cause == string(consumer.CauseUnreadable):
		return origin.Parked
	case origin.DeadLetter != nil && d.Router != nil && slices.Contains(d.ByName, origin.DeadLetter.Name):
		return nil // RabbitMQ shows routes, so a name alone is no evidence there
	}
	return origin.DeadLetter
}

// mayReach reports whether a topic has the queue, or a dead-letter route to it.
func mayReach(m *topology.Manifest, queue string) bool {
	if slices.Contains(m.QueueNames(), queue) {
		return true
	}
	router := m.Discovery.Router
	return router != nil && router.MayDeadLetter(m.WorkQueues()[0].Name, queue)
}

// hasReplaced reports whether an apply has recorded that a topic's queue is the successor of another.
func hasReplaced(ctx context.Context, open Opener, m topology.Manifest, q topology.ManifestQueue, old string) bool {
	topic, err := open(ctx, m)
	if err != nil {
		return false
	}

	former, _ := formerQueues(ctx, topic, q) // without the record, the user chooses the target
	return slices.ContainsFunc(former, func(f FormerQueue) bool { return f.Name == old })
}
