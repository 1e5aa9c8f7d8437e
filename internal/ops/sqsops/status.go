package sqsops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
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

// Statuses returns the status of each topic. SQS has no bulk read, so it takes two requests for each queue, however
// many topics share that queue.
func (b *Broker) Statuses(ctx context.Context, manifests []topology.Manifest) ([]ops.Status, error) {
	reads := &queueReads{}
	defer b.lastPoll.Store(reads)

	return ops.ReadStatuses(ctx, manifests, func(ctx context.Context, m topology.Manifest) (ops.Status, error) {
		r, err := b.Region(ctx, cmp.Or(b.access.Region, ops.PlaceOf(m).Scope))
		if err != nil {
			return ops.Status{}, err
		}
		return newTopic(r, m).status(ctx, func(ctx context.Context, q topology.ManifestQueue) (queueState, error) {
			return reads.once(r, q, func() (queueState, error) { return r.readState(ctx, q) })
		})
	})
}

// queueReads lets topics share the read of a queue. It is safe for concurrent use.
type queueReads struct{ byQueue sync.Map }

type queueRead = func() (queueState, error)

// once calls read, unless the queue was read before.
func (s *queueReads) once(r *Region, q topology.ManifestQueue, read queueRead) (queueState, error) {
	first, _ := s.byQueue.LoadOrStore(r.Name+" "+q.URL, sync.OnceValues(read))
	return first.(queueRead)()
}

func (s *queueReads) find(r *Region, q topology.ManifestQueue) (read queueRead, found bool) {
	stored, _ := s.byQueue.Load(r.Name + " " + q.URL)
	read, found = stored.(queueRead)
	return read, found
}

// queueState is what a status reads of one queue.
type queueState struct {
	sqsadmin.LiveQueue
	retired []sqsadmin.RetiredQueue
	// hidesRetired says that the user may not read the tags that name the retired queues.
	hidesRetired bool
}

func (r *Region) readState(ctx context.Context, q topology.ManifestQueue) (state queueState, err error) {
	if state.LiveQueue, err = r.Attributes(ctx, q); err != nil {
		return state, err
	}

	state.retired, err = r.retired(ctx, q)
	if errors.Is(err, errTagsDenied) {
		state.hidesRetired = true
		return state, nil
	}
	return state, err
}

func (t *topic) Status(ctx context.Context) (ops.Status, error) { return t.status(ctx, t.readState) }

func (t *topic) status(
	ctx context.Context, read func(context.Context, topology.ManifestQueue) (queueState, error),
) (ops.Status, error) {
	queues := ops.QueuesOf(t.m)
	notes := []string{
		"SQS counts are approximate and can be a minute old; messages that wait for a retry count as in flight.",
		"SQS does not report rates, consumers or the age of the oldest message; for the " +
			"age, see ApproximateAgeOfOldestMessage in CloudWatch.",
	}
	states := make([]queueState, len(queues))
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
		states[i] = live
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
	if slices.ContainsFunc(states, func(state queueState) bool { return state.hidesRetired }) {
		notes = append(notes, errTagsDenied.Error()+".")
	}

	s := ops.NewStatus(t.m, queues, notes...)
	s.CountsDelayed = true
	for i, q := range queues {
		t.reportRetired(&s, q, states[i].retired)
	}
	return s, nil
}
