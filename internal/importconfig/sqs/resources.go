package sqs

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	sqstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/sqs"
)

// resource is a live queue as the configuration would describe it.
type resource struct {
	queue string
	id    sqstopology.Identity
	role  topology.Role
	// spec describes a work queue, and failure a dead-letter or parked queue.
	spec    sqstopology.Spec
	failure sqstopology.FailureQueue
	// mismatch is why a plan would refuse the resource or change the queue; nil if it would do neither.
	mismatch error
}

// resources describes the queues in groups: first each topic that matches a convention exactly, then each other queue
// alone under the custom convention, if that is chosen. Only a group of one can have a mismatch.
func (v *regionState) resources(chosen []topology.Convention, group string) [][]resource {
	var groups [][]resource
	named := slices.DeleteFunc(slices.Clone(chosen), func(c topology.Convention) bool { return c == topology.Custom })
	for _, t := range v.topics(named, group) {
		if parts := v.parts(t); !slices.ContainsFunc(parts, v.departs) {
			groups = append(groups, parts)
		}
	}
	// A topic keeps its convention only if its dead-letter queue does.
	exact := queuesOf(groups)
	groups = slices.DeleteFunc(groups, func(parts []resource) bool {
		target := parts[len(parts)-1].spec.DeadLetterQueue
		return target != "" && !exact[target]
	})
	if slices.Contains(chosen, topology.Custom) {
		groups = append(groups, v.custom(queuesOf(groups))...)
	}
	return groups
}

func queuesOf(groups [][]resource) map[string]bool {
	queues := map[string]bool{}
	for _, r := range slices.Concat(groups...) {
		queues[r.queue] = true
	}
	return queues
}

// parts are the resources of a topic under its convention, the work queue last.
func (v *regionState) parts(t foundTopic) (parts []resource) {
	for _, name := range []string{t.deadLetter, t.other} {
		if name != "" {
			parts = append(parts, v.failureQueue(t.Identity, topology.RoleDeadLetter, name))
		}
	}
	if t.parked != "" {
		parts = append(parts, v.failureQueue(t.Identity, topology.RoleParked, t.parked))
	}
	if t.work != "" {
		parts = append(parts, v.workQueue(t.Identity))
	}
	return parts
}

// departs reports whether a queue departs from its convention: a plan would change it, or verify would report a dead-letter
// or parked queue whose retention is shorter than the work queue's.
func (v *regionState) departs(r resource) bool {
	return r.mismatch != nil || slices.ContainsFunc([]string{r.spec.DeadLetterQueue, r.spec.ParkedQueue}, func(name string) bool {
		return v.queues[name] != nil && v.queues[name].Retention() < v.queues[r.queue].Retention()
	})
}

// deadLetterName matches the usual names of dead-letter queues. Those of SNS, Lambda and EventBridge have no other sign.
var deadLetterName = regexp.MustCompile(`(?i)dlq|dead[-_]?letter`)

// custom describes each queue that is not taken, after the queue that it redrives to. A queue that redrives is a topic,
// even if it is also a dead-letter queue.
func (v *regionState) custom(taken map[string]bool) (groups [][]resource) {
	targets := map[string]bool{}
	for name := range v.queues {
		targets[v.target(name)] = true
	}
	var add func(name string)
	add = func(name string) {
		live := v.queues[name]
		if live == nil || taken[name] {
			return
		}
		taken[name] = true
		add(v.target(name))
		id := v.where
		id.Convention, id.FIFO = topology.Custom, live.FIFO()
		if _, _, redrives := live.RedriveTarget(); !redrives && (targets[name] || deadLetterName.MatchString(name)) {
			groups = append(groups, []resource{v.failureQueue(id, topology.RoleDeadLetter, name)})
			return
		}
		id.Topic = strings.TrimSuffix(name, ".fifo")
		groups = append(groups, []resource{v.workQueue(id)})
	}
	for _, name := range slices.Sorted(maps.Keys(v.queues)) {
		add(name)
	}
	return groups
}

func (v *regionState) failureQueue(id sqstopology.Identity, role topology.Role, name string) resource {
	e := sqstopology.FailureQueueOf(id, role, name, v.queues[name])
	e.Tags = v.tags[name]
	return resource{queue: name, id: id, role: role, failure: e, mismatch: v.mismatch(name, e.Attributes)}
}

func (v *regionState) workQueue(id sqstopology.Identity) resource {
	name := id.WorkQueueName()
	s := sqstopology.SpecOf(id, v.queues[name])
	s.Tags = v.tags[name]
	if target := v.queues[v.target(name)]; target != nil {
		s.DeadLetterRetention, s.DeadLetterMessageSize = target.Retention(), target.MaxMessageSize()
		if id.Custom() {
			s.DeadLetterKMSKey = target[sqstopology.AttrKMSKey]
		}
	}
	if parked := id.ParkedQueueName(); v.urls[parked] != "" {
		s.ParkedQueue = parked
	}
	return resource{queue: name, id: id, role: topology.RoleWork, spec: s, mismatch: v.mismatch(name, s.Attributes)}
}

// mismatch compares a live queue with the attributes that its resource computes.
func (v *regionState) mismatch(name string, compute func() (sqstopology.Attributes, error)) error {
	want, err := compute()
	if err != nil {
		return fmt.Errorf("a plan would reject it: %w", err)
	}
	if want[sqstopology.AttrPolicy] == "" {
		delete(want, sqstopology.AttrPolicy) // the provider leaves a policy alone that is not configured
	}
	var lines []string
	for _, d := range sqstopology.DiffAttributes(want, v.queues[name]) {
		lines = append(lines, d.String())
	}
	if len(lines) == 0 {
		return nil
	}
	return errors.New("a plan would change it: " + strings.Join(lines, "; "))
}
