package sqstopology_test

import (
	"slices"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/findingtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

func TestAudit(t *testing.T) {
	t.Parallel()
	examples := findingtest.Collect(t, "SQS: audit")
	const redrive = `{"deadLetterTargetArn":"arn:aws:sqs:eu-west-1:123456789012:dlq","maxReceiveCount":7}`
	source, hour := sqstopology.Attributes{sqstopology.AttrRedrivePolicy: redrive}, sqstopology.Attributes{sqstopology.AttrRetention: "3600"}
	for name, tc := range map[string]struct {
		queue, target sqstopology.Attributes
		want          []topology.Rule
	}{
		"no redrive policy": {sqstopology.Attributes{}, nil, nil},
		"AWS defaults":      {source, sqstopology.Attributes{}, nil},
		"missing target":    {source, nil, []topology.Rule{sqstopology.RuleTargetMissing}},
		"denied": {
			source,
			sqstopology.Attributes{sqstopology.AttrRedriveAllowPolicy: `{"redrivePermission":"denyAll"}`},
			[]topology.Rule{sqstopology.RuleRedriveDenied},
		},
		"shorter retention": {source, hour, []topology.Rule{sqstopology.RuleRetentionShorter}},
		"FIFO":              {sqstopology.Attributes{sqstopology.AttrRedrivePolicy: redrive, sqstopology.AttrFIFO: "true"}, hour, nil},
		"long retries": {
			sqstopology.Attributes{
				sqstopology.AttrRedrivePolicy:     redrive,
				sqstopology.AttrVisibilityTimeout: "43200",
			},
			sqstopology.Attributes{},
			[]topology.Rule{sqstopology.RuleRetentionShort},
		},
	} {
		got := sqstopology.Audit("orders", tc.queue, tc.target)
		examples.Add(got...)
		if !slices.EqualFunc(got, tc.want,
			func(f topology.Finding, rule topology.Rule) bool { return f.Rule == rule && f.Object == "orders" }) {
			t.Errorf("%s: got %+v, want %q", name, got, tc.want)
		}
	}
}
