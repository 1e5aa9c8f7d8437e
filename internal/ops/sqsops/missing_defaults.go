package sqsops

import (
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// missingDefaults collects the work queues that lack a default of the provider, for the notes of an audit.
type missingDefaults struct{ retention, send []string }

// add checks a queue. The parameter target has the attributes of its dead-letter queue, or is nil. Only a queue whose
// dead-letter queue has the name of the redeliver convention counts as a topic.
func (d *missingDefaults) add(name string, queue, target sqstopology.Attributes) {
	topic, _, fifo, _ := sqstopology.TopicOf(topology.Redeliver, "", name)
	arn, count, _ := queue.RedriveTarget()
	conventional := sqstopology.Identity{Topic: topic, FIFO: fifo}.DeadLetterQueueName()
	if target == nil || !strings.HasSuffix(arn, ":"+conventional) {
		return
	}

	hasAWSDefault := queue.Retention() == sqstopology.DefaultRetention
	if hasAWSDefault && sqstopology.NewRetention(target, fifo) > sqstopology.DefaultRetention {
		d.retention = append(d.retention, name)
	}
	if maySend := count == topology.DefaultDeliveryLimit(count-topology.DeliveryHeadroom); !maySend {
		d.send = append(d.send, name)
	}
}

// notes returns one note for each default that a queue lacks.
func (d *missingDefaults) notes() (notes []string) {
	if len(d.retention) > 0 {
		notes = append(notes, fmt.Sprintf("SQS deletes a backlog after %s in %s. To keep it as long as the dead "+
			"letters, raise the topic's retention, or omit that attribute.",
			topology.FormatDuration(sqstopology.DefaultRetention), someQueues(d.retention)))
	}
	if len(d.send) > 0 {
		notes = append(notes, fmt.Sprintf("SQS moves dead letters without their error from %s. If only redeliver's "+
			"consumer reads a queue, set dead_letter_via = %q.",
			someQueues(d.send), sqstopology.ViaSend))
	}
	return notes
}

// someQueues names the first few queues, and counts the others.
func someQueues(names []string) string {
	const maxListed = 5
	listed := slices.Sorted(slices.Values(names))[:min(len(names), maxListed)]

	text := plural.Of(len(names), "queue ", "queues ") + topology.QuotedList(listed)
	if unlisted := len(names) - len(listed); unlisted > 0 {
		text += fmt.Sprintf(" and %d more", unlisted)
	}
	return text
}
