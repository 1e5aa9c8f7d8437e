package rmqtopology

import (
	"maps"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func ownPolicyOf(queue string, definition topology.Arguments) Policy {
	return Policy{
		Name: OwnPolicyName(queue), Pattern: "^" + queue + "$", Priority: ownPolicyPriority, Definition: definition,
	}
}

func TestLiveLimits(t *testing.T) {
	t.Parallel()
	type args = topology.Arguments
	const five = int64(5)
	host := args{"max-length": int64(9), "overflow": rejectPublish}

	for name, test := range map[string]struct {
		role             topology.Role
		own, other, want args
	}{
		"a limit":       {role: topology.RoleWork, own: args{"max-length": five}, want: args{ArgMaxLength: five}},
		"a route too":   {role: topology.RoleWork, own: args{"max-length": five, "dead-letter-exchange": "x"}},
		"a hold queue":  {role: topology.RoleHold, own: args{"message-ttl": five}},
		"a limit of 0":  {role: topology.RoleWork, own: args{"max-length": int64(0)}},
		"no attribute":  {role: topology.RoleParked, own: args{"max-length-bytes": five}},
		"equal to host": {role: topology.RoleWork, own: host, other: host, want: args{ArgMaxLength: int64(9)}},
		"its overflow": {
			role: topology.RoleParked,
			own:  args{"max-length": five, "overflow": rejectPublish},
			want: args{ArgMaxLength: five},
		},
		"copied keys": {
			role:  topology.RoleParked,
			own:   args{"message-ttl": five, "max-length": int64(9), "overflow": rejectPublish},
			other: host,
			want:  args{ArgMessageTTL: five},
		},
	} {
		policies := []Policy{ownPolicyOf("q", test.own)}
		if test.other != nil {
			policies = append(policies, Policy{Name: "host", Pattern: ".*", Definition: test.other})
		}

		got := Queue{Role: test.role, Name: "q", Type: Quorum}.LiveLimits(topology.Redeliver, policies)
		if !maps.Equal(got, test.want) {
			t.Errorf("%s: the limits are %v, want %v", name, got, test.want)
		}
	}
}

// An advised policy that repeated the retention would keep it after the attribute is removed.
func TestAdviceForADeliveryLimitOmitsTheRetention(t *testing.T) {
	t.Parallel()
	own := ownPolicyOf("q", topology.Arguments{"message-ttl": int64(5)})
	d := Deliveries{
		VHost:    "/",
		Queue:    Queue{Role: topology.RoleDeadLetter, Name: "q", Type: Quorum},
		Policies: []Policy{own},
		Policy:   own.Name,
	}

	advice := d.advice("4.3.0")
	if strings.Contains(advice, "message-ttl") || !strings.Contains(advice, "--priority 0") {
		t.Errorf("the advice is: %s", advice)
	}
}
