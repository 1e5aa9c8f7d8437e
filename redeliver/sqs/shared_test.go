package sqs_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/sqs"
)

// fail has messages fail in a queue, so that SQS moves them to the dead-letter queue. The queue is made if it is not there.
func (w *world) fail(queue string, bodies ...string) {
	w.t.Helper()
	redrives := map[string]string{"VisibilityTimeout": "1", "RedrivePolicy": fmt.Sprintf(`{"deadLetterTargetArn":%q,"maxReceiveCount":1}`, w.doc.DeadLetter.ARN)}
	before, err := w.client.GetQueueAttributes(w.t.Context(), &awssqs.GetQueueAttributesInput{QueueUrl: aws.String("http://sqs.test/" + fake.Account + "/" + queue), AttributeNames: []types.QueueAttributeName{"All"}})
	if err != nil {
		w.fake.CreateQueue(w.t, queue, redrives)
	}
	url := "http://sqs.test/" + fake.Account + "/" + queue
	set := func(attributes map[string]string) {
		if _, err := w.client.SetQueueAttributes(w.t.Context(), &awssqs.SetQueueAttributesInput{QueueUrl: &url, Attributes: attributes}); err != nil {
			w.t.Fatal(err)
		}
	}
	set(redrives)
	for _, body := range bodies {
		w.send(url, types.SendMessageBatchRequestEntry{Id: aws.String("0"), MessageBody: &body})
	}
	for range 2 {
		for range bodies {
			if _, err := w.client.ReceiveMessage(w.t.Context(), &awssqs.ReceiveMessageInput{QueueUrl: &url, MaxNumberOfMessages: 10}); err != nil {
				w.t.Fatal(err)
			}
		}
		pass(2 * time.Second)
	}
	if before != nil {
		set(map[string]string{"VisibilityTimeout": before.Attributes["VisibilityTimeout"], "RedrivePolicy": before.Attributes["RedrivePolicy"]})
	}
}

// TestConsumerPolicy: what build_iam_policy allows a consumer and an operator covers every request that the library makes as one.
func TestConsumerPolicy(t *testing.T) {
	outcomes := []redeliver.Outcome{redeliver.Ack(), redeliver.Retry(errBoom), redeliver.Reject(errBoom), redeliver.Defer(), redeliver.Park(errBoom)}
	for name, change := range map[string]func(*sqstopology.Spec){"redrive": func(*sqstopology.Spec) {}, "send": parking, "fifo": fifo} {
		t.Run(name, func(t *testing.T) {
			inFake(t, func(w *world) {
				enforce := func(role topology.AccessRole) {
					document, _, err := sqstopology.IAMPolicy(w.doc, role)
					if err != nil {
						t.Fatal(err)
					}
					w.fake.Enforce(t, document)
				}
				enforce(topology.AccessPublisher)
				for i, group := range ids(len(outcomes)) {
					entry := types.SendMessageBatchRequestEntry{Id: aws.String("0"), MessageBody: aws.String(fmt.Sprint(i))}
					if w.spec.FIFO {
						entry.MessageGroupId, entry.MessageDeduplicationId = &group, &group
					}
					w.send(w.doc.WorkQueue.URL, entry)
				}
				run := func(c *sqs.Consumer, err error) {
					t.Helper()
					if err != nil {
						t.Fatal(err)
					}
					ctx, stop := context.WithTimeout(w.t.Context(), time.Hour)
					defer stop()
					if err := c.Run(ctx); err != nil {
						t.Error(err)
					}
					if denied := w.fake.Denied(); len(denied) > 0 {
						t.Errorf("the policy lacks %q", denied)
					}
				}
				enforce(topology.AccessConsumer)
				run(sqs.Open(w.t.Context(), w.config(redeliver.HandlerFunc(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
					return outcomes[m.Body[0]-'0']
				}), redeliver.Config{})))
				enforce(topology.AccessOperator)
				if _, err := w.replay(w.t.Context(), redeliver.ReplayOptions{}); err != nil {
					t.Error(err)
				}
				run(sqs.HandleDead(w.t.Context(), w.config(nil, redeliver.Config{}), func(context.Context, *redeliver.DeadMessage) error { return nil }))
			}, change)
		})
	}
}

// TestReplayShared: topics can share a dead-letter queue, and no message goes to the queue of another topic.
func TestReplayShared(t *testing.T) {
	for name, test := range map[string]struct {
		options redeliver.ReplayOptions
		// former: the other topic has another dead-letter queue by now.
		former        bool
		orders, mails []string
	}{
		"all":          {orders: []string{"o1", "o2", "sent"}},
		"some":         {options: redeliver.ReplayOptions{Limit: 5}, orders: []string{"o1", "o2", "sent"}},
		"former":       {former: true, orders: []string{"o1", "o2", "sent"}, mails: []string{"m1", "m2"}},
		"other topics": {options: redeliver.ReplayOptions{OtherTopics: true}, orders: []string{"m1", "m2", "o1", "o2", "sent"}},
	} {
		t.Run(name, func(t *testing.T) {
			inFake(t, func(w *world) {
				w.fail("mail", "m1", "m2")
				w.fail("orders", "o1", "o2")
				w.deadLetter("sent")
				if test.former {
					if _, err := w.client.SetQueueAttributes(w.t.Context(), &awssqs.SetQueueAttributesInput{
						QueueUrl: aws.String("http://sqs.test/" + fake.Account + "/mail"), Attributes: map[string]string{"RedrivePolicy": ""},
					}); err != nil {
						w.t.Fatal(err)
					}
				}
				report, err := w.replay(w.t.Context(), test.options)
				stay := 5 - len(test.orders) - len(test.mails)
				if err != nil || report.Skipped != stay || report.Left != stay || report.Replayed != 5-stay {
					t.Errorf("%+v, %v", report, err)
				}
				if got := w.in("orders"); !slices.Equal(got, test.orders) {
					t.Errorf("in orders: %q", got)
				}
				if got := w.in("mail"); !slices.Equal(got, test.mails) {
					t.Errorf("in mail: %q", got)
				}
			})
		})
	}
}

// TestHandleDeadShared: each topic's consumer gets the dead letters of its own topic.
func TestHandleDeadShared(t *testing.T) {
	for _, others := range []bool{false, true} {
		t.Run(fmt.Sprint(others), func(t *testing.T) {
			inFake(t, func(w *world) {
				w.fail("mail", "m1")
				w.fail("orders", "o1")
				handled := make(chan string, 10)
				c, err := sqs.HandleDead(w.t.Context(), w.config(nil, redeliver.Config{OtherTopics: others}), func(_ context.Context, m *redeliver.DeadMessage) error {
					handled <- string(m.Body)
					return nil
				})
				if err != nil {
					t.Fatal(err)
				}
				ended := make(chan error, 1)
				go func() { ended <- c.Run(w.t.Context()) }()
				pass(10 * time.Minute)
				if err := c.Close(); err != nil {
					t.Error(err)
				}
				if err := <-ended; err != nil {
					t.Error(err)
				}
				close(handled)
				var got []string
				for body := range handled {
					got = append(got, body)
				}
				slices.Sort(got)
				want, left := []string{"o1"}, []string{"m1"}
				if others {
					want, left = []string{"m1", "o1"}, nil
				}
				if !slices.Equal(got, want) || !slices.Equal(w.in("orders-dlq"), left) {
					t.Errorf("handled %q, left %q", got, w.in("orders-dlq"))
				}
			})
		})
	}
}
