package sqsdiscover

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// Resource is a live queue as a Terraform configuration would describe it.
type Resource struct {
	Queue string
	ID    sqstopology.Identity
	Role  topology.Role
	// Spec describes a work queue, and Failure a dead-letter or parked queue.
	Spec    sqstopology.Spec
	Failure sqstopology.FailureQueue
	// Mismatch is why a plan would refuse the resource or change the queue; nil if it would do neither.
	Mismatch error
}

// Resources describes the queues in lists. First comes one list for each topic that matches a naming convention
// exactly. If conventions includes [topology.Custom], which accepts any name, each remaining queue follows in a list of
// its own. Only these remaining queues can have a Mismatch. The parameter group is the consumer group in queue names.
func (v *Region) Resources(conventions []topology.Convention, group string) [][]Resource {
	var groups [][]Resource
	namingConventions := slices.DeleteFunc(slices.Clone(conventions), func(c topology.Convention) bool {
		return c == topology.Custom
	})
	for _, t := range v.topics(namingConventions, group) {
		if parts := v.topicResources(t); !slices.ContainsFunc(parts, v.deviatesFromConvention) {
			groups = append(groups, parts)
		}
	}
	// Drop each topic whose dead-letter queue matched no convention. Its queues can then be described as custom queues.
	matchedQueues := queuesOf(groups)
	groups = slices.DeleteFunc(groups, func(parts []Resource) bool {
		target := parts[len(parts)-1].Spec.DeadLetterQueue
		return target != "" && !matchedQueues[target]
	})
	if slices.Contains(conventions, topology.Custom) {
		groups = append(groups, v.customResources(queuesOf(groups))...)
	}
	return groups
}

func queuesOf(groups [][]Resource) map[string]bool {
	queues := map[string]bool{}
	for _, r := range slices.Concat(groups...) {
		queues[r.Queue] = true
	}
	return queues
}

// topicResources are the resources of a topic under its convention, the work queue last.
func (v *Region) topicResources(t foundTopic) (topicResources []Resource) {
	for _, name := range []string{t.deadLetter, t.customDeadLetter} {
		if name != "" {
			topicResources = append(topicResources, v.failureQueue(t.Identity, topology.RoleDeadLetter, name))
		}
	}
	if t.parked != "" {
		topicResources = append(topicResources, v.failureQueue(t.Identity, topology.RoleParked, t.parked))
	}
	if t.work != "" {
		topicResources = append(topicResources, v.workQueue(t.Identity))
	}
	return topicResources
}

// deviatesFromConvention reports whether a queue deviates from its convention: a plan would change it, or "redeliver
// verify" would report a dead-letter or parked queue whose retention is shorter than the work queue's.
func (v *Region) deviatesFromConvention(r Resource) bool {
	return r.Mismatch != nil || slices.ContainsFunc([]string{r.Spec.DeadLetterQueue, r.Spec.ParkedQueue}, func(name string) bool {
		return v.Queues[name] != nil && v.Queues[name].Retention() < v.Queues[r.Queue].Retention()
	})
}

// customResources describes queues under the custom convention. It skips the names in the set claimed, which are
// already described, and adds the other names to that set. Each queue is listed after its redrive target. A queue that
// redrives is a topic, even if it is also a dead-letter queue.
func (v *Region) customResources(claimed map[string]bool) (groups [][]Resource) {
	targets := map[string]bool{}
	for name := range v.Queues {
		targets[v.Target(name)] = true
	}
	var add func(name string)
	add = func(name string) {
		live := v.Queues[name]
		if live == nil || claimed[name] {
			return
		}
		claimed[name] = true
		add(v.Target(name))
		id := v.Where
		id.Convention, id.FIFO = topology.Custom, live.FIFO()
		if _, _, redrives := live.RedriveTarget(); !redrives && (targets[name] || sqstopology.IsDeadLetterName(name)) {
			groups = append(groups, []Resource{v.failureQueue(id, topology.RoleDeadLetter, name)})
			return
		}
		id.Topic = strings.TrimSuffix(name, ".fifo")
		groups = append(groups, []Resource{v.workQueue(id)})
	}
	for _, name := range slices.Sorted(maps.Keys(v.Queues)) {
		add(name)
	}
	return groups
}

func (v *Region) failureQueue(id sqstopology.Identity, role topology.Role, name string) Resource {
	e := sqstopology.FailureQueueOf(id, role, name, v.Queues[name])
	e.Tags = v.Tags[name]
	return Resource{Queue: name, ID: id, Role: role, Failure: e, Mismatch: v.mismatch(name, e.Attributes)}
}

func (v *Region) workQueue(id sqstopology.Identity) Resource {
	name := id.WorkQueueName()
	s := sqstopology.SpecOf(id, v.Queues[name])
	s.Tags = v.Tags[name]
	if target := v.Queues[v.Target(name)]; target != nil {
		s.DeadLetterRetention, s.DeadLetterMessageSize = target.Retention(), target.MaxMessageSize()
		if id.Custom() {
			s.DeadLetterKMSKey = target[sqstopology.AttrKMSKey]
		}
	}
	if parked := id.ParkedQueueName(); v.URLs[parked] != "" {
		s.ParkedQueue = parked
	}
	return Resource{Queue: name, ID: id, Role: topology.RoleWork, Spec: s, Mismatch: v.mismatch(name, s.Attributes)}
}

// mismatch compares a live queue with the attributes that its resource computes.
func (v *Region) mismatch(name string, compute func() (sqstopology.Attributes, error)) error {
	want, err := compute()
	if err != nil {
		return fmt.Errorf("a plan would reject it: %w", err)
	}
	if want[sqstopology.AttrPolicy] == "" {
		delete(want, sqstopology.AttrPolicy) // the provider leaves a policy alone that is not configured
	}
	var lines []string
	for _, d := range sqstopology.DiffAttributes(want, v.Queues[name]) {
		lines = append(lines, d.String())
	}
	if len(lines) == 0 {
		return nil
	}
	return errors.New("a plan would change it. " + strings.TrimSuffix(strings.Join(lines, " "), "."))
}
