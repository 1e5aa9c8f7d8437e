package rabbitmq_test

import (
	"strings"

	"pgregory.net/rapid"

	search "github.com/redeliver/terraform-provider-redeliver/internal/suites/applysearch"
)

const (
	routePolicy    = policyType + ".route"
	fallbackPolicy = policyType + ".fallback"
	// ordersPattern also matches the topic after a rename.
	ordersPattern = `"^orders2?$"`
	policyRoute   = `"dead-letter-exchange" = ` + sharedDLX + `.name, "dead-letter-routing-key" = "dead.orders"`
)

func definition(settings ...string) string { return "{ " + strings.Join(settings, ", ") + " }" }

// policies moves the dead-letter route of the custom topic orders into a policy, which hides one without a route.
func (e estate) policies() estate {
	e.Resources[routePolicy] = search.Attributes{
		"name": `"route"`, "pattern": ordersPattern, "priority": "5", "definition": definition(policyRoute),
		"depends_on": "[" + sharedDLQ + "]",
	}
	e.Resources[fallbackPolicy] = search.Attributes{
		"name": `"fallback"`, "pattern": ordersPattern, "priority": "1",
		"definition": definition(`"overflow" = "reject-publish"`), "depends_on": "[" + sharedDLQ + "]",
	}
	delete(e.Resources[orders], "extra_arguments")
	e.Resources[orders]["depends_on"] = "[" + routePolicy + ", " + fallbackPolicy + "]"
	return e
}

// policyEdits include many that would lose messages, which the plan must refuse.
func policyEdits() table {
	return table{
		"name":     draw(5, rename),
		"vhost":    anyObject()["vhost"],
		"pattern":  search.OneOf(ordersPattern, `"^(orders2?|unused)$"`, `"^unused$"`).WithWeight(4),
		"apply_to": search.OneOf("", `"queues"`, `"exchanges"`, `"classic_queues"`, `"quorum_queues"`).WithWeight(4),
		"priority": search.OneOf("", "1", "5", "9", "2000").WithWeight(6),
		"definition": draw(10, func(t *rapid.T, at search.Target) []search.Change {
			return at.SetOther(t,
				definition(policyRoute),
				definition(policyRoute, `"max-length" = 100000`),
				definition(policyRoute, `"message-ttl" = 86400000`),
				definition(policyRoute, `"expires" = 1000`),
				definition(policyRoute, `"delivery-limit" = 100000`), // no classic queue gets such a policy
				definition(`"max-length" = 1`),
				definition(`"message-ttl" = 1`),
				definition(`"dead-letter-exchange" = `+sharedDLX+`.name`, `"dead-letter-routing-key" = "unbound"`),
				definition(`"no-such-setting" = 1`))
		}),
	}
}

func policyCases() map[string]search.Scenario {
	e := newEstate().custom("orders").policies()
	renamed := mustApply(search.Live, change(routePolicy, "name", `"route2"`))
	return map[string]search.Scenario{
		"kill the rename of a policy": scenario(e, interrupted(renamed, search.Kill, 1, false)),
		"displace a policy's route":   scenario(e, mayRefuse(search.Live, change(fallbackPolicy, "priority", "9"))),
	}
}
