package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/examples/internal/demo"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/sqs"
)

// order is the body of the demo's messages. Wish tells the handler which outcome to return.
type order struct {
	Wish string `json:"wish"`
}

// sampleMessage is a message of the demo and how it is expected to end.
type sampleMessage struct {
	name, body, expectedResult string
}

var sampleMessages = []sampleMessage{
	{"ok", `{"wish":"ack"}`, "handled at once"},
	{"flaky", `{"wish":"fail twice"}`, "fails twice, then succeeds"},
	{"hopeless", `{"wish":"fail"}`, "always fails: dead-lettered after three retries"},
	{"early", `{"wish":"defer once"}`, "is deferred once, which uses no retry, then succeeds"},
	{"refused", `{"wish":"reject"}`, "is rejected: dead-lettered at once"},
	{"unreadable", `not JSON`, "does not decode: dead-lettered before the handler sees it"},
}

// handler remembers the deferred messages, because a deferral leaves the retry count as it is.
type handler struct{ deferredIDs sync.Map }

// handle returns the outcome that the order asks for.
func (h *handler) handle(_ context.Context, o order, msg *redeliver.Message) redeliver.Outcome {
	switch o.Wish {
	case "fail twice":
		if msg.RetryCount < 2 {
			return redeliver.Retry(errors.New("the payment service timed out"))
		}
	case "fail":
		return redeliver.Retry(errors.New("the payment service is down"))
	case "defer once":
		if _, wasDeferred := h.deferredIDs.LoadOrStore(msg.ID, true); !wasDeferred {
			return redeliver.Defer()
		}
	case "reject":
		return redeliver.Reject(errors.New("the article does not exist"))
	}
	return redeliver.Ack()
}

// consume sends the sample messages, consumes until each is settled, and counts the messages in each queue.
func consume(ctx context.Context, settings aws.Config, manifest redeliver.Manifest) error {
	client := awssqs.NewFromConfig(settings)
	names, err := send(ctx, client, manifest)
	if err != nil {
		return err
	}
	start := time.Now()
	settlements := make(chan struct{}, len(sampleMessages))
	consumer, err := sqs.Open(ctx, sqs.Config{
		AWS: &settings, Manifest: manifest, Handler: redeliver.JSON(new(handler).handle),
		Consumer: redeliver.Config{
			Logger: slog.New(slog.DiscardHandler), // the events below are the demo's own log
			OnEvent: func(e redeliver.Event) {
				if e.Message == nil {
					return
				}
				demo.PrintEvent(start, names[e.Message.ID], e)
				switch e.Kind {
				case redeliver.EventAcked, redeliver.EventDeadLettered:
					settlements <- struct{}{}
				}
			},
		},
	})
	if err != nil {
		return err
	}
	runCtx, stop := context.WithCancel(ctx)
	defer stop()
	done := make(chan error, 1)
	go func() { done <- consumer.Run(runCtx) }()
	for range sampleMessages {
		if err := awaitSettlement(ctx, settlements, done); err != nil {
			return err
		}
	}
	if err := awaitDepths(ctx, client, manifest, 3); err != nil {
		return err
	}
	stop()
	return <-done
}

func awaitSettlement(ctx context.Context, settlements <-chan struct{}, done <-chan error) error {
	select {
	case <-settlements:
		return nil
	case err := <-done:
		return errors.Join(errors.New("the consumer stopped early"), err, ctx.Err())
	case <-time.After(time.Minute):
		return errors.New("some messages were not settled within a minute")
	}
}

// queues is the part of a manifest that the demo needs to call SQS itself.
type queues struct {
	Work       queue `json:"work_queue"`
	DeadLetter queue `json:"dead_letter"`
}

type queue struct {
	Name string `json:"name"`
	URL  string `json:"url"`
}

// queuesOf decodes a manifest, whose JSON is documented.
func queuesOf(manifest redeliver.Manifest) (queues, error) {
	var q queues
	err := json.Unmarshal(manifest.Bytes(), &q)
	return q, err
}

// send sends the sample messages and returns their names by the ids that SQS gave them.
func send(ctx context.Context, client *awssqs.Client, manifest redeliver.Manifest) (map[string]string, error) {
	q, err := queuesOf(manifest)
	if err != nil {
		return nil, err
	}

	names := make(map[string]string)
	for _, s := range sampleMessages {
		fmt.Printf("send %-11s %-24s %s\n", s.name, s.body, s.expectedResult)
		out, err := client.SendMessage(ctx, &awssqs.SendMessageInput{
			QueueUrl: aws.String(q.Work.URL), MessageBody: aws.String(s.body),
			MessageAttributes: map[string]types.MessageAttributeValue{"name": {DataType: aws.String("String"), StringValue: aws.String(s.name)}},
		})
		if err != nil {
			return nil, err
		}
		names[*out.MessageId] = s.name
	}
	fmt.Println()
	return names, nil
}

// awaitDepths waits until each queue has the expected number of messages.
func awaitDepths(ctx context.Context, client *awssqs.Client, manifest redeliver.Manifest, deadLetters int) error {
	fmt.Println()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	q, err := queuesOf(manifest)
	if err != nil {
		return err
	}

	for _, want := range []struct {
		name, url string
		messages  int
	}{
		{q.Work.Name, q.Work.URL, 0},
		{q.DeadLetter.Name, q.DeadLetter.URL, deadLetters},
	} {
		for {
			out, err := client.GetQueueAttributes(ctx, &awssqs.GetQueueAttributesInput{
				QueueUrl: &want.url, AttributeNames: []types.QueueAttributeName{types.QueueAttributeNameAll},
			})
			if err != nil {
				return err
			}
			messages := 0
			for _, name := range []string{"ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible"} {
				var n int
				_, _ = fmt.Sscan(out.Attributes[name], &n)
				messages += n
			}
			if messages == want.messages {
				demo.PrintDepth(want.name, messages)
				break
			}
			select {
			case <-ctx.Done():
				return fmt.Errorf("queue %s holds %d messages and %d were expected", want.name, messages, want.messages)
			case <-time.After(250 * time.Millisecond):
			}
		}
	}
	return nil
}

// replay returns the dead letters to the work queue, and acks them there.
func replay(ctx context.Context, settings aws.Config, manifest redeliver.Manifest) error {
	runCtx, stop := context.WithTimeout(ctx, 3*patience)
	defer stop()
	acked := map[string]bool{}
	cfg := sqs.Config{
		AWS: &settings, Manifest: manifest, Consumer: redeliver.Config{Workers: 1, Logger: slog.New(slog.DiscardHandler)},
		Handler: redeliver.HandlerFunc(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			fmt.Printf("%-11s %-24s acked\n", m.Headers["name"], m.Body)
			if acked[string(m.Body)] = true; len(acked) == 3 {
				stop()
			}
			return redeliver.Ack()
		}),
	}
	report, err := sqs.Replay(runCtx, cfg, redeliver.ReplayOptions{})
	if err != nil {
		return err
	}
	fmt.Println(report)
	consumer, err := sqs.Open(runCtx, cfg)
	if err != nil {
		return err
	}
	if err := consumer.Run(runCtx); err != nil || len(acked) < 3 {
		return errors.Join(fmt.Errorf("%d of 3 replayed messages arrived", len(acked)), err)
	}
	return awaitDepths(ctx, awssqs.NewFromConfig(settings), manifest, 0)
}
