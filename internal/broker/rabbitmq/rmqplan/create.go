package rmqplan

import (
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Takeover says whether a create may take over a queue that exists, and what to advise if not.
type Takeover struct {
	VHost string
	// Adopt takes over a queue that differs only in the arguments that Ignore lists.
	Adopt  bool
	Ignore []string
	// Cause says who may have created the queue. ImportBlock is the Terraform code that imports it.
	Cause, ImportBlock string
}

// Refuse returns an error unless the create may take over the queue.
func (t Takeover) Refuse(q rmqtopology.Queue, liveArgs map[string]string) error {
	if !t.Adopt {
		return fmt.Errorf("queue %q in vhost %q already exists, so it was not created.\n%s\n%s\nTo manage it, import "+
			"it:\n%s\nor set adopt_existing = true", q.Name, t.VHost,
			DescribeComparison("Its arguments", q, liveArgs, t.Ignore), t.Cause, t.ImportBlock)
	}
	if differences := QueueDifferences(q, liveArgs, t.Ignore); len(differences) > 0 {
		return fmt.Errorf("queue %q in vhost %q exists and cannot be adopted, because RabbitMQ cannot change a queue's "+
			"arguments:\n%s\nAccept a difference with ignore_arguments, or import the queue to replace it:\n%s",
			q.Name, t.VHost, DescribeDifferences(differences), t.ImportBlock)
	}
	return nil
}
