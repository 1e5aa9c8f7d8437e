package sqs_test

import (
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

func holds(queue string, want int) step {
	return func(t *testing.T, b *broker, tp *topic) {
		if got := len(b.service.Messages(tp.Name + queue)); got != want {
			t.Errorf("queue %s holds %d messages, want %d", tp.Name+queue, got, want)
		}
	}
}

func accepts(queue string) step {
	return func(t *testing.T, b *broker, tp *topic) { testkit.Must(t, b.send(t, tp.Name+queue, "same", nil)) }
}

func refuses(queue string, bytes int) step {
	return func(t *testing.T, b *broker, tp *topic) {
		if b.send(t, tp.Name+queue, strings.Repeat("x", bytes), nil) == nil {
			t.Errorf("queue %s accepts the message", tp.Name+queue)
		}
	}
}

func delivers(queue string, want int) step {
	return func(t *testing.T, b *broker, tp *topic) {
		if got := len(b.receive(t, tp.Name+queue)); got != want {
			t.Errorf("queue %s delivers %d messages, want %d", tp.Name+queue, got, want)
		}
	}
}

// fail receives and releases all messages of a queue, several times.
func fail(queue string, times int) step {
	return func(t *testing.T, b *broker, tp *topic) {
		for range times {
			for _, handle := range b.receive(t, tp.Name+queue) {
				_, err := b.client.ChangeMessageVisibility(t.Context(), &sqs.ChangeMessageVisibilityInput{
					QueueUrl: b.url(tp.Name + queue), ReceiptHandle: handle,
				})
				testkit.Must(t, err)
			}
		}
	}
}

// expires waits for the shortest retention that SQS has.
func expires(queue string) step {
	return steps(func(*testing.T, *broker, *topic) { time.Sleep(time.Minute) }, holds(queue, 0))
}
