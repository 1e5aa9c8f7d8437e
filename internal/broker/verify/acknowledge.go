package verify

import (
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Acknowledge turns the named hazards into notes. A queue whose only drift is an acknowledged policy becomes [Present].
func (r *Report) Acknowledge(names []string) {
	var remaining []drift.Hazard
	for _, h := range r.Hazards {
		if !h.IsAcknowledged(names) {
			remaining = append(remaining, h)
			continue
		}

		r.Warnings = slices.DeleteFunc(r.Warnings, func(text string) bool { return text == h.String() })
		r.Tolerated = append(r.Tolerated, "Acknowledged: "+h.Effect)
	}
	r.Hazards = remaining

	for i := range r.Objects {
		r.Objects[i].acknowledgePolicies(names)
	}
}

func (o *Object) acknowledgePolicies(names []string) {
	if len(o.OverriddenBy) == 0 {
		return
	}

	o.OverriddenBy = slices.DeleteFunc(o.OverriddenBy, func(e rmqtopology.Effect) bool {
		return e.Hazard(o.Name).IsAcknowledged(names)
	})
	if len(o.OverriddenBy) == 0 && !topology.Breaking(o.Differences) {
		o.Status = Present
	}
}
