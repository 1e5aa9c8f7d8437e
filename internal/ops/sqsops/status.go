package sqsops

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// nearlyMaxInFlight is the number of messages in flight that is close to the quota.
const nearlyMaxInFlight = sqstopology.MaxInFlight * 9 / 10

func (t *topic) Verify(ctx context.Context) (verify.Report, error) {
	return sqsadmin.Verify(ctx, t.Attributes, t.m)
}

// Statuses returns the status of each topic. SQS has no bulk read, so it takes one request for each queue, however
// many topics share that queue.
func (b *Broker) Statuses(ctx context.Context, manifests []topology.Manifest) ([]ops.Status, error) {
	reads := &queueReads{byQueue: map[string]func() (sqsadmin.LiveQueue, error){}}
	return ops.EachStatus(ctx, func(ctx context.Context, m topology.Manifest) (ops.Topic, error) {
		t, err := b.Open(ctx, m)
		if err != nil {
			return nil, err
		}
		return sharingTopic{t.(*topic), reads}, nil
	}, manifests)
}

// queueReads ensures that each queue is read only once.
type queueReads struct {
	mu      sync.Mutex
	byQueue map[string]func() (sqsadmin.LiveQueue, error)
}

// sharingTopic is a topic whose status shares its reads with other topics.
type sharingTopic struct {
	*topic
	reads *queueReads
}

func (t sharingTopic) Status(ctx context.Context) (ops.Status, error) {
	return t.status(ctx, t.readOnce)
}

func (t sharingTopic) readOnce(ctx context.Context, q topology.ManifestQueue) (sqsadmin.LiveQueue, error) {
	key := t.Name + " " + q.URL
	t.reads.mu.Lock()
	read := t.reads.byQueue[key]
	if read == nil {
		read = sync.OnceValues(func() (sqsadmin.LiveQueue, error) { return t.Attributes(ctx, q) })
		t.reads.byQueue[key] = read
	}
	t.reads.mu.Unlock()
	return read()
}

func (t *topic) Status(ctx context.Context) (ops.Status, error) { return t.status(ctx, t.Attributes) }

func (t *topic) status(
	ctx context.Context, read func(context.Context, topology.ManifestQueue) (sqsadmin.LiveQueue, error),
) (ops.Status, error) {
	queues := ops.QueuesOf(t.m)
	notes := []string{
		"SQS counts are approximate and can be a minute old; messages that wait for a retry count as in flight.",
		"SQS does not report rates, consumers or the age of the oldest message; for the " +
			"age, see ApproximateAgeOfOldestMessage in CloudWatch.",
	}
	for i := range queues {
		q := &queues[i]
		live, err := read(ctx, q.Manifest)
		denied, _ := sqsapi.Denied(err)
		switch {
		case errors.Is(err, sqsadmin.ErrNotFound):
			q.Missing = true
			continue
		case denied:
			q.UncheckedReason = err.Error()
			continue
		case err != nil:
			return ops.Status{}, err
		}
		depth := live.Depth()
		total, visible, inFlight, delayed := int64(depth.Total()), int64(depth.Visible), int64(depth.InFlight), int64(depth.Delayed)
		q.Messages, q.Ready, q.Unacked, q.Delayed = &total, &visible, &inFlight, &delayed
		if q.Role != topology.RoleWork {
			continue
		}
		q.Due = q.Ready
		switch {
		case inFlight >= nearlyMaxInFlight:
			q.Reportf("has %s in flight, and the SQS quota is %s: at the quota, SQS delivers no more until some are "+
				"deleted or released", ops.MessageCount(inFlight), ops.FormatCount(sqstopology.MaxInFlight))
		case visible >= ops.ManyMessages && inFlight == 0:
			q.Stallf("has %s available and none in flight: check whether its consumers have stopped",
				ops.MessageCount(visible))
		case visible >= ops.ManyMessages:
			notes = append(notes, fmt.Sprintf("work queue %q has a backlog, and SQS does not show whether it moves: "+
				"use --watch, or see NumberOfMessagesDeleted in CloudWatch.", q.Name))
		}
	}
	s := ops.NewStatus(t.m, queues, notes...)
	s.CountsDelayed = true
	return s, nil
}
