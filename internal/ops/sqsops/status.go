package sqsops

import (
	"cmp"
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
	var reads sync.Map // a function that reads only once, by region and queue
	return ops.ReadStatuses(ctx, manifests, func(ctx context.Context, m topology.Manifest) (ops.Status, error) {
		r, err := b.Region(ctx, cmp.Or(b.access.Region, ops.PlaceOf(m).Scope))
		if err != nil {
			return ops.Status{}, err
		}
		return newTopic(r, m).status(ctx, func(ctx context.Context, q topology.ManifestQueue) (sqsadmin.LiveQueue, error) {
			readOnce := sync.OnceValues(func() (sqsadmin.LiveQueue, error) { return r.Attributes(ctx, q) })
			read, _ := reads.LoadOrStore(r.Name+" "+q.URL, readOnce)
			return read.(func() (sqsadmin.LiveQueue, error))()
		})
	})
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
