package sqstopology_test

import (
	"slices"
	"strings"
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
	sized := func(bytes string) sqstopology.Attributes {
		return sqstopology.Attributes{sqstopology.AttrMaxMessageSize: bytes}
	}
	withLargestSize := sized("1048576")
	withLargestSize[sqstopology.AttrRedrivePolicy] = redrive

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
		"FIFO": {
			sqstopology.Attributes{sqstopology.AttrRedrivePolicy: redrive, sqstopology.AttrFIFO: "true"}, hour, nil,
		},
		"smaller messages":     {source, sized("1024"), []topology.Rule{"dlq-message-size"}},
		"the old default size": {withLargestSize, sized("262144"), nil},
		"target redrives": {
			source,
			sqstopology.Attributes{sqstopology.AttrRedrivePolicy: strings.Replace(redrive, ":dlq", ":archive", 1)},
			[]topology.Rule{"dlq-redrives"},
		},
		"a second stage of retries": {
			sqstopology.Attributes{sqstopology.AttrRedrivePolicy: strings.Replace(redrive, ":dlq", ":slow", 1)},
			source, nil,
		},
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

func TestAuditAccess(t *testing.T) {
	t.Parallel()
	deny := func(action, rest string) string {
		return `{"Effect":"Deny","Principal":"*","Resource":"*","Action":"sqs:` + action + `"` + rest + `}`
	}

	for statements, want := range map[string]string{
		deny("*", `,"Condition":{"Bool":{"aws:SecureTransport":"false"}}`): "",
		deny("SendMessage", "") + "," + deny("DeleteMessage", ""):          "policy-denies:orders",
	} {
		queue := sqstopology.Attributes{
			"QueueArn":             "arn:aws:sqs:eu-west-1:123456789012:orders",
			sqstopology.AttrPolicy: `{"Statement":[` + statements + `]}`,
		}

		got := ""
		for _, f := range sqstopology.AuditAccess("orders", queue) {
			got += f.AuditID()
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", statements, got, want)
		}
	}
}
