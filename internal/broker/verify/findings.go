package verify

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// Findings returns all that the report says about objects. Missing and drifted objects are errors.
func (r Report) Findings() []topology.Finding {
	var found []topology.Finding
	add := func(severity topology.Severity, list []topology.Finding) {
		for _, f := range list {
			f.Severity = severity
			found = append(found, f)
		}
	}

	for _, o := range r.Objects {
		add(topology.SeverityError, o.findings())
	}
	add(topology.SeverityWarning, r.warnings())
	add(topology.SeverityNote, r.Tolerated)

	names := r.names()
	for i := range found {
		found[i].Topic, found[i].Scope = r.Topic, r.VHost
		found[i].Related = slices.Concat(found[i].Related, names)
	}
	return found
}

func (r Report) names() (names []string) {
	for _, o := range r.Objects {
		names = append(names, o.Name)
	}
	return names
}

// Warnings describes the hazards and cautions, without the hazards that an object shows.
func (r Report) Warnings() []string { return each.Map(r.warnings(), topology.Finding.String) }

func (r Report) warnings() []topology.Finding {
	hazards := slices.DeleteFunc(slices.Clone(r.Hazards), r.showsAtObject)
	return append(hazards, r.Cautions...)
}

func (r Report) showsAtObject(hazard topology.Finding) bool {
	for _, o := range r.Objects {
		for _, e := range o.OverriddenBy {
			if o.Name == hazard.Object && e.Hazard(o.Name).ID() == hazard.ID() {
				return true
			}
		}
	}
	return false
}

// findings describes an object's absence, its differences that change message handling, and its policy overrides.
func (o Object) findings() (found []topology.Finding) {
	if o.Status == Missing {
		f := o.Absence
		f.Cause = fmt.Sprintf("The %s does not exist.", o.Kind)
		f.Fix = "Run terraform apply to create it."
		found = append(found, f)
	}

	for _, d := range o.Differences {
		if topology.Breaking([]topology.Difference{d}) {
			found = append(found, d.Drift())
		}
	}
	for _, e := range o.OverriddenBy {
		found = append(found, e.Hazard(o.Name))
	}

	for i := range found {
		found[i].Kind, found[i].Object = o.noun(), o.Name
	}
	return found
}

func (o Object) noun() string {
	if o.Kind == Queue && o.Role != "" {
		return o.Role.Text()
	}
	return string(o.Kind)
}
