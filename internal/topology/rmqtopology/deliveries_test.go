package rmqtopology

import (
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestDeliveryLimitWarning(t *testing.T) {
	t.Parallel()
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
		if got := d.Warning(test.version); strings.Contains(got, "delivery limit of 20") != test.warns {
			t.Errorf("%s: the warning is %q", name, got)
		}
	}
}
