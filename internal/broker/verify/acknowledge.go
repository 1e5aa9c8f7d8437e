package verify

import (
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Acknowledge turns the named hazards into notes. A queue whose only drift is an acknowledged policy becomes [Present].
func (r *Report) Acknowledge(names []string) {
	var remaining []topology.Finding
	for _, h := range r.Hazards {
		if !h.IsAcknowledged(names) {
			remaining = append(remaining, h)
			continue
		}

		h.Fix = "This hazard is acknowledged."
		r.Tolerated = append(r.Tolerated, h)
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
