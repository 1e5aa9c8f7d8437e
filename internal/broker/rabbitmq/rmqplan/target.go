package rmqplan

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Target is a queue that a plan deletes, and to which other queues may dead-letter.
type Target struct {
	VHost, Queue string
	// Topic is the queue's own topic. Without a refresh, only its plan shows whether it is updated or destroyed.
	Topic string
	// Sources lists the queues that dead-letter to it, and that the plan is not known to destroy. In a full destroy
	// Terraform first plans the resources that refer to the queue, so other sources belong to another configuration.
	Sources []string
	// IsUpdatePlan is true if the plan is certainly not that of terraform destroy. Delete may then leave the queue.
	IsUpdatePlan bool
}

// Check reports the queue's sources.
func (t Target) Check() Findings {
	summary := fmt.Sprintf("Queue %q is still a dead-letter target", t.Queue)
	detail := fmt.Sprintf("In vhost %q this plan destroys queue %q, but these queues dead-letter to it: %s. ",
		t.VHost, t.Queue, topology.QuotedList(t.Sources))
	hasOtherSources := slices.ContainsFunc(t.Sources, func(name string) bool { return MigratedFrom(name) != t.Topic })

	switch {
	case len(t.Sources) == 0:
		return nil
	case t.IsUpdatePlan:
		return newWarning(summary, detail+LeftInPlaceNote+"To delete it, delete or change them first.").
			When(hasOtherSources)
	case hasOtherSources:
		return Findings{newRefusal(summary, detail+"Delete or change them first. To lose their dead letters, apply "+
			"delete_non_empty = true before the destroy."+DestroyFirstAdvice)}.provisional()
	default:
		return Findings{newWarning(summary, detail+
			"Apply fails unless this plan also deletes or replaces all of them (terraform apply -replace=ADDRESS), "+
			"and topics deleted before the failure stay deleted. To lose their dead letters in the meantime, set "+
			"delete_non_empty = true.")}.provisional()
	}
}

// NeededQueue is a queue that a plan destroys, although one of its topics has it as its dead-letter queue.
type NeededQueue struct{ VHost, Queue, Topic string }

func (n NeededQueue) check() Findings {
	return newRefusal(fmt.Sprintf("Topic %q needs queue %q", n.Topic, n.Queue), fmt.Sprintf("This plan destroys queue "+
		"%q in vhost %q, which is the dead-letter queue of topic %q. Keep its resource, or give the topic another "+
		"dead_letter_queue.", n.Queue, n.VHost, n.Topic)).When(n.Queue != "")
}
