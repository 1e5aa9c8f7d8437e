package rmqchange

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqverify"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// terraformParallelism is how many resources Terraform applies at a time by default.
const terraformParallelism = 10

// queueDemand adds up the queues that a plan needs in a vhost. It does not count the queues that the plan deletes,
// because Terraform may delete them last.
type queueDemand struct {
	// created has the names of the new queues.
	created map[string]bool
	// temporary has the number of queues that a resource's migrations need at a time, by the resource's first queue.
	temporary map[string]int
}

// add records the demand of one resource, and returns the total.
func (d *queueDemand) add(resource string, created []string, temporary int) (total int) {
	if d.created == nil {
		d.created, d.temporary = map[string]bool{}, map[string]int{}
	}
	for _, name := range created {
		d.created[name] = true
	}
	d.temporary[resource] = temporary
	for _, n := range d.temporary {
		total += n
	}
	return len(d.created) + min(total, migrationQueues*terraformParallelism)
}

// migrationQueues counts the temporary queue and the lock of a migration. A rename needs only the lock.
const migrationQueues = 2

// checkQueueLimit refuses a plan that needs more queues than the vhost's limit max-queues allows.
func (p PlannedResource) checkQueueLimit(
	ctx context.Context, rt *Runtime, view *rmqadmin.View, diags *diag.Diagnostics,
) error {
	var created []string
	var temporary, kept int
	for _, q := range p.Objects.Queues {
		if old := p.StateArguments[q.Name]; len(old) == 0 {
			created = append(created, q.Name)
		} else if kept++; len(queueDifferences(q, old, p.Ignore)) > 0 {
			temporary = migrationQueues
		}
	}
	if len(created) == 0 && temporary == 0 {
		return nil
	}
	if kept < len(p.StateArguments) {
		temporary = max(temporary, 1)
	}
	limit, err := view.QueueLimit(ctx, p.VHost)
	if limit == rmqadmin.NoQueueLimit {
		if errors.Is(err, rmqadmin.ErrUnauthorized) {
			return nil // a host may hide its limits
		}
		return err
	}
	live, err := view.Queues(ctx, p.VHost)
	if err != nil {
		return err
	}
	var missing []string
	for _, name := range created {
		if _, found, _ := view.FindQueue(ctx, p.VHost, name); !found { // the list has answered
			missing = append(missing, name)
		}
	}
	r := rt.RoutingOf(p.VHost)
	r.mu.Lock()
	total := len(live) + r.queueDemand.add(p.Objects.Queues[0].Name, missing, temporary)
	r.mu.Unlock()
	if total > limit && len(missing)+temporary > 0 {
		diags.AddError(fmt.Sprintf("Vhost %q has too many queues", p.VHost),
			fmt.Sprintf("Its limit max-queues is %d, and it has %d queues. With queue %q the apply needs %d, including the "+
				"temporary queues of migrations. Raise the limit, or delete queues in an earlier apply.",
				limit, len(live), p.Objects.Queues[0].Name, total))
	}
	return nil
}

// checkOneReplica warns of quorum queues that have one replica in a cluster.
func (p PlannedResource) checkOneReplica(
	ctx context.Context, _ *Runtime, view *rmqadmin.View, diags *diag.Diagnostics,
) error {
	var texts []string
	for _, q := range p.Objects.Queues {
		// A queue that is created or recreated gets new replicas.
		if old := p.StateArguments[q.Name]; len(old) == 0 || len(queueDifferences(q, old, p.Ignore)) > 0 {
			continue
		}
		live, _, err := view.FindQueue(ctx, p.VHost, q.Name)
		if err != nil {
			return err
		}
		liveQueue := rmqtopology.Queue{Name: q.Name, Type: live.Type, Arguments: live.Arguments}
		texts = append(texts, rmqverify.OneReplica(ctx, view, p.VHost, liveQueue, live.Members)...)
	}
	if len(texts) > 0 {
		diags.AddWarning("A quorum queue has one replica", strings.Join(texts, "\n"))
	}
	return nil
}
