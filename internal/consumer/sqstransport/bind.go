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

// noHandle is an invalid receipt handle, used to test permissions.
const noHandle = "redeliver-asks-whether-it-may"

// firstWait is how long the first receive of a session waits.
const firstWait = time.Second

// Subscribe implements consumer.Transport. It asks whether the caller may delete messages and change their visibility,
// with an invalid receipt handle, and receives for the first time.
func (b *Broker) Subscribe(ctx context.Context, prefetch int) (consumer.Session, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*sqsapi.Timeout)
	defer cancel()
	if err := b.CheckSettling(ctx); err != nil {
		return nil, err
	}
	s := newSession(b, prefetch)
	// Like later polls, this poll is not cancelled, unless it hangs: see [Broker.pollWait].
	polling, stopPolling := context.WithCancel(context.WithoutCancel(ctx))
	defer stopPolling()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(2*firstWait, stopPolling) })()
	out, err := b.receive(polling, s.batch, firstWait, rand.Text())
	if err != nil {
		return nil, b.bindError(b.cfg.Queue, sqstopology.ActionReceive, err)
	}
	b.fine(&b.polling)
	s.reserved, s.pollers = s.batch, 1
	s.arrived(s.batch, out.Messages)
	go s.poll()
	go s.keep()
	return s, nil
}

// CheckSettling returns a *redeliver.BindError if the caller cannot delete messages or change their visibility.
func (b *Broker) CheckSettling(ctx context.Context) error {
	if err := b.mayDelete(ctx); err != nil {
		return b.bindError(b.cfg.Queue, sqstopology.ActionDelete, err)
	}
	if err := b.mayChange(ctx); err != nil {
		return b.bindError(b.cfg.Queue, sqstopology.ActionChangeVisibility, err)
	}
	return nil
}

// mayDelete tests the permission to delete. An error about the invalid handle counts as success.
func (b *Broker) mayDelete(ctx context.Context) error {
	handle := noHandle
	_, err := b.cfg.Client.DeleteMessageBatch(ctx, &sqs.DeleteMessageBatchInput{
		QueueUrl: &b.cfg.Queue.URL, Entries: []types.DeleteMessageBatchRequestEntry{{Id: entryID(0), ReceiptHandle: &handle}},
	}, sqsapi.Once)
	return asked(err)
}

func (b *Broker) mayChange(ctx context.Context) error {
	handle := noHandle
	_, err := b.cfg.Client.ChangeMessageVisibilityBatch(ctx, &sqs.ChangeMessageVisibilityBatchInput{
		QueueUrl: &b.cfg.Queue.URL, Entries: []types.ChangeMessageVisibilityBatchRequestEntry{{Id: entryID(0), ReceiptHandle: &handle}},
	}, sqsapi.Once)
	return asked(err)
}

// asked filters the error of a deliberately invalid request. It returns err only if access was denied, the queue is
// missing, the credentials are bad or SQS did not answer.
func asked(err error) error {
	if denied, _ := sqsapi.Denied(err); err == nil || !denied && !sqsapi.Gone(err) && !sqsapi.BadCredentials(err) && !sqsapi.Unanswered(err) {
		return nil
	}
	return err
}
