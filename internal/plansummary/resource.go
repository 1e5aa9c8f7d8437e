package plansummary

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// versions has a resource's or an attribute's value before the refresh, after the refresh, and after the apply.
type versions struct {
	applied, live, planned value
	// marks has the sensitive marks of all versions. A path that one version marks is sensitive in every version.
	marks []value
}

func (v versions) get(name string) versions {
	field := versions{applied: v.applied.get(name), live: v.live.get(name), planned: v.planned.get(name)}
	for _, mark := range v.marks {
		if !mark.isTrue() {
			mark = mark.get(name)
		}
		field.marks = append(field.marks, mark)
	}
	return field
}

// all returns the newest version first.
func (v versions) all() []value { return []value{v.planned, v.live, v.applied} }

func (v versions) fieldNames() []string {
	return sortedKeys(v.applied.fields, v.live.fields, v.planned.fields)
}

// name returns the newest string that is known.
func (v versions) name() string {
	for _, version := range v.all() {
		if version.text != "" {
			return version.text
		}
	}
	return v.planned.name()
}

// resource has all that a plan says about one instance of a resource.
type resource struct {
	versions
	resourceType
	address   string
	movedFrom string
	// provider tells the provider's aliases apart. It is "" if the configuration no longer has the resource.
	provider   string
	action     Action
	isImported bool
	isDeposed  bool
	// isUnplanned says that the plan failed before it had planned the resource, or has deferred it.
	isUnplanned bool
	// createsFirst says that a replacement has create_before_destroy.
	createsFirst bool
	sharedBy     []string
	// estate has all resources of the plan.
	estate estate
	// These functions remember their results, because every changed neighbour calls them.
	targetsByName func() []string
	policies      func() (live, planned []rmqtopology.Policy)
	plannedQueues func() []rmqtopology.Queue
}

// resourceSet has resources by their address and deposed key.
type resourceSet map[string]*resource

func (set resourceSet) at(id identity, deposed string) *resource {
	key := id.Address + " " + deposed
	if set[key] == nil {
		set[key] = &resource{
			resourceType: typeNamed(id.Type), address: id.Address, action: actionNone, isDeposed: deposed != "",
		}
	}
	return set[key]
}

// resources returns our resources in the order of their addresses. The unchanged ones tell which topics use a queue.
func (p planFile) resources() []*resource {
	set := resourceSet{}
	set.addState(p.PriorState.Values.Root)

	for _, c := range p.Drift {
		if c.isOurs() {
			set.addDrift(c)
		}
	}
	for _, r := range set {
		r.isUnplanned = p.Errored
	}

	for _, c := range p.Changes {
		if c.isOurs() {
			set.addChange(c)
		}
	}
	for _, deferred := range p.Deferred {
		if deferred.Change.isOurs() {
			r := set.addChange(deferred.Change)
			r.action = actionDefer
			r.isUnplanned = true
		}
	}
	for _, id := range p.Invocations {
		if id.isOurs() {
			set.at(id, "").action = actionInvoke
		}
	}

	providers := map[string]string{}
	p.Configuration.Root.listProviders("", providers)
	for _, r := range set {
		r.provider = providers[instanceKey.ReplaceAllString(r.address, "")]
		if r.applied.isNull() || r.isImported {
			r.applied = r.live
		}
	}

	resources := each.Map(sortedKeys(set), func(key string) *resource { return set[key] })
	all := newEstate(resources)
	for _, r := range resources {
		r.estate = all
		r.targetsByName = sync.OnceValue(r.decodeTargetsByName)
		r.policies = sync.OnceValues(r.decodePolicies)
		r.plannedQueues = sync.OnceValue(r.decodePlannedQueues)
	}
	return resources
}

// addState adds the refreshed state. A refresh-only or targeted plan lists unchanged resources nowhere else.
func (set resourceSet) addState(module stateModule) {
	for _, s := range module.Resources {
		if s.isOurs() {
			r := set.at(s.identity, s.Deposed)
			r.live = decodeValue(s.Values)
			r.planned = r.live
			r.marks = append(r.marks, decodeValue(s.Sensitive))
		}
	}

	for _, child := range module.Children {
		set.addState(child)
	}
}

func (set resourceSet) add(c resourceChange) *resource {
	r := set.at(c.identity, c.Deposed)
	r.marks = append(r.marks, decodeValue(c.Change.BeforeSensitive), decodeValue(c.Change.AfterSensitive))
	if c.PreviousAddress != "" && c.PreviousAddress != c.Address {
		r.movedFrom = c.PreviousAddress
	}
	return r
}

func (set resourceSet) addDrift(c resourceChange) {
	r := set.add(c)
	r.live = decodeValue(c.Change.After)
	r.planned = r.live

	// After a move from another provider's type, the refresh only fills in what the old state lacked.
	if r.movedFrom == "" || strings.Contains(r.movedFrom, c.Type+".") {
		r.applied = decodeValue(c.Change.Before)
	}
}

func (set resourceSet) addChange(c resourceChange) *resource {
	r := set.add(c)
	r.action = c.action()
	r.isImported = c.Change.Importing != nil
	r.isUnplanned = false
	r.createsFirst = r.action == actionReplace && c.Change.Actions[0] == string(actionCreate)
	r.live = decodeValue(c.Change.Before)
	r.planned = decodeValue(c.Change.After).withUnknown(decodeValue(c.Change.AfterUnknown))

	switch {
	case r.action == actionForget:
		r.planned = r.live
	case r.isForgotten(): // and created again
		r.applied = value{}
		r.live = value{}
	}
	return r
}

func (r *resource) isForgotten() bool {
	return strings.Contains(string(r.action), string(actionForget))
}

// instanceKey matches a key of count or for_each in an address.
var instanceKey = regexp.MustCompile(`\[(\d+|"(\\.|[^"\\])*")\]`)

func (m configModule) listProviders(prefix string, byAddress map[string]string) {
	for _, r := range m.Resources {
		byAddress[prefix+r.Address] = r.Provider
	}
	for name, call := range m.Calls {
		call.Module.listProviders(prefix+"module."+name+".", byAddress)
	}
}

// summarizeAll leaves out the resources to which nothing happens.
func summarizeAll(resources []*resource) []Resource {
	summaries := append([]Resource{}, each.Map(resources, (*resource).summarize)...)
	return slices.DeleteFunc(summaries, func(s Resource) bool {
		return s.Action == actionNone && s.MovedFrom == "" && !s.Imported && len(s.Drift) == 0
	})
}

func (r *resource) summarize() Resource {
	s := Resource{
		Address: r.address, Action: r.action, MovedFrom: r.movedFrom, Imported: r.isImported, Deposed: r.isDeposed,
		SharedBy: r.sharedBy, Edits: r.edits(), typeName: r.typeName,
	}

	isGone := false // a deleted queue takes its bindings or its consumer with it
	for _, p := range r.parts {
		c := r.compare(p, len(s.Edits) > 0)
		s.Objects = append(s.Objects, c.changes()...)

		if !isGone {
			s.Drift = append(s.Drift, c.drift()...)
			isGone = p.isMain && len(c.applied) > 0 && len(c.live) == 0
		}
	}
	s.Drift = append(s.Drift, r.attributeDrift(s.Drift)...)
	s.Notes = r.notes()

	if r.isPolicy() {
		r.addAffectedQueues(&s)
	}
	if r.createsFirst && r.keepsAName() {
		r.collide(&s)
	}

	if r.action == actionUpdate && len(s.Edits)+len(s.Drift)+len(s.Objects)+len(s.Notes) == 0 {
		s.Edits = r.manifestEdits()
		s.Notes = []string{r.describeQuietUpdate()}
	}
	return s
}

// keepsAName reports whether the resource has an object of the same name before and after the apply.
func (r *resource) keepsAName() bool {
	if r.get("vhost").isEdited() || len(r.parts) == 0 {
		return false
	}

	main := r.parts[0]
	if main.objectsIn(r.live) == nil && len(r.parts) > 1 { // a consumer or a group on an existing stream
		if r.get("stream").isEdited() {
			return false
		}
		main = r.parts[1]
	}

	live := main.objectsIn(r.live)
	planned, _ := r.plannedObjects(main)
	return len(sortedKeys(live, planned)) < len(live)+len(planned)
}

// collide corrects the summary of a replacement whose new resource meets the objects of the old one.
func (r *resource) collide(s *Resource) {
	if !r.planned.get("adopt_existing").isTrue() {
		s.Objects = nil
		s.Failure = "The apply will fail, because the new resource's objects exist already. The resource has " +
			"create_before_destroy, or inherits it from a dependent resource. Remove that setting."
		return
	}

	const adopted = "It is not recreated, because the resource has create_before_destroy and adopt_existing."
	for i, o := range s.Objects {
		if o.Action == actionRecreate {
			s.Objects[i] = ObjectChange{Object: o.Object, Action: actionAdopt, Settings: o.Settings, Effect: adopted}
		}
	}
}

func (r *resource) notes() []string {
	var notes []string
	if r.isForgotten() {
		notes = append(notes, "Terraform stops managing the existing objects, which stay on the broker.")
	}
	if r.action == actionUpdate && r.live.get("migrating").isTrue() {
		notes = append(notes, "The apply finishes an interrupted change.")
	}

	hasUnknownPart := slices.ContainsFunc(r.parts, func(p part) bool { return p.isUnknownIn(r.planned) })
	if hasUnknownPart && !r.live.isNull() {
		notes = append(notes, "Some changes on the broker, and their effect on messages, are unknown until the apply.")
	}
	return notes
}
