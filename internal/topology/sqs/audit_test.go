package sqs_test

import (
	"slices"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqs"
)

func TestAudit(t *testing.T) {
	t.Parallel()
	const redrive = `{"deadLetterTargetArn":"arn:aws:sqs:eu-west-1:123456789012:dlq","maxReceiveCount":7}`
	source, hour := sqs.Attributes{sqs.AttrRedrivePolicy: redrive}, sqs.Attributes{sqs.AttrRetention: "3600"}
	for name, tc := range map[string]struct {
		queue, target sqs.Attributes
		want          []topology.AuditRule
	}{
		"no redrive policy": {sqs.Attributes{}, nil, nil},
		"AWS defaults":      {source, sqs.Attributes{}, nil},
		"missing target":    {source, nil, []topology.AuditRule{sqs.RuleTargetMissing}},
		"denied":            {source, sqs.Attributes{sqs.AttrRedriveAllowPolicy: `{"redrivePermission":"denyAll"}`}, []topology.AuditRule{sqs.RuleRedriveDenied}},
		"shorter retention": {source, hour, []topology.AuditRule{sqs.RuleRetentionShorter}},
		"FIFO":              {sqs.Attributes{sqs.AttrRedrivePolicy: redrive, sqs.AttrFIFO: "true"}, hour, nil},
		"long retries":      {sqs.Attributes{sqs.AttrRedrivePolicy: redrive, sqs.AttrVisibilityTimeout: "43200"}, sqs.Attributes{}, []topology.AuditRule{sqs.RuleRetentionShort}},
	} {
		got := sqs.Audit("orders", tc.queue, tc.target)
		if !slices.EqualFunc(got, tc.want, func(f topology.Finding, rule topology.AuditRule) bool { return f.Rule == rule && f.Object == "orders" }) {
			t.Errorf("%s: got %+v, want %q", name, got, tc.want)
		}
	}
}
