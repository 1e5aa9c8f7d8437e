package main

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/topics"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/sqs"
)

// The goals are requests per message with full batches, and requests per minute of an idle poller.
const (
	goalPerMessage = 0.25
	goalIdle       = 12
	// batchShare is one message's share of a request for 10 messages.
	batchShare   = 0.1
	idleDuration = time.Minute
)

// scenario describes one measured run of a consumer.
type scenario struct {
	name     string
	messages int
	fifo     bool
	lease    time.Duration // the queue's visibility timeout
	workers  int
	handle   redeliver.HandlerFunc
	// floors are the minimum requests per message, by kind of request; nil for the idle run.
	floors map[string]float64
	// goal is the maximum number of requests of all kinds per message. 0 means no goal.
	goal float64
}

func ackAtOnce(context.Context, *redeliver.Message) redeliver.Outcome { return redeliver.Ack() }

// ackAfter returns a handler that acks after d.
func ackAfter(d time.Duration) redeliver.HandlerFunc {
	return func(ctx context.Context, _ *redeliver.Message) redeliver.Outcome {
		if err := sleep.For(ctx, d); err != nil {
			return redeliver.Retry(err)
		}
		return redeliver.Ack()
	}
}

func retriesOnce(_ context.Context, m *redeliver.Message) redeliver.Outcome {
	if m.RetryCount == 0 {
		return redeliver.Retry(errors.New("once"))
	}
	return redeliver.Ack()
}

func scenarios(messages int) []scenario {
	ackFloors := map[string]float64{kindReceive: batchShare, kindDelete: batchShare, kindVisibility: 0, kindHeartbeat: 0}
	return []scenario{
		{name: "ack", messages: messages, workers: 8, handle: ackAtOnce, floors: ackFloors, goal: goalPerMessage},
		{
			name: "ack_20ms", messages: messages / 5, workers: 32, handle: ackAfter(20 * time.Millisecond),
			floors: ackFloors, goal: goalPerMessage,
		},
		// This scenario has no goal, because a FIFO queue's message groups can keep batches from filling.
		{name: "ack_fifo", messages: messages / 5, workers: 8, fifo: true, handle: ackAtOnce, floors: ackFloors},
		{
			name: "retry_once", messages: messages / 5, workers: 8, handle: retriesOnce,
			floors: map[string]float64{
				kindReceive: 2 * batchShare, kindDelete: batchShare, kindVisibility: batchShare, kindHeartbeat: 0,
			},
		},
		{ // the handler takes 1.5 visibility timeouts, which needs two extensions
			name: "slow", messages: 200, workers: 100, lease: 6 * time.Second, handle: ackAfter(9 * time.Second),
			floors: map[string]float64{
				kindReceive: batchShare, kindDelete: batchShare, kindVisibility: 0, kindHeartbeat: 2 * batchShare,
			},
		},
		{name: "idle", workers: 8, handle: ackAtOnce},
	}
}

// figures converts the counts to requests per message, or per minute for an idle consumer.
func (s scenario) figures(counts map[string]int) (list []harness.Figure) {
	total, floor := 0, 0.0
	if s.floors == nil {
		for _, count := range counts {
			total += count
		}
		const unit = "requests/minute; baseline: 5 s polls"
		perMinute := float64(total) / idleDuration.Minutes()
		return append(list, harness.Single(s.name+"_requests", unit, perMinute, goalIdle).AtMost(goalIdle))
	}
	const unit = "requests/message; baseline: the floor"
	for _, kind := range slices.Sorted(maps.Keys(s.floors)) {
		list = append(list, harness.Single(s.name+"_"+kind, unit, float64(counts[kind])/float64(s.messages), s.floors[kind]))
		total, floor = total+counts[kind], floor+s.floors[kind]
	}
	perMessage := float64(total) / float64(s.messages)
	return append(list, harness.Single(s.name+"_requests", unit, perMessage, floor).AtMost(s.goal))
}

// run counts the requests of a consumer from its first message to its last, or for a fixed time if it is idle.
func (s scenario) run(ctx context.Context, service *sqstest.Service) (map[string]int, error) {
	t, err := topics.SQS(ctx, service, sqstopology.Spec{
		Identity:      sqstopology.Identity{Topic: "bench-" + strings.ReplaceAll(s.name, "_", "-"), FIFO: s.fifo},
		QueueSettings: sqstopology.QueueSettings{VisibilityTimeout: s.lease}, AllowMessageLoss: true,
		Retry: topology.RetryPolicy{MaxRetries: 10, Delays: []time.Duration{time.Second}},
	})
	if err != nil {
		return nil, err
	}
	settings := service.Config()
	if err := s.fill(ctx, awssqs.NewFromConfig(settings), t.Doc); err != nil {
		return nil, err
	}
	count := newCounter(sqstopology.Attributes(t.Doc.WorkQueue.Attributes).VisibilityTimeout())
	settings.HTTPClient = count
	done := make(chan struct{})
	var acked atomic.Int64
	c, err := sqs.Open(ctx, sqs.Config{AWS: &settings, Manifest: t.Manifest, Handler: s.handle, Consumer: redeliver.Config{
		Workers: s.workers, Logger: slog.New(slog.DiscardHandler),
		OnEvent: func(e redeliver.Event) {
			if e.Kind == redeliver.EventAcked && int(acked.Add(1)) == s.messages {
				close(done)
			}
		},
	}})
	if err != nil {
		return nil, err
	}
	runErr := make(chan error, 1)
	if s.floors == nil { // do not count the requests of Open
		count.take()
		time.AfterFunc(idleDuration, func() { close(done) })
	}
	go func() { runErr <- c.Run(ctx) }()
	select {
	case <-done:
	case <-ctx.Done():
	}
	if s.floors == nil {
		return count.take(), errors.Join(c.Close(), <-runErr, ctx.Err())
	}
	err = errors.Join(c.Close(), <-runErr, ctx.Err()) // Close sends the last deletes
	return count.take(), err
}

// fill publishes the messages. On a FIFO queue they form 8 groups.
func (s scenario) fill(ctx context.Context, client *awssqs.Client, doc topology.Manifest) error {
	const batch = 10
	for i := 0; i < s.messages; i += batch {
		entries := make([]types.SendMessageBatchRequestEntry, batch)
		for k := range entries {
			entries[k] = types.SendMessageBatchRequestEntry{Id: aws.String(strconv.Itoa(k)), MessageBody: aws.String(strconv.Itoa(i + k))}
			if s.fifo {
				entries[k].MessageGroupId, entries[k].MessageDeduplicationId = aws.String(strconv.Itoa((i/batch)%8)), aws.String(strconv.Itoa(i+k))
			}
		}
		if _, err := client.SendMessageBatch(ctx, &awssqs.SendMessageBatchInput{QueueUrl: &doc.WorkQueue.URL, Entries: entries}); err != nil {
			return err
		}
	}
	return nil
}
