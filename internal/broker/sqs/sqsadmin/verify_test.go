package sqsadmin

import (
	"context"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// TestFailureQueuesOfSQS: the manifest has no attributes of dead-letter and parked queues, so they are judged by their
// effect on messages.
func TestFailureQueuesOfSQS(t *testing.T) {
	t.Parallel()
	spec := sqstopology.Spec{
		Identity:        sqstopology.Identity{Topic: "orders", Region: "eu-central-1", Account: "123456789012"},
		DeadLetterQueue: "orders-dlq", ParkedQueue: "orders-parked", Retry: topology.RetryPolicy{Strategy: topology.InPlace},
	}
	m, err := spec.Manifest()
	if err != nil {
		t.Fatal(err)
	}
	kept := func(more sqstopology.Attributes) sqstopology.Attributes {
		out := sqstopology.Attributes{sqstopology.AttrRetention: "1209600"}
		for name, value := range more {
			out[name] = value
		}
		return out
	}
	allow := func(policy string) sqstopology.Attributes {
		return kept(sqstopology.Attributes{sqstopology.AttrRedriveAllowPolicy: policy})
	}
	for name, test := range map[string]struct {
		dead, parked sqstopology.Attributes
		want         string // of the first difference of a dead-letter or parked queue
	}{
		"in order":         {kept(nil), kept(nil), ""},
		"all may":          {allow(`{"redrivePermission":"allowAll"}`), kept(nil), ""},
		"the work queue":   {allow(`{"redrivePermission":"byQueue","sourceQueueArns":["arn:aws:sqs:eu-central-1:123456789012:orders"]}`), kept(nil), ""},
		"another queue":    {allow(`{"redrivePermission":"byQueue","sourceQueueArns":["arn:aws:sqs:eu-central-1:123456789012:other"]}`), kept(nil), sqstopology.AttrRedriveAllowPolicy},
		"nobody":           {allow(`{"redrivePermission":"denyAll"}`), kept(nil), sqstopology.AttrRedriveAllowPolicy},
		"parked, nobody":   {kept(nil), allow(`{"redrivePermission":"denyAll"}`), ""},
		"another type":     {kept(nil), kept(sqstopology.Attributes{sqstopology.AttrFIFO: "true"}), sqstopology.AttrFIFO},
		"kept too shortly": {kept(sqstopology.Attributes{sqstopology.AttrRetention: "345599"}), kept(nil), sqstopology.AttrRetention},
		"parked briefly":   {kept(nil), kept(sqstopology.Attributes{sqstopology.AttrRetention: "60"}), ""},
		"as long":          {sqstopology.Attributes{}, sqstopology.Attributes{}, ""},
	} {
		live := map[string]sqstopology.Attributes{"orders": sqstopology.Attributes(m.WorkQueue.Attributes), "orders-dlq": test.dead, "orders-parked": test.parked}
		r, err := Verify(t.Context(), func(_ context.Context, q topology.ManifestQueue) (LiveQueue, error) {
			return LiveQueue{Attributes: live[q.Name]}, nil
		}, m)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, o := range r.Objects {
			if len(o.Differences) > 0 && got == "" {
				got = o.Differences[0].Key
			}
		}
		if got != test.want || r.AllPresent() != (test.want == "") {
			t.Errorf("%s: %q, want %q", name, got, test.want)
		}
	}
}
