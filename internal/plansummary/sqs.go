package plansummary

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

var sqsLayout = layout{
	computed: []string{"arn", "attributes", "queue_name", "url"},
	parts: []part{
		{
			kind: "queue", from: []string{"name", "queue_name", "attributes"},
			read: func(v value) objects {
				return single(cmp.Or(v.get("queue_name").text, v.get("name").text), v.get("attributes"))
			},
			diff: diffSQS, isMain: true, isMirror: true,

			created:   newRedrive,
			deleted:   lostWith(sqstopology.DeletionEffect),
			removed:   retiredQueue,
			destroyed: destroyedQueue("SQS refuses new messages"),
		},
		retired,
	},
	setLive: func(m *topology.Manifest, v value) {
		if attributes := v.get("attributes"); len(attributes.fields) > 0 && !attributes.hasUnknown() {
			sqstopology.SetLiveWorkQueue(m, attributes.settings())
		}
	},
}

// newRedrive states a new queue's maxReceiveCount, which dead_letter_via can raise far above the retries.
func newRedrive(r *resource, _ string) topology.Finding {
	_, count, redrives := sqstopology.Attributes(r.planned.get("attributes").settings()).RedriveTarget()
	if !redrives {
		return topology.Finding{}
	}

	effect := fmt.Sprintf("Its maxReceiveCount is %d.", count)
	if r.planned.get("dead_letter_via").text == string(sqstopology.ViaSend) {
		effect += fmt.Sprintf(" If other code than redeliver's consumer reads it, set dead_letter_via = %q.",
			sqstopology.ViaRedrive)
	}
	return topology.Finding{Effect: effect}
}

func diffSQS(_ *resource, _ string, from, to settings) []topology.Difference {
	differences := sqstopology.DiffAttributes(from, to)
	for i, d := range differences {
		if d.Key == sqstopology.AttrRedrivePolicy {
			differences[i].Want = describeRedrive(d.Want)
			differences[i].Live = describeRedrive(d.Live)
		}
	}
	return differences
}

// describeRedrive shortens a redrive policy to its count and its queue's name.
func describeRedrive(policy string) string {
	arn, count, ok := sqstopology.Attributes{sqstopology.AttrRedrivePolicy: policy}.RedriveTarget()
	if !ok {
		return policy
	}
	return fmt.Sprintf("%s after %d", arn[strings.LastIndex(arn, ":")+1:], count)
}
