package plansummary

import (
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// comparison has the three versions of a resource's objects of one kind.
type comparison struct {
	part
	r                      *resource
	applied, live, planned objects
	isUnknown              bool
}

func (r *resource) compare(p part, isEdited bool) comparison {
	c := comparison{part: p, r: r, applied: p.objectsIn(r.applied), live: p.objectsIn(r.live)}
	c.planned, c.isUnknown = r.plannedObjects(p)

	// An update without an edit repairs drift, also if an earlier refresh has already saved that drift in the state.
	isRepair := r.action == actionUpdate && !isEdited && !r.isImported && !r.get("manifest").isEdited()
	isSaved := maps.EqualFunc(c.applied, c.live, maps.Equal)
	if isRepair && isSaved && p.isMirror && !c.isUnknown {
		c.applied = p.objectsIn(r.planned)
	}

	for name, applied := range c.applied {
		if value := c.live[name][p.withdrawn]; value != "" && applied != nil && applied[p.withdrawn] == "" {
			applied[p.withdrawn] = value
		}
	}
	return c
}

// plannedObjects returns the planned objects of one kind. They are known even if a create leaves [part.chosen] to the
// apply. A replacement then has the live value for it.
func (r *resource) plannedObjects(p part) (planned objects, isUnknown bool) {
	isUnknown = r.isUnplanned || p.isUnknownIn(r.planned)
	creates := r.action == actionCreate || r.action == actionReplace
	isNamed := !slices.ContainsFunc(p.from, func(name string) bool { return r.planned.get(name).isUnknown })
	if !creates || p.chosen == "" || !isNamed || r.isUnplanned {
		return p.objectsIn(r.planned), isUnknown
	}

	planned = p.read(r.planned)
	for name, live := range p.objectsIn(r.live) {
		if planned[name] != nil && planned[name][p.chosen] == "" {
			planned[name][p.chosen] = live[p.chosen]
		}
	}
	return planned, false
}

func (c comparison) drift() []Drift {
	var found []Drift
	for _, name := range sortedKeys(c.applied, c.live) {
		switch {
		case c.applied[name] != nil && c.live[name] != nil:
			found = append(found, c.driftedSettings(name)...)
		case c.live[name] == nil && c.omitsChanged:
			f := c.deleted(c.r, name)
			f.Effect = "A deletion has this effect. " + f.Effect
			found = append(found, c.driftedObject(name, eventUnfit, f))
		case c.live[name] == nil && c.deleted != nil:
			found = append(found, c.driftedObject(name, eventDeleted, c.deleted(c.r, name)))
		case c.applied[name] == nil && c.added != "":
			found = append(found, c.driftedObject(name, eventAdded, topology.Finding{Effect: c.added}))
		}
	}
	return found
}

func (c comparison) driftedObject(name string, event Event, f topology.Finding) Drift {
	d := Drift{Object: Object{c.kind, name}, Change: Change{Effect: f.Effect, Loss: f.Loss}, Event: event}
	switch {
	case c.isUnknown:
		d.Outcome = outcomeUnknown
	case (c.planned[name] == nil) == (c.applied[name] == nil):
		d.Outcome = outcomeRepaired
	default:
		d.Outcome = outcomeKept
	}
	return d
}

func (c comparison) driftedSettings(name string) []Drift {
	var found []Drift
	for _, d := range c.differences(name, c.applied[name], c.live[name]) {
		outcome := outcomeOf(c.applied[name][d.Key], c.live[name][d.Key], c.planned[name][d.Key])
		switch {
		case c.isUnknown:
			outcome = outcomeUnknown
		case c.planned[name] == nil:
			outcome = outcomeSuperseded
		}

		found = append(found, Drift{Object{c.kind, name}, c.r.settingChange(d, d.Drift()), eventChanged, outcome})
	}
	return found
}

// differences has every key that differs, with the explanation of the broker's topology package if it has one.
func (c comparison) differences(name string, from, to settings) []topology.Difference {
	if maps.Equal(from, to) {
		return nil
	}

	var explained []topology.Difference
	if c.diff != nil {
		explained = c.diff(c.r, name, from, to)
	}
	return withUnexplained(explained, from, to)
}

// edits is differences from a live object to a planned one.
func (c comparison) edits(live, planned string) []topology.Difference {
	if c.edit == nil {
		return c.differences(planned, c.live[live], c.planned[planned])
	}
	return withUnexplained(c.edit(c.r, live, planned), c.live[live], c.planned[planned])
}

// withUnexplained returns a difference for each key that differs, and takes it from explained if it is there.
func withUnexplained(explained []topology.Difference, from, to settings) []topology.Difference {
	var found []topology.Difference
	for _, key := range sortedKeys(from, to) {
		if i := slices.IndexFunc(explained, func(d topology.Difference) bool { return d.Key == key }); i >= 0 {
			found = append(found, explained[i])
		} else if from[key] != to[key] {
			found = append(found, topology.Difference{Key: key, Want: from[key], Live: to[key]})
		}
	}
	return found
}

// changes says what the apply does to the objects.
func (c comparison) changes() []ObjectChange {
	switch {
	case c.r.isUnplanned:
		return nil
	case c.r.action == actionDelete, c.r.action == actionReplace:
		return c.destructions()
	case c.isUnknown:
		return nil
	}

	var created, removed, updated []ObjectChange
	for _, name := range sortedKeys(c.live, c.planned) {
		object := Object{c.kind, name}
		switch {
		case c.live[name] != nil && c.planned[name] != nil:
			updated = append(updated, c.update(name)...)
		case c.isImplied != nil && c.isImplied(c.r):
		case c.planned[name] == nil:
			removed = append(removed, ObjectChange{Object: object, Action: actionRemove}.with(c.removed.on(c.r, name)))
		case c.applied[name] == nil: // otherwise the drift says that it returns
			created = append(created, ObjectChange{Object: object, Action: actionCreate}.with(c.created.on(c.r, name)))
		}
	}

	successors := map[string]bool{}
	for i, change := range removed {
		if successor := c.successorOf(change.Name, created, removed); successor != "" {
			removed[i] = c.rename(change, successor)
			successors[successor] = true
		}
	}
	created = slices.DeleteFunc(created, func(change ObjectChange) bool { return successors[change.Name] })
	return slices.Concat(created, removed, updated)
}

// successorOf names the object that replaces a removed one, or returns "".
func (c comparison) successorOf(name string, created, removed []ObjectChange) string {
	if c.successor != nil {
		if successor := c.successor(c.r, name); successor != "" {
			return successor
		}
	}
	if c.isMain && len(created) == 1 && len(removed) == 1 {
		return created[0].Name
	}
	return ""
}

// rename turns a removal into a replacement. It lists only the new settings that lose messages, because many settings
// follow from the name.
func (c comparison) rename(change ObjectChange, successor string) ObjectChange {
	change.Action = actionReplace
	change.Successor = successor

	for _, d := range c.edits(change.Name, successor) {
		if d.Loses() {
			change.Settings = append(change.Settings, c.r.settingChange(d, d.Edit()))
		}
	}
	return change
}

// destructions returns what Terraform's delete or replacement does. Neither moves any messages.
func (c comparison) destructions() []ObjectChange {
	if c.destroyed == nil {
		return nil
	}

	var changes []ObjectChange
	for _, name := range sortedKeys(c.live, c.planned) {
		change := ObjectChange{Object: Object{c.kind, name}, Action: actionDelete}.with(c.destroyed(c.r, name))
		switch {
		case c.live[name] == nil:
			change = ObjectChange{Object: change.Object, Action: actionCreate}
		case c.planned[name] != nil:
			change.Action = actionRecreate
			change.Settings = c.editedSettings(name)
		}
		changes = append(changes, change)
	}
	return changes
}

// update returns nothing if the object stays, or if only its drift is repaired in place.
func (c comparison) update(name string) []ObjectChange {
	change := ObjectChange{Object: Object{c.kind, name}, Action: actionUpdate, Settings: c.editedSettings(name)}

	if c.needsRecreate != nil && c.needsRecreate(c.r, c.differences(name, c.planned[name], c.live[name])) {
		change.Action = actionRecreate
		change = change.with(c.recreated.on(c.r, name))
	} else if len(change.Settings) == 0 {
		return nil
	}
	return []ObjectChange{change}
}

// editedSettings leaves out a repair of drift, unless the restored value loses messages.
func (c comparison) editedSettings(name string) []Change {
	var changes []Change
	for _, d := range c.edits(name, name) {
		isRepair := c.applied[name] != nil && c.applied[name][d.Key] == c.planned[name][d.Key]
		if !isRepair || d.Loses() {
			changes = append(changes, c.r.settingChange(d, d.Edit()))
		}
	}
	return changes
}
