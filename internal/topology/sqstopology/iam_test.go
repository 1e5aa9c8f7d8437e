package sqstopology

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/topologytest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// allowed lists what a policy allows, as "action resource", with the condition where there is one.
func allowed(t *testing.T, document string) []string {
	t.Helper()
	var policy iamDocument
	if err := json.Unmarshal([]byte(document), &policy); err != nil {
		t.Fatal(err)
	}
	var out []string
	sids := map[string]bool{}
	for _, s := range policy.Statement {
		if s.Effect != "Allow" || s.Sid == "" || sids[s.Sid] || len(s.Action) == 0 || len(s.Resource) == 0 {
			t.Errorf("statement %+v", s)
		}
		sids[s.Sid] = true
		for _, action := range s.Action {
			for _, resource := range s.Resource {
				text := action + " " + resource
				if len(s.Condition) > 0 {
					text += " " + fmt.Sprint(s.Condition)
				}
				out = append(out, text)
			}
		}
	}
	return out
}

func TestIAMPolicy(t *testing.T) {
	t.Parallel()
	const here = "arn:aws:sqs:eu-central-1:123456789012:"
	receiving := func(queue string) []string {
		return []string{"sqs:ReceiveMessage " + here + queue, "sqs:DeleteMessage " + here + queue, "sqs:ChangeMessageVisibility " + here + queue}
	}
	with := func(change func(*Spec)) topology.Manifest {
		s := plain(t)
		change(&s)
		return manifestOf(t, s)
	}
	key := func(key string) topology.Manifest { return with(func(s *Spec) { s.KMSKey = key }) }
	sending := with(func(s *Spec) { s.DeadLetterVia, s.ParkedQueue = ViaSend, "orders-parked" })
	const exactKey = "arn:aws:kms:eu-central-1:123456789012:key/k"
	for name, tc := range map[string]struct {
		manifest topology.Manifest
		role     topology.AccessRole
		want     []string
		notes    []string
	}{
		"consumer":                 {with(func(*Spec) {}), topology.AccessConsumer, receiving("orders"), nil},
		"consumer, parks":          {with(func(s *Spec) { s.ParkedQueue = "bad" }), topology.AccessConsumer, receiving("orders"), nil},
		"consumer, sends":          {sending, topology.AccessConsumer, append(receiving("orders"), "sqs:SendMessage "+here+"orders-dlq", "sqs:SendMessage "+here+"orders-parked"), []string{`"orders-dlq"`, `"orders-parked"`, "kms:GenerateDataKey"}},
		"consumer, a key":          {key("k"), topology.AccessConsumer, append(receiving("orders"), "kms:Decrypt "+exactKey), nil},
		"consumer, key ARN":        {key("arn:aws:kms:eu-west-1:999999999999:key/x"), topology.AccessConsumer, append(receiving("orders"), "kms:Decrypt arn:aws:kms:eu-west-1:999999999999:key/x"), nil},
		"consumer, alias":          {key("alias/shop"), topology.AccessConsumer, append(receiving("orders"), "kms:Decrypt arn:aws:kms:eu-central-1:123456789012:key/* map[ForAnyValue:StringEquals:map[kms:ResourceAliases:alias/shop]]"), nil},
		"consumer, alias of":       {key("arn:aws:kms:eu-west-1:999999999999:alias/shop"), topology.AccessConsumer, append(receiving("orders"), "kms:Decrypt arn:aws:kms:eu-west-1:999999999999:key/* map[ForAnyValue:StringEquals:map[kms:ResourceAliases:alias/shop]]"), nil},
		"consumer, AWS's":          {key("alias/aws/sqs"), topology.AccessConsumer, receiving("orders"), nil},
		"consumer, sends to a key": {with(func(s *Spec) { s.DeadLetterVia, s.DeadLetterKMSKey = ViaSend, "k" }), topology.AccessConsumer, append(receiving("orders"), "sqs:SendMessage "+here+"orders-dlq", "kms:GenerateDataKey "+exactKey, "kms:Decrypt "+exactKey), []string{`"orders-dlq"`}},
		"lambda": {sending, AccessLambda, append(receiving("orders"), "sqs:GetQueueAttributes "+here+"orders",
			"sqs:SendMessage "+here+"orders-dlq", "sqs:SendMessage "+here+"orders-parked",
		), []string{`"orders-dlq"`, `"orders-parked"`, "logs", "kms:GenerateDataKey"}},
		"publisher": {
			with(func(*Spec) {}), topology.AccessPublisher, []string{"sqs:SendMessage " + here + "orders"}, nil,
		},
		"publisher, a key": {key("k"), topology.AccessPublisher, []string{
			"sqs:SendMessage " + here + "orders", "kms:GenerateDataKey " + exactKey, "kms:Decrypt " + exactKey,
		}, nil},
		"operator": {sending, topology.AccessOperator, slices.Concat(
			receiving("orders-dlq"), []string{"sqs:StartMessageMoveTask " + here + "orders-dlq", "sqs:CancelMessageMoveTask " + here + "orders-dlq", "sqs:ListMessageMoveTasks " + here + "orders-dlq", "sqs:ListDeadLetterSourceQueues " + here + "orders-dlq", "sqs:PurgeQueue " + here + "orders-dlq"},
			receiving("orders-parked"), []string{"sqs:PurgeQueue " + here + "orders-parked", "sqs:SendMessage " + here + "orders"},
			[]string{"sqs:GetQueueAttributes " + here + "orders", "sqs:GetQueueAttributes " + here + "orders-dlq", "sqs:GetQueueAttributes " + here + "orders-parked"},
		), []string{"receives its messages", `"orders-parked"`, "kms:Decrypt to receive"}},
		"operator, nothing": {with(func(s *Spec) { s.DeadLetterQueue, s.AllowMessageLoss = "", true }), topology.AccessOperator, []string{"sqs:GetQueueAttributes " + here + "orders"}, []string{"nothing to inspect"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			document, notes, err := IAMPolicy(tc.manifest, tc.role)
			if err != nil {
				t.Fatal(err)
			}
			if got := allowed(t, document); !slices.Equal(got, tc.want) {
				t.Errorf("allowed %q\nwant %q", got, tc.want)
			}
			if len(notes) != len(tc.notes) {
				t.Fatalf("notes %q", notes)
			}
			for i, note := range tc.notes {
				if !strings.Contains(notes[i], note) || !strings.HasSuffix(notes[i], ".") {
					t.Errorf("note %q does not say %q", notes[i], note)
				}
			}
			if canonical, err := CanonicalPolicy(document); err != nil || canonical == "" {
				t.Errorf("the document is no policy: %v", err)
			}
		})
	}
}

func TestIAMPolicyRefused(t *testing.T) {
	t.Parallel()
	_, _, err := IAMPolicy(manifestOf(t, plain(t)), "admin")
	topologytest.ExpectError(t, err, `"admin"`, `"consumer", "publisher", "operator"`)
	_, _, err = IAMPolicy(topology.Manifest{Topic: "orders", Broker: "rabbitmq"}, topology.AccessConsumer)
	topologytest.ExpectError(t, err, `"orders"`, "RabbitMQ", "build_permissions")
	_, err = rmqtopology.Permissions(manifestOf(t, plain(t)), topology.AccessConsumer)
	topologytest.ExpectError(t, err, `"orders"`, "Amazon SQS", "build_iam_policy")
}
