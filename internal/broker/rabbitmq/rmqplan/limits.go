package rmqplan

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// terraformParallelism is how many resources Terraform applies at a time by default.
const terraformParallelism = 10

// migrationQueues counts the temporary queue and the lock of a migration. A rename needs only the lock.
const migrationQueues = 2

// QueueDemand adds up the queues that a plan needs in a vhost. It does not count the queues that the plan deletes,
// because Terraform may delete them last.
type QueueDemand struct {
	// created has the names of the new queues.
	created map[string]bool
	// temporary has the number of queues that a resource's migrations need at a time, by the resource's first queue.
	temporary map[string]int
}

// Add records the demand of one resource, and returns the total.
func (d *QueueDemand) Add(r Resource, f Facts) (total int) {
	if d.created == nil {
		d.created, d.temporary = map[string]bool{}, map[string]int{}
	}
	missing, temporary := r.unmetDemand(f)
	for _, name := range missing {
		d.created[name] = true
	}
	d.temporary[r.Objects.Queues[0].Name] = temporary
	largest := migrationQueues
	for _, n := range d.temporary {
		total += n
		largest = max(largest, n)
	}
	return len(d.created) + min(total, largest*terraformParallelism)
}

// queueDemand returns the queues that the state lacks, and how many temporary queues the resource needs at a time.
func (r Resource) queueDemand() (created []string, temporary int) {
	for _, q := range r.Objects.Queues {
		if len(r.StateArguments[q.Name]) == 0 {
			created = append(created, q.Name)
		} else if r.isDeclared(q) {
			temporary = max(temporary, migrationQueues+r.spillQueues(q))
		}
	}
	if kept := len(r.Objects.Queues) - len(created); len(created) > 0 && kept < len(r.StateArguments) {
		temporary = max(temporary, 1)
	}
	return created, temporary
}

// spillQueues returns 1 if a queue's migration needs a queue for the messages that expire meanwhile, and otherwise 0.
func (r Resource) spillQueues(q rmqtopology.Queue) int {
	_, hasRoute := routes.RouteOf(q.Settings())
	hasDeadLetterQueue := r.Spec != nil && r.Spec.DeadLetterQueue != ""
	holdsFailures := q.Role == topology.RoleDeadLetter || q.Role == topology.RoleParked
	if hasRoute || hasDeadLetterQueue || holdsFailures {
		return 0
	}
	return 1
}

// unmetDemand is [Resource.queueDemand] without the queues that exist.
func (r Resource) unmetDemand(f Facts) (missing []string, temporary int) {
	created, temporary := r.queueDemand()
	return slices.DeleteFunc(created, func(name string) bool { return f.Queues.Value[name].Arguments != nil }), temporary
}

// checkQueueLimit refuses a plan that needs more queues than the vhost's limit max-queues allows.
func (r Resource) checkQueueLimit(f Facts) Findings {
	limit := f.QueueLimit.Value
	if !f.QueueLimit.Known || limit.Live+limit.Demand <= limit.Max {
		return nil
	}
	if missing, temporary := r.unmetDemand(f); len(missing)+temporary == 0 {
		return nil
	}
	return Findings{newRefusal(fmt.Sprintf("Vhost %q has too many queues", r.VHost),
		fmt.Sprintf("Its limit max-queues is %d, and it has %d queues. With queue %q the apply needs %d, including the "+
			"temporary queues of migrations. Raise the limit, or delete queues in an earlier apply.",
			limit.Max, limit.Live, r.Objects.Queues[0].Name, limit.Live+limit.Demand))}
}

// FitsCluster reports whether a cluster of this size has a node for each replica that the arguments ask for.
func (r Resource) FitsCluster(nodes int) bool {
	return r.checkReplicas(Facts{ClusterSize: nodes}) == nil
}

// checkReplicas refuses more replicas than the cluster has nodes. checkPolicies checks the replicas that a policy sets.
func (r Resource) checkReplicas(f Facts) Findings {
	for _, q := range r.Objects.Queues {
		if err := q.CheckReplicas(f.ClusterSize); err != nil {
			return Findings{newRefusal("The cluster is too small", "").Because(err).At("extra_arguments")}
		}
	}
	return nil
}

// keptQueue returns a queue as the broker has it. It returns no queue if the apply declares it, with new replicas.
func (r Resource) keptQueue(q rmqtopology.Queue, live LiveQueue) rmqtopology.Queue {
	if len(r.StateArguments[q.Name]) == 0 || r.isDeclared(q) {
		return rmqtopology.Queue{}
	}
	parsed := ParseStateArguments(q.Name, live.Arguments)
	return rmqtopology.Queue{Name: q.Name, Type: parsed.Type, Arguments: parsed.Arguments}
}
