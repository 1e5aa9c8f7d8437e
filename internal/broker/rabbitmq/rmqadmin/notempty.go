package rmqadmin

import (
	"fmt"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// NotEmptyError says that [Client.SafeDelete] deleted nothing because queues hold messages, or may hold some.
type NotEmptyError struct {
	VHost string
	// Depths has the counts of the queues that are not known to be empty.
	Depths []Depth
	// Evidence explains why a count is missing and how to get it. It is "" if no count is missing.
	Evidence string
}

func (e *NotEmptyError) Error() string {
	parts := make([]string, len(e.Depths))
	for i, d := range e.Depths {
		parts[i] = d.String()
	}
	text := fmt.Sprintf("refusing to delete from vhost %q: %s; every message would be lost. Pause publishers and let consumers drain %s, move or purge the messages, or set delete_non_empty = true to lose them",
		e.VHost, strings.Join(parts, ", "), plural.Of(len(e.Depths), "it", "them"))
	if e.Evidence != "" {
		text += ". " + e.Evidence
	}
	return text
}

// String says how many messages the queue holds, in words.
func (d Depth) String() string {
	switch {
	case !d.Exists:
		return describeQueue(d.Queue) + " does not exist"
	case !d.Known:
		return describeQueue(d.Queue) + " may hold messages (no count)"
	}
	text := fmt.Sprintf("%s holds %d %s (%d ready, %d unacknowledged", describeQueue(d.Queue), d.Total,
		plural.Of(int(d.Total), "message", "messages"), d.Ready, d.Unacknowledged)
	if waitingCount := d.Waiting(); waitingCount > 0 {
		text += fmt.Sprintf(", %d waiting to be dead-lettered or redelivered", waitingCount)
	}
	return text + ")"
}

// DeadLetterTargetError says that [Client.SafeDelete] deleted nothing because other queues dead-letter to one of its
// queues.
type DeadLetterTargetError struct {
	VHost, Queue string
	// Sources are the queues whose dead letters would be lost.
	Sources []string
}

func (e *DeadLetterTargetError) Error() string {
	return fmt.Sprintf("refusing to delete %s from vhost %q: %s %s %s to it, and those dead letters would be lost; delete or change %s first",
		describeQueue(e.Queue), e.VHost, plural.Of(len(e.Sources), "queue", "queues"), topology.QuotedList(e.Sources),
		plural.Of(len(e.Sources), "dead-letters", "dead-letter"), plural.Of(len(e.Sources), "that queue", "those queues"))
}

// RestoreError says that bindings which [Client.SafeDelete] had removed are missing now.
type RestoreError struct {
	VHost   string
	Missing []rmqtopology.Binding
	// Refusal is why nothing was deleted; Cause is why the first of the bindings could not be restored.
	Refusal, Cause error
}

func (e *RestoreError) Error() string {
	missing := make([]string, len(e.Missing))
	for i, b := range e.Missing {
		missing[i] = describeBinding(b)
	}
	return fmt.Sprintf("%v. Bindings that were removed for the emptiness check could not be restored, "+
		"so messages are not routed until you apply again: %s in vhost %q: %v",
		e.Refusal, strings.Join(missing, "; "), e.VHost, e.Cause)
}

// Unwrap returns both errors.
func (e *RestoreError) Unwrap() []error { return []error{e.Refusal, e.Cause} }
