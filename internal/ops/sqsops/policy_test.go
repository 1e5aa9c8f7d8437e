package sqsops

import (
	"errors"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// TestOperatorPolicy: what build_iam_policy allows an operator covers every request that the command makes,
// except one optional read of each queue's tags.
func TestOperatorPolicy(t *testing.T) {
	t.Parallel()
	service := fake.New()
	server := httptest.NewServer(service)
	t.Cleanup(server.Close)
	spec := sqstopology.Spec{
		Identity:        sqstopology.Identity{Topic: "orders", Region: fake.Region, Account: fake.Account},
		DeadLetterQueue: "orders-dlq", ParkedQueue: "orders-parked", Endpoint: server.URL,
		Retry: topology.RetryPolicy{MaxRetries: 1, Delays: []time.Duration{time.Second}},
	}
	m, err := spec.Manifest()
	if err != nil {
		t.Fatal(err)
	}
	service.CreateQueue(t, "orders-dlq", nil)
	service.CreateQueue(t, "orders-parked", nil)
	service.CreateQueue(t, "orders", m.WorkQueue.Attributes)
	body := "failed"
	for _, url := range []string{m.DeadLetter.URL, m.Parked.URL} {
		if _, err := service.Client().SendMessage(t.Context(), &awssqs.SendMessageInput{QueueUrl: &url, MessageBody: &body}); err != nil {
			t.Fatal(err)
		}
	}
	document, _, err := sqstopology.IAMPolicy(m, topology.AccessOperator)
	if err != nil {
		t.Fatal(err)
	}
	service.Enforce(t, document)
	admin, err := sqsadmin.New(t.Context(), sqsadmin.Config{
		Region: fake.Region, Account: fake.Account, Endpoint: server.URL, AccessKey: "test", SecretKey: "test",
	})
	if err != nil {
		t.Fatal(err)
	}
	region := &Region{Name: fake.Region, Client: service.Client(), Admin: admin}
	topic := newTopic(region, m)
	check := func(what string, err error) {
		t.Helper()
		if err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}
	_, err = topic.Verify(t.Context())
	check("verify", err)
	for range 2 {
		status, err := topic.Status(t.Context())
		check("status", err)
		if len(status.Unchecked) > 0 || !slices.Contains(status.Notes, errTagsDenied.Error()+".") {
			t.Errorf("the status has the notes %q, and has not checked %q", status.Notes, status.Unchecked)
		}
	}
	for _, role := range []topology.Role{topology.RoleDeadLetter, topology.RoleParked} {
		_, err = topic.Peek(t.Context(), role, ops.PeekOptions{Limit: 1})
		check("inspect", err)
		_, err = topic.Move(t.Context(), role, ops.MoveOptions{Replay: true, Limit: 1})
		check("replay one", err)
		_, err = topic.Purge(t.Context(), role, ops.PurgeOptions{OtherTopics: true})
		check("purge", err)
	}
	_, err = topic.Move(t.Context(), topology.RoleDeadLetter, ops.MoveOptions{Replay: true})
	check("replay", err)
	var optional []string
	for _, q := range ops.QueuesOf(m) {
		optional = append(optional, sqstopology.ActionListTags+" "+q.Manifest.ARN)
	}
	if denied := service.Denied(); !slices.Equal(denied, optional) {
		t.Errorf("the policy lacks %q", denied)
	}

	// The CloudWatch alarms name a queue, and the role may not list queues.
	_, err = region.Read(t.Context(), "", false)
	denied, ok := errors.AsType[*ops.ListDeniedError](err)
	if !ok {
		t.Fatal(err)
	}
	for _, name := range m.QueueNames() {
		found, err := denied.Find(t.Context(), name)
		if err != nil || len(found.Manifests) != 1 || !slices.Equal(found.Manifests[0].QueueNames(), m.QueueNames()) {
			t.Errorf("by the name %q: %+v, %v", name, found, err)
		}
	}
}

func TestImportedPolicyKeepsItsSpelling(t *testing.T) {
	t.Parallel()
	for number, want := range map[string]string{"60": `Principal = "*"`, "1.0": `\"aws:EpochTime\":1.0`} {
		live := sqstopology.Attributes{
			sqstopology.AttrPolicy: `{"Statement":{"Effect":"Deny","Principal":"*",` +
				`"Condition":{"NumericLessThan":{"aws:EpochTime":` + number + `}}}}`,
		}

		got := policyTokens(sqstopology.SettingsOf(live, topology.RoleWork).Policy).Bytes()
		if !strings.Contains(string(got), want) {
			t.Errorf("%s lacks %s", got, want)
		}
	}
}
