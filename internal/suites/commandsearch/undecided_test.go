package commandsearch

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

func TestReasonOnATopicThatRecordsNoErrors(t *testing.T) {
	t.Parallel()
	r := newRun(t, "rabbitmq", scenario{Variant: 1})
	for range 4 {
		r.store(r.letters("", 1, 0)) // rejected, without an error
	}

	r.expectLine("dlq replay orders.json --reason database", 1, "undecided: 4 messages", "--include-undecided")
	r.expectLine("dlq replay orders.json --reason expired", 0)
	r.expectDepths(0, 0)

	r.expectLine("dlq replay orders.json --reason rejected", 0)
	r.expectDepths(4, 0)
}

// SQS has redriven the messages at some time between their publishing and now.
func TestTimeFilterUnderRedrive(t *testing.T) {
	t.Parallel()
	r := newRun(t, "sqs", scenario{Variant: 1})
	w := r.world.(*sqsWorld)
	client := w.service.Client()
	for range 4 {
		order := &sqs.SendMessageInput{QueueUrl: &w.m.WorkQueue.URL, MessageBody: new("order")}
		_, err := client.SendMessage(t.Context(), order)
		testkit.Must(t, err)
	}
	for r.depth(orders) > 0 {
		out, err := client.ReceiveMessage(t.Context(), &sqs.ReceiveMessageInput{QueueUrl: &w.m.WorkQueue.URL})
		testkit.Must(t, err)

		for _, m := range out.Messages {
			release := &sqs.ChangeMessageVisibilityInput{QueueUrl: &w.m.WorkQueue.URL, ReceiptHandle: m.ReceiptHandle}
			_, err = client.ChangeMessageVisibility(t.Context(), release)
			testkit.Must(t, err)
		}
	}

	r.expectLine("dlq purge orders.json --yes --older-than 1ms", 1, "0 messages deleted", "undecided: 4 messages")
	r.expectLine("dlq replay orders.json --newer-than 1d", 0)
	r.expectDepths(4, 0)
}
