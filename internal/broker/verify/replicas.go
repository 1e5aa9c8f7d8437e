package verify

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// AcceptOneReplica is for a broker with one node, which cannot have more replicas. It turns an object's differences in
// these settings into warnings, if their live value is 1.
func (r *Report) AcceptOneReplica(o *Object, settings ...string) {
	o.Differences = slices.DeleteFunc(o.Differences, func(d topology.Difference) bool {
		isAccepted := d.Live == "1" && d.Want != "" && slices.Contains(settings, d.Key)
		if isAccepted {
			r.Caution(fmt.Sprintf("The broker has one node, so %s %q has %s=1 instead of %s.", o.Kind, o.Name, d.Key, d.Want))
		}
		return isAccepted
	})
}
