package judge

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// PolicyDrift says what the edit or the deletion of a managed policy does to a vhost, with one finding for each object
// and setting. want is the policy as it was applied, and around has the live policies.
func PolicyDrift(want rmqtopology.Policy, v routes.VHost, around rmqtopology.Surroundings) (found []topology.Finding) {
	intended := slices.DeleteFunc(slices.Clone(around.Policies), func(p rmqtopology.Policy) bool {
		return !p.Operator && p.Name == want.Name
	})
	intended = append(intended, want.On(around.Version))

	for _, q := range v.Queues {
		before := rmqtopology.Version{Queue: q, Policies: intended, IsComplete: true}
		after := rmqtopology.Version{Queue: q, Policies: around.Policies, IsComplete: true}

		for _, d := range rmqtopology.Edit(before, after, around.Version) {
			d.Key = rmqtopology.PolicyKey(d.Key)
			f := d.Drift()
			f.Kind, f.Object = "Queue", q.Name
			found = append(found, f)
		}
	}

	before := routes.New(routes.VHost{Exchanges: v.Exchanges, Policies: intended})
	after := routes.New(routes.VHost{Exchanges: v.Exchanges, Policies: around.Policies})
	for _, e := range v.Exchanges {
		alternate := after.Alternate(e.Name)
		if e.Name == "" || alternate == before.Alternate(e.Name) {
			continue
		}

		f := topology.Finding{Severity: topology.SeverityError, Kind: "Exchange", Object: e.Name}
		f.Effect = fmt.Sprintf("Unroutable messages go to exchange %q.", alternate)
		if alternate == "" {
			f.Loss, f.Effect = topology.LossPossible, "The exchange drops unroutable messages."
		}
		found = append(found, f)
	}
	return found
}
