package sqsops

import (
	"fmt"
	"testing"

	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// shove would reject a replayed message that still has its count, without an attempt.
func TestReplayRemovesTheCountOfShove(t *testing.T) {
	for name, open := range map[string]func(*account) (ops.Topic, error){
		"by name": func(a *account) (ops.Topic, error) { return a.named("orders"), nil },
		"by manifest": func(a *account) (ops.Topic, error) {
			s := sqstopology.Spec{Identity: a.region.Where, DeadLetterQueue: "dlq", Endpoint: "http://sqs.test"}
			s.Topic, s.Convention = "orders", topology.Shove
			m, err := s.Manifest()
			if err != nil {
				return nil, err
			}
			return a.open(a.t.Context(), m)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inAccount(t, "", func(t *testing.T, a *account) {
				shove := fmt.Sprintf(`{"deadLetterTargetArn":%q,"maxReceiveCount":10}`, fake.QueueARN("dlq"))
				for queue, policy := range map[string]string{"orders": shove, "mail": ""} {
					a.region.Queues[queue][sqstopology.AttrRedrivePolicy] = policy
					if _, err := a.Client().SetQueueAttributes(t.Context(), &awssqs.SetQueueAttributesInput{
						QueueUrl: new(a.region.URLs[queue]), Attributes: a.region.Queues[queue],
					}); err != nil {
						t.Fatal(err)
					}
				}
				a.fail("orders", "o", 1, attributes{"x-retry-count": {DataType: new("String"), StringValue: new("3")}})
				topic, err := open(a)
				if err != nil {
					t.Fatal(err)
				}
				if got, err := topic.Move(t.Context(), dead, ops.MoveOptions{Replay: true}); got.Moved != 1 {
					t.Fatalf("%+v, %v", got, err)
				}
				if count, kept := a.Messages("orders")[0].Attributes["x-retry-count"]; kept {
					t.Errorf("the replayed message has the count %s", count)
				}
			})
		})
	}
}
