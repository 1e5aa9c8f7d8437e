package judge

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// PolicyDrift says what the edit or the deletion of a managed policy does to a vhost, with one line for each
// object and setting. want is the policy as it was applied, and around has the live policies.
func PolicyDrift(want rmqtopology.Policy, v routes.VHost, around rmqtopology.Surroundings) (lines []string) {
	intended := slices.DeleteFunc(slices.Clone(around.Policies), func(p rmqtopology.Policy) bool {
		return !p.Operator && p.Name == want.Name
	})
	intended = append(intended, want.On(around.Version))

	for _, q := range v.Queues {
		live := rmqtopology.LiveQueue{
			Name: q.Name, Type: q.Type, Durable: true,
			Arguments:    q.EffectiveSettings(around.Policies, ""),
			Surroundings: around,
		}
		q.Arguments = q.EffectiveSettings(intended, "")

		for _, d := range rmqtopology.DiffQueue(q, live) {
			d.Key = rmqtopology.PolicyKey(d.Key)
			lines = append(lines, fmt.Sprintf("queue %q: %s", q.Name, d))
		}
	}

	before := routes.New(routes.VHost{Exchanges: v.Exchanges, Policies: intended})
	after := routes.New(routes.VHost{Exchanges: v.Exchanges, Policies: around.Policies})
	for _, e := range v.Exchanges {
		switch alternate := after.Alternate(e.Name); {
		case e.Name == "" || alternate == before.Alternate(e.Name):
		case alternate == "":
			lines = append(lines, fmt.Sprintf("exchange %q: it drops unroutable messages", e.Name))
		default:
			lines = append(lines, fmt.Sprintf("exchange %q: unroutable messages go to exchange %q", e.Name, alternate))
		}
	}
	return lines
}
