package adopt

import (
	"regexp"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// parkedNamePattern extracts a work queue's name from the name of its parked queue.
var parkedNamePattern = regexp.MustCompile(`(?is)^(.+)[-_.:](?:skipped|parked)$`)

// failureQueues are where a work queue's failed messages go.
type failureQueues struct {
	deadLetter, parked string
	// isPublishedTo is true if the dead-letter queue was found by its name, and no route reaches it.
	isPublishedTo bool
}

// hasFailureName reports whether a queue's name suggests failed messages, either clearly (the hint Failure, as for
// "dlq") or weakly (the hint Exit, as for "error").
func (v *VHost) hasFailureName(name string) bool { return v.hints[name].Failure || v.hints[name].Exit }

// discountEventNames removes the hint Exit from work queues that are named after an event, such as "payment.failed".
// Only hold queues route to such a queue. It has a dead-letter route of its own, or a hold queue is named after it.
func (v *VHost) discountEventNames(names []string) {
	isRetried := map[string]bool{}
	getsFailures := map[string]bool{}
	for _, source := range names {
		for _, target := range v.deadLetterTargets(source) {
			_, hasRoute := v.Route(target)
			if !v.hints[source].Hold {
				getsFailures[target] = true
			} else if hasRoute || strings.Contains(source, target) {
				isRetried[target] = true
			}
		}
	}

	for name := range isRetried {
		if hints := v.hints[name]; !getsFailures[name] {
			hints.Exit = false
			v.hints[name] = hints
		}
	}
}

// findFailureQueues finds the dead-letter and parked queues of the named queues, and assigns their roles. It follows
// dead-letter routes first, and then compares stems. A stem is a name without its role words: "mail" for "mail-error".
func (v *VHost) findFailureQueues(names []string) {
	byStem, parked := map[string][]string{}, map[string]string{}
	for _, name := range names {
		switch match := parkedNamePattern.FindStringSubmatch(name); {
		case v.roles[name] == topology.RoleHold || v.Cycles(name):
		case match != nil:
			parked[match[1]] = name
		case v.hasFailureName(name):
			byStem[v.hints[name].Stem] = append(byStem[v.hints[name].Stem], name)
		}
	}
	for _, name := range names {
		if v.roles[name] == topology.RoleHold {
			continue
		}
		f := failureQueues{parked: parked[name]}
		// Pick a dead-letter target only outside a cycle. In a cycle, the targets have messages that will be retried.
		if !v.Cycles(name) && v.loopHolds[name] == "" {
			f.deadLetter = v.pickDeadLetterQueue(name, v.deadLetterTargets(name))
		}
		if f.deadLetter == "" && !v.hasFailureName(name) && !v.hints[name].Hold {
			f.deadLetter = v.errorQueue(name, byStem[v.hints[name].Stem])
			f.isPublishedTo = f.deadLetter != ""
		}
		if f.parked == f.deadLetter {
			f.parked = ""
		}
		v.failures[name] = f
	}
	for _, name := range names {
		f := v.failures[name]
		// A target with a dead-letter route of its own is probably a work queue. Give it the dead-letter role only if
		// its name suggests failures.
		if _, hasRoute := v.Route(f.deadLetter); v.hasFailureName(f.deadLetter) || !hasRoute {
			v.assignRole(f.deadLetter, topology.RoleDeadLetter)
		}
		v.assignRole(f.parked, topology.RoleParked)
		if _, hasRoute := v.Route(name); !hasRoute &&
			(v.hints[name].Failure || v.hints[name].Exit && v.hints[name].Stem == "") {
			v.assignRole(name, topology.RoleDeadLetter)
		}
	}
}

// Ambiguous reports whether a queue's dead letters reach several queues, and the name of the chosen dead-letter
// queue does not suggest failures.
func (v *VHost) Ambiguous(work string) bool {
	return len(v.deadLetterTargets(work)) > 1 && !v.hasFailureName(v.failures[work].deadLetter)
}

// Cycles reports whether a queue's dead letters can return to it through other queues.
func (v *VHost) Cycles(name string) bool { return len(v.routes.Cycle(v.settingsOf, name)) > 1 }

// assignRole gives a role to a queue that has none and that no hold queue routes back to.
func (v *VHost) assignRole(name string, role topology.Role) {
	if _, hasRole := v.roles[name]; name != "" && !hasRole && v.loopHolds[name] == "" &&
		len(v.holds[name]) == 0 && !v.Cycles(name) {
		v.roles[name] = role
	}
}

// errorQueue picks the queue that applications publish a work queue's failures to, from the queues that are named after
// it. A queue that shares an exchange with the work queue may hold events, as "payment.failed" next to "payment" does.
func (v *VHost) errorQueue(work string, candidates []string) string {
	for _, name := range candidates {
		sharesExchange := slices.ContainsFunc(v.bindings[name], func(b rmqtopology.Binding) bool {
			return slices.ContainsFunc(v.bindings[work], func(other rmqtopology.Binding) bool { return other.Source == b.Source })
		})
		if !sharesExchange || v.hints[name].Failure {
			return name
		}
	}
	return ""
}

// pickDeadLetterQueue picks the dead-letter queue from the queues that a work queue's dead letters reach. It
// picks no queue that passes messages on for another attempt, and no work queue that a delay queue feeds.
func (v *VHost) pickDeadLetterQueue(work string, targets []string) string {
	targets = slices.DeleteFunc(targets, func(name string) bool {
		_, hasRoute := v.Route(name)
		return !v.hasFailureName(name) && (v.hints[work].Hold || hasRoute && v.hints[name].Hold) ||
			v.roles[name] == topology.RoleHold
	})
	containsWorkName := func(name string) bool { return strings.Contains(name, work) }
	criteria := []func(string) bool{
		func(name string) bool { return containsWorkName(name) && v.hasFailureName(name) },
		v.hasFailureName,
		containsWorkName,
		func(string) bool { return true },
	}
	for _, criterion := range criteria {
		if at := slices.IndexFunc(targets, criterion); at >= 0 {
			return targets[at]
		}
	}
	return ""
}
