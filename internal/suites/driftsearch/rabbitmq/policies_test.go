package rabbitmq

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/suites/driftsearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
)

const (
	userPolicy     = "policy"
	operatorPolicy = "operator policy"
)

var policyCollections = map[string]string{userPolicy: "policies", operatorPolicy: "operator-policies"}

// policy is another party's policy. With an effect it is a hazard, and otherwise it is tolerated.
type policy struct {
	definition table
	roles      roles
	effect     string
	prove      func(queue)
}

var policies = []policy{
	{table{"message-ttl": 1000}, roles{work, dead, parked}, "after 1s", expires},
	{table{"message-ttl": 1000}, roles{hold}, "wait 1s instead of 1h", expires},
	{table{"message-ttl": 7 * day}, roles{dead}, "after 7d", nil},
	{table{"expires": day}, allRoles, "with its messages after it is unused", nil},
	{table{"max-length": 2}, allRoles, "at most 2 messages", overflows},
	{table{"max-length-bytes": 20}, allRoles, "at most 20 bytes", overflows},
	{table{"overflow": "drop-head"}, roles{work, hold}, "at-most-once", nil},
	{table{"delivery-limit": 1}, roles{work, dead, parked}, "after 1 redeliver", leavesAfterOneRedelivery},
	{
		table{"delayed-retry-type": "all", "delayed-retry-min": day, "delayed-retry-max": day},
		roles{work},
		"waits 1d",
		nil,
	},

	// A host's generous limits.
	{table{"message-ttl": 28 * day}, roles{work, hold}, "", nil},
	{table{"max-length": 8_000_000}, roles{work, hold}, "", stores(1)},
	{table{"max-length": 8_000_000, "overflow": "reject-publish"}, failureRoles, "", stores(1)},
	{table{"delivery-limit": 2_000_000}, roles{work, hold, dead}, "", nil},
	{table{"consumer-timeout": day}, roles{work, dead}, "", nil},

	// The queue's arguments win.
	{table{"dead-letter-exchange": "amq.topic", "dead-letter-routing-key": "wrong"}, roles{work, hold}, "", reachesNext},
	{table{"dead-letter-strategy": "at-most-once"}, roles{work, hold}, "", nil},

	// No message is deleted, duplicated or stopped.
	{table{"dead-letter-exchange": "amq.topic"}, roles{dead}, "", stores(1)},
	{table{"consumer-disconnected-timeout": 60_000}, roles{work}, "", nil},
	{table{"queue-leader-locator": "balanced"}, roles{work}, "", nil},
	{table{"queue-master-locator": "client-local"}, roles{work}, "", nil},
	{table{"queue-mode": "lazy"}, roles{work}, "", nil},
	{table{"queue-version": 2}, roles{work}, "", nil},
	{table{"target-group-size": 1}, roles{work}, "", nil},
	{table{"max-in-memory-length": 1, "max-in-memory-bytes": 1}, roles{work}, "", stores(1)},
	{table{"max-age": "1s"}, roles{dead}, "", stores(1)},
	{table{"stream-filter-size-bytes": 32}, roles{work}, "", nil},
	{table{"stream-max-segment-size-bytes": 1_000_000}, roles{work}, "", nil},
	{table{
		"ha-mode": "exactly", "ha-params": 2, "ha-sync-mode": "automatic",
		"ha-promote-on-failure": "always", "ha-promote-on-shutdown": "always",
	}, roles{work}, "", nil},
}

// policyChanges sets each policy as a user's and as an operator's, if the broker offers its keys there.
func policyChanges(offered []string) (changes []change) {
	isMissing := func(setting string) bool {
		return !slices.Contains(offered, setting) || setting == "operator policy overflow"
	}

	for _, p := range policies {
		for _, role := range p.roles {
			for _, kind := range []string{userPolicy, operatorPolicy} {
				if c := p.on(role, kind); !slices.ContainsFunc(c.Settings, isMissing) {
					changes = append(changes, c)
				}
			}
		}
	}

	if !isMissing("policy consumer-timeout") {
		// The topic's longest delay no longer fits, which earlier releases refuse too.
		c := policy{definition: table{"consumer-timeout": 60_000}, effect: "consumer timeout"}.on(work, userPolicy)
		c.Refusal = "shortens the consumer timeout"
		c.Verify = warns
		c.Check = nil
		changes = append(changes, c)
	}

	if !isMissing("operator policy target-group-size") {
		// One node cannot have the replicas that would protect the messages. Earlier plans warn of that too.
		c := policy{definition: table{"target-group-size": 3}, effect: "fewer replicas"}.on(work, operatorPolicy)
		c.Verify = warns
		changes = append(changes, c)
	}
	return append(changes, threePolicies())
}

func (p policy) on(role topology.Role, kind string) change {
	collection := policyCollections[kind]
	c := change{
		Name: fmt.Sprint(role, " ", kind, " ", strings.TrimPrefix(fmt.Sprint(p.definition), "map")),
		Kind: drift.KindTolerated, Resources: standard.with(role), Effect: p.effect,
		Make:  on(role, func(q queue) { q.setPolicy(collection, p.definition) }),
		Prove: on(role, p.prove),
		Check: on(role, func(q queue) { q.v.request(q.t, http.MethodGet, collection, q.policyName(), nil) }),
	}
	for key := range p.definition {
		c.Settings = append(c.Settings, kind+" "+key)
	}

	if p.effect != "" {
		c.Kind = drift.KindHazard
		c.Verify = driftsearch.Fails // as in earlier releases
		if isRetention := role == dead && p.definition["message-ttl"] == 7*day; isRetention {
			c.Verify = warns // verify does not know whether the configuration manages the policy
		}
		c.Follow = on(role, func(q queue) { q.v.request(q.t, http.MethodDelete, collection, q.policyName(), nil) })
	}
	return c
}

func (q queue) policyName() string { return q.topic.Name + "-on-" + string(q.role) }

func (q queue) setPolicy(collection string, definition table) {
	q.v.request(q.t, http.MethodPut, collection, q.policyName(), table{
		"pattern": "^" + regexp.QuoteMeta(q.name) + "$", "apply-to": "queues", "priority": 5000, "definition": definition,
	})
}

var warningTitle = regexp.MustCompile(`(?m)^warning: (.*) \(.*\)$`)

// threePolicies needs three titles, because Terraform prints only the first warning of each title.
func threePolicies() change {
	return change{
		Name: "three policies", Kind: drift.KindHazard, Resources: standard.with(parked),
		Effect: "with its messages after it is unused", Verify: driftsearch.Fails,
		Make: on(work, func(q queue) {
			for _, role := range (roles{work, dead, parked}) {
				q.sibling(role).setPolicy("policies", table{"expires": day})
			}
		}),
		Check: on(work, func(q queue) {
			titles := map[string]bool{}
			for _, match := range warningTitle.FindAllStringSubmatch(q.topic.Said, -1) {
				titles[match[1]] = true
			}

			if len(titles) < 3 {
				q.t.Errorf("D1: Terraform folds these warnings:\n%s", q.topic.Said)
			}
		}),
	}
}
