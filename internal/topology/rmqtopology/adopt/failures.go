package adopt

import (
	"regexp"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// parkedOf extracts a work queue's name from the name of its parked queue.
var parkedOf = regexp.MustCompile(`(?is)^(.+)[-_.:](?:skipped|parked)$`)

// failureQueues are where a work queue's failed messages go.
type failureQueues struct {
	deadLetter, parked string
	// published is true if the dead-letter queue was found by its name, and no route reaches it.
	published bool
}

func (v *VHost) namesFailures(name string) bool { return v.hints[name].Failure || v.hints[name].Exit }

func (v *VHost) findFailureQueues(names []string) {
	byStem, parked := map[string][]string{}, map[string]string{}
	for _, name := range names {
		switch match := parkedOf.FindStringSubmatch(name); {
		case v.roles[name] == topology.RoleHold || v.Cycles(name):
		case match != nil:
			parked[match[1]] = name
		case v.namesFailures(name):
			byStem[v.hints[name].Stem] = append(byStem[v.hints[name].Stem], name)
		}
	}
	for _, name := range names {
		if v.roles[name] == topology.RoleHold {
			continue
		}
		f := failureQueues{parked: parked[name]}
		if !v.Cycles(name) && v.loops[name] == "" { // a queue in a cycle holds live work
			f.deadLetter = v.likeliest(name, v.targets(name))
		}
		if f.deadLetter == "" && !v.namesFailures(name) && !v.hints[name].Hold {
			f.deadLetter = v.errorQueue(name, byStem[v.hints[name].Stem])
			f.published = f.deadLetter != ""
		}
		if f.parked == f.deadLetter {
			f.parked = ""
		}
		v.failures[name] = f
	}
	for _, name := range names {
		f := v.failures[name]
		// A queue that has its own dead-letter route is probably consumed.
		if _, onwards := v.Route(f.deadLetter); v.namesFailures(f.deadLetter) || !onwards {
			v.assign(f.deadLetter, topology.RoleDeadLetter)
		}
		v.assign(f.parked, topology.RoleParked)
		if _, onwards := v.Route(name); !onwards && (v.hints[name].Failure || v.hints[name].Exit && v.hints[name].Stem == "") {
			v.assign(name, topology.RoleDeadLetter)
		}
	}
}

// Ambiguous reports whether a queue's dead letters reach several queues, and the one picked is not named for failures.
func (v *VHost) Ambiguous(work string) bool {
	return len(v.targets(work)) > 1 && !v.namesFailures(v.failures[work].deadLetter)
}

// Cycles reports whether a queue's dead letters can return to it through other queues.
func (v *VHost) Cycles(name string) bool { return len(v.routes.Cycle(v.settingsOf, name)) > 1 }

// assign gives a role to a queue that has none and that no hold queue routes back to.
func (v *VHost) assign(name string, role topology.Role) {
	if _, has := v.roles[name]; name != "" && !has && v.loops[name] == "" && len(v.holds[name]) == 0 && !v.Cycles(name) {
		v.roles[name] = role
	}
}

// errorQueue picks the queue that applications publish a work queue's failures to, from the queues that are named after
// it. A queue that shares an exchange with the work queue may hold events, as "payment.failed" next to "payment" does.
func (v *VHost) errorQueue(work string, named []string) string {
	for _, name := range named {
		shared := slices.ContainsFunc(v.bindings[name], func(b rmqtopology.Binding) bool {
			return slices.ContainsFunc(v.bindings[work], func(other rmqtopology.Binding) bool { return other.Source == b.Source })
		})
		if !shared || v.hints[name].Failure {
			return name
		}
	}
	return ""
}

// likeliest picks the dead-letter queue from the queues that a work queue's dead letters reach. It picks no queue that
// passes messages on for another attempt, and no work queue that a delay queue feeds.
func (v *VHost) likeliest(work string, targets []string) string {
	targets = slices.DeleteFunc(targets, func(name string) bool {
		_, onwards := v.Route(name)
		return !v.namesFailures(name) && (v.hints[work].Hold || onwards && v.hints[name].Hold) || v.roles[name] == topology.RoleHold
	})
	named := func(name string) bool { return strings.Contains(name, work) }
	for _, fits := range []func(string) bool{func(name string) bool { return named(name) && v.namesFailures(name) }, v.namesFailures, named, func(string) bool { return true }} {
		if at := slices.IndexFunc(targets, fits); at >= 0 {
			return targets[at]
		}
	}
	return ""
}
