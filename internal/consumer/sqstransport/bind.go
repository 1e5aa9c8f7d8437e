package sqstransport

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// invalidHandle is an invalid receipt handle, used to test permissions.
const invalidHandle = "redeliver-asks-whether-it-may"

// firstPollWait is how long the first ReceiveMessage request (poll) of a session waits.
const firstPollWait = time.Second

// Subscribe implements consumer.Transport. It tests the permissions to delete messages and to change their visibility,
// by sending an invalid receipt handle. It then makes the first poll.
func (b *Broker) Subscribe(ctx context.Context, prefetch int) (consumer.Session, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*sqsapi.Timeout)
	defer cancel()
	if err := b.CheckSettling(ctx); err != nil {
		return nil, err
	}
	s := newSession(b, prefetch)
	// Like later polls, this poll is not cancelled when ctx ends, because SQS may still hide messages for a cancelled
	// poll. Cancel it only if it still hangs 2*firstPollWait later.
	pollCtx, stopPolling := context.WithCancel(context.WithoutCancel(ctx))
	defer stopPolling()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(2*firstPollWait, stopPolling) })()
	out, err := b.receive(pollCtx, s.batchSize, firstPollWait, rand.Text())
	switch {
	case sqsapi.Throttled(err), sqsapi.OverLimit(err): // the next polls back off, and health reports it
		b.recordFailure(&b.pollFailures, err)
		out = &sqs.ReceiveMessageOutput{}
	case err != nil:
		return nil, b.bindError(b.cfg.Queue, sqstopology.ActionReceive, err)
	default:
		b.recordSuccess(&b.pollFailures)
	}
	s.reserved, s.pollers = s.batchSize, 1
	s.finishPoll(s.batchSize, out.Messages)
	go s.poll()
	go s.extendLeases()
	return s, nil
}

// CheckSettling returns a *redeliver.BindError if the caller cannot delete messages or change their visibility.
func (b *Broker) CheckSettling(ctx context.Context) error {
	probe := []*settlement{{lease: &lease{message: &types.Message{ReceiptHandle: new(invalidHandle)}}}}
	if _, err := b.requestDelete(ctx, probe); probeError(err) != nil {
		return b.bindError(b.cfg.Queue, sqstopology.ActionDelete, err)
	}
	if _, err := b.requestVisibility(ctx, probe); probeError(err) != nil {
		return b.bindError(b.cfg.Queue, sqstopology.ActionChangeVisibility, err)
	}
	return nil
}

// probeError filters the error of a deliberately invalid request. It returns err only if access was denied, the queue
// is missing, the credentials are bad or SQS did not answer.
func probeError(err error) error {
	if denied, _ := sqsapi.Denied(err); err == nil ||
		!denied && !sqsapi.IsQueueMissing(err) && !sqsapi.BadCredentials(err) && !sqsapi.Unanswered(err) {
		return nil
	}
	return err
}
