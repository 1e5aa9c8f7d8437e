package sqsprovider_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// flow sends to a queue, and handles each message at once.
func (b *sqsBundle) flow(queue string, handlerTime time.Duration) *testkit.Flow {
	url := b.service.QueueURL(queue)
	send := func(ctx context.Context) error {
		_, err := b.client.SendMessage(ctx, &sqs.SendMessageInput{QueueUrl: &url, MessageBody: new("hello")})
		return err
	}
	handle := func(ctx context.Context) error {
		received, err := b.client.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{QueueUrl: &url})
		if err != nil || len(received.Messages) == 0 {
			return errors.Join(err, errors.New("no message"))
		}

		time.Sleep(handlerTime)
		handled := &sqs.DeleteMessageInput{QueueUrl: &url, ReceiptHandle: received.Messages[0].ReceiptHandle}
		_, err = b.client.DeleteMessage(ctx, handled)
		return err
	}
	return testkit.StartFlow(b.t, send, handle)
}

func TestSQSDeleteRefusesArrivingMessages(t *testing.T) {
	t.Parallel()
	testtier.Require(t, testtier.Terraform)
	b := sqsOn(t, sqstest.Faux(t))
	c := b.commandLine(b.config(sqsLone("")))
	c.Apply()
	c.Plan("-destroy", "-out=saved")

	flow := b.flow(b.topic, 100*time.Millisecond)
	tftest.Expect(t, c.MustFail("apply", "saved"), "still gets messages")
	flow.StopAndExpectAll()

	tftest.Expect(t, c.Apply("-destroy"), "1 destroyed")
}

// sqsLone is a topic that keeps its messages, and needs no other resource.
func sqsLone(more string) string {
	return strings.Replace(sqsTopic("orders", "TOPIC", more), "delete_non_empty     = true", "", 1)
}
