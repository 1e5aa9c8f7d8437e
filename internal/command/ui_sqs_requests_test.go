package command_test

import (
	"fmt"
	"net/http/httptest"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

func TestSQSPollReadsASharedQueueOnce(t *testing.T) {
	b, service := &onSQS{bundle: offline(t)}, fake.New()
	server := httptest.NewServer(service)
	t.Cleanup(server.Close)
	b.env = append(b.env, "AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test", "AWS_EC2_METADATA_DISABLED=true")
	b.reach(server.URL)
	service.CreateQueue(t, "dlq", nil)
	args := []string{"--interval", "1h"}
	for i := range 20 {
		name := fmt.Sprint("topic-", i)
		service.CreateQueue(t, name, nil)
		b.write(name+".json", must(sqstopology.Spec{
			Identity: sqstopology.Identity{Topic: name, Region: fake.Region, Account: fake.Account},
			Retry:    topology.RetryPolicy{Strategy: topology.InPlace}, Endpoint: server.URL, DeadLetterQueue: "dlq",
		}.Manifest())(t).Encode())
		args = append(args, name+".json")
	}
	uiClient(t, b.ui(args...))
	if got := service.Requests()["GetQueueAttributes"]; got != 21 {
		t.Errorf("%d requests for 21 queues", got)
	}
}
