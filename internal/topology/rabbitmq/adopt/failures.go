package adopt

import (
	"regexp"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
)

const (
	deadWords   = `dlq|dlx|dead|dead[-_.]?letters?|poison|quarantine|parking[-_.]?lot|xq`
	errorWords  = deadWords + `|errors?|failed|failures?`
	parkedWords = `skipped|parked`
	separator   = `[-_.:]`
)

var (
	// deadName matches what people call only a dead-letter queue. failureName also matches names that events can have.
	deadName    = regexp.MustCompile(`(?i)(^|` + separator + `)(` + deadWords + `)($|` + separator + `)|dlq$`)
	failureName = regexp.MustCompile(deadName.String() + `|(^|` + separator + `)(` + errorWords + `)($|` + separator + `)`)
	// errorOf and parkedOf capture the work queue's name in that of a queue which applications publish failures to.
	errorOf  = regexp.MustCompile(`(?is)^(?:(.+)` + separator + `(?:` + errorWords + `)|(?:` + errorWords + `)` + separator + `(.+))$`)
	parkedOf = regexp.MustCompile(`(?is)^(.+)` + separator + `(?:` + parkedWords + `)$`)
)

// failureQueues are where a work queue's failed messages go.
type failureQueues struct {
	deadLetter, parked string
	// published: no route leads to the dead-letter queue. It was found by its name.
	published bool
}

func (v *VHost) findFailureQueues(names []string) {
	errors, parked := v.siblings(names, errorOf), v.siblings(names, parkedOf)
	for _, name := range names {
		if v.roles[name] == topology.RoleHold {
			continue
		}
		f := failureQueues{parked: parked[name]}
		if _, loops := v.loops[name]; !loops {
			f.deadLetter = likeliest(name, v.targets(name))
		}
		if f.deadLetter == "" && errors[name] != "" {
			f.deadLetter, f.published = errors[name], true
		}
		if f.parked == f.deadLetter {
			f.parked = ""
		}
		v.failures[name] = f
	}
	for _, name := range names {
		f := v.failures[name]
		// A queue that dead-letters in its turn, or that a delay queue feeds, is probably consumed.
		if _, onwards := v.Route(f.deadLetter); failureName.MatchString(f.deadLetter) || !onwards && !holdName.MatchString(name) {
			v.assign(f.deadLetter, topology.RoleDeadLetter)
		}
		v.assign(f.parked, topology.RoleParked)
		if _, onwards := v.Route(name); !onwards && deadName.MatchString(name) {
			v.assign(name, topology.RoleDeadLetter)
		}
	}
}

// assign gives a role to a queue that has none and that no hold queue routes back to.
func (v *VHost) assign(name string, role topology.Role) {
	_, loops := v.loops[name]
	if _, has := v.roles[name]; name != "" && !has && !loops && len(v.holds[name]) == 0 {
		v.roles[name] = role
	}
}

// siblings finds queues whose names add a word to another queue's name, by that name. A queue that is bound to one of the
// other's exchanges is left out: "payment.failed" next to "payment" may hold events.
func (v *VHost) siblings(names []string, pattern *regexp.Regexp) map[string]string {
	found := map[string]string{}
	for _, name := range names {
		match := pattern.FindStringSubmatch(name)
		if match == nil || v.roles[name] == topology.RoleHold {
			continue
		}
		work := strings.Join(match[1:], "")
		shared := slices.ContainsFunc(v.bindings[name], func(b rabbitmq.Binding) bool {
			return slices.ContainsFunc(v.bindings[work], func(other rabbitmq.Binding) bool { return other.Source == b.Source })
		})
		if found[work] == "" && (!shared || deadName.MatchString(name)) {
			found[work] = name
		}
	}
	return found
}

// likeliest picks the dead-letter queue from the queues that a work queue's dead letters reach.
func likeliest(work string, targets []string) string {
	for _, fits := range []func(string) bool{func(name string) bool { return strings.Contains(name, work) }, failureName.MatchString, func(string) bool { return true }} {
		if at := slices.IndexFunc(targets, fits); at >= 0 {
			return targets[at]
		}
	}
	return ""
}
