package plansummary

import (
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/manifestdiff"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// attribute is an attribute, or a field of one such as "retry.delays". A list is one attribute.
type attribute struct {
	versions
	path string
}

// attributes returns what a configuration can set, without what the summary shows in another way.
func (r *resource) attributes() []attribute {
	var all []attribute
	for _, name := range r.fieldNames() {
		if !r.isDerived(name) {
			all = append(all, attribute{r.get(name), name}.flatten()...)
		}
	}
	return all
}

func (r *resource) isDerived(name string) bool {
	switch name {
	case "hold_queues":
		return r.get("retry").get("delays").isEdited()
	case "tags_all":
		return r.get("tags").isEdited() || r.get("tags").hasDrifted() || r.get("tags").isSensitive()
	case "bindings":
		areObjects := r.action != actionReplace && !r.planned.get(name).hasUnknown()
		return hasConventionalBindings(r) || areObjects
	}
	return slices.Contains(computedEverywhere, name) || slices.Contains(r.computed, name)
}

func (a attribute) flatten() []attribute {
	names := a.fieldNames()
	if len(names) == 0 || a.planned.isUnknown || a.isWhollySensitive() {
		return []attribute{a}
	}

	var fields []attribute
	for _, name := range names {
		fields = append(fields, attribute{a.get(name), a.path + "." + name}.flatten()...)
	}
	return fields
}

// isEdited is false for a value that the apply only restores, and for drift that the apply keeps.
func (v versions) isEdited() bool {
	planned := show(v.planned)
	return planned != show(v.applied) && planned != show(v.live)
}

func (v versions) hasDrifted() bool { return show(v.applied) != show(v.live) }

// show formats an attribute. In a list of grants, it names the topic in place of each manifest.
func show(v value) string {
	isGrant := func(item value) bool { return !item.fields["roles"].isNull() }
	if !slices.ContainsFunc(v.items, isGrant) {
		return v.String()
	}

	return value{items: each.Map(v.items, func(grant value) value {
		topic := value{isUnknown: true}
		if m, err := brokers.All.Decode([]byte(grant.get("manifest").text)); err == nil {
			topic = valueOf(m.Topic)
		}
		return value{fields: map[string]value{"topic": topic, "roles": grant.get("roles")}}
	})}.String()
}

func (a attribute) changeTo(v value) Change {
	change := Change{Setting: a.path, Old: show(a.applied), New: show(v)}
	if a.isSensitive() {
		return change.hidden()
	}
	return change
}

func (r *resource) edits() []Change {
	if r.planned.isNull() || r.action == actionNone {
		return nil
	}

	var edits []Change
	for _, a := range r.attributes() {
		if r.live.isNull() {
			a.live = a.applied
		}

		isOff := r.applied.isNull() && !a.isSensitive() && slices.Contains([]string{"false", "{}"}, show(a.planned))
		if a.isEdited() && !isOff {
			edits = append(edits, r.editOf(a))
		}
	}
	return edits
}

func (r *resource) editOf(a attribute) Change {
	change := a.changeTo(a.planned)
	if !r.live.isNull() {
		f := r.editEffects[a.path].on(r, a.path)
		change.Effect, change.Loss = f.Effect, f.Loss
	}
	return change
}

// attributeDrift returns the drift that the objects do not show. A refresh writes a drifted setting into the attribute
// that configures it, too.
func (r *resource) attributeDrift(ofObjects []Drift) []Drift {
	if r.live.isNull() {
		return nil
	}
	hasChangedSettings := slices.ContainsFunc(ofObjects, func(d Drift) bool { return d.Event == eventChanged })

	var found []Drift
	for _, a := range r.attributes() {
		name, _, _ := strings.Cut(a.path, ".")
		if !a.hasDrifted() || hasChangedSettings && !slices.Contains(unmirrored, name) {
			continue
		}

		outcome := outcomeOf(show(a.applied), show(a.live), show(a.planned))
		switch {
		case r.isUnplanned, a.planned.hasUnknown():
			outcome = outcomeUnknown
		case r.planned.isNull():
			outcome = outcomeSuperseded
		}
		found = append(found, Drift{Change: a.changeTo(a.live), Event: eventChanged, Outcome: outcome})
	}
	return found
}

func outcomeOf(applied, live, planned string) Outcome {
	switch planned {
	case live:
		return outcomeKept
	case applied:
		return outcomeRepaired
	}
	return outcomeSuperseded
}

// manifestEdits explains an update that comes from the provider block, such as from another JetStream domain.
func (r *resource) manifestEdits() []Change {
	before, after, err := r.manifests()
	if err != nil || r.hasSensitiveSettings() {
		return nil
	}

	return each.Map(manifestdiff.Between(before, after), func(c manifestdiff.Change) Change {
		return Change{Setting: "manifest." + c.What, Old: c.Old, New: c.New, Effect: c.Meaning}
	})
}

func (r *resource) describeQuietUpdate() string {
	changed := slices.DeleteFunc(r.fieldNames(), func(name string) bool {
		return r.live.get(name).String() == r.planned.get(name).String()
	})
	if len(changed) == 0 {
		return "No value changes."
	}
	return "Only computed values change, in " + strings.Join(changed, ", ") + "."
}
