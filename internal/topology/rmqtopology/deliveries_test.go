package rmqtopology

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/findingtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestDeliveryLimitWarning(t *testing.T) {
	t.Parallel()
	examples := findingtest.Collect(t, "RabbitMQ: delivery limits")
	for name, test := range map[string]struct {
		role              topology.Role
		version           string
		arguments, policy topology.Arguments
		warns             bool
	}{
		"default limit":   {topology.RoleDeadLetter, "4.3.6", nil, nil, true},
		"parked queue":    {topology.RoleParked, "4.0.5", nil, nil, true},
		"work queue":      {topology.RoleWork, "4.3.6", nil, nil, false},
		"no default":      {topology.RoleDeadLetter, "3.10.8", nil, nil, false},
		"low argument":    {topology.RoleDeadLetter, "3.10.8", topology.Arguments{ArgDeliveryLimit: int64(20)}, nil, true},
		"unlimited":       {topology.RoleDeadLetter, "4.3.6", topology.Arguments{ArgDeliveryLimit: int64(-1)}, nil, false},
		"high policy":     {topology.RoleDeadLetter, "4.3.6", nil, topology.Arguments{"delivery-limit": int64(1_000_000)}, false},
		"archive":         {topology.RoleDeadLetter, "4.3.6", topology.Arguments{ArgDeadLetterExchange: "archive"}, nil, false},
		"archive, policy": {topology.RoleDeadLetter, "4.3.6", nil, topology.Arguments{"dead-letter-exchange": "archive"}, false},
	} {
		d := Deliveries{Queue: Queue{Role: test.role, Name: "q", Type: Quorum, Arguments: test.arguments}, Policies: []Policy{{Name: "p", Definition: test.policy}}}
		examples.Add(d.Hazards(test.version)...)
		if got := fmt.Sprint(d.Hazards(test.version)); strings.Contains(got, "delivery limit of 20") != test.warns {
			t.Errorf("%s: the warning is %q", name, got)
		}
	}
}

// The expected limits were measured on RabbitMQ 3.10 and 4.3.
func TestALimitOverridesUnlimited(t *testing.T) {
	t.Parallel()
	limit := func(key string, n int64) topology.Arguments {
		if n == 0 {
			return nil
		}
		return topology.Arguments{key: n}
	}
	for _, test := range []struct {
		version                          string
		argument, policy, operator, want int64
	}{
		{"4.3.6", -1, 3, 0, 3},
		{"4.3.6", 3, -1, 0, 3},
		{"4.3.6", 0, -1, 3, 3},
		{"4.3.6", 0, 3, -1, 3},
		{"4.3.6", -1, 0, 3, 3},
		{"3.10.8", -1, 3, 0, 0},
	} {
		d := Deliveries{
			Queue: Queue{Name: "q", Type: Quorum, Arguments: limit(ArgDeliveryLimit, test.argument)},
			Policies: []Policy{
				{Name: "p", Definition: limit("delivery-limit", test.policy)},
				{Name: "o", Definition: limit("delivery-limit", test.operator), Operator: true},
			},
		}
		if got, isLimited := d.Limit(test.version); got != test.want || !isLimited || d.Check(test.version) == nil {
			t.Errorf("%+v: the limit is %d, %t", test, got, isLimited)
		}
	}
}
