package sqstransfer

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// countLag is how long the counts of a queue can be out of date.
const countLag = time.Minute

// mayPurgeLateArrivals reports whether the run chooses the messages of a purge, and could choose a message that is
// redriven after its start. A standard queue keeps the timestamps of such a message, so its arrival can only be
// inferred from the number of messages.
func (o options) mayPurgeLateArrivals() bool {
	return (o.Discard || o.Records) && !o.Counted && !IsFIFO(o.source)
}

// runRounds runs the receive loop, and then deletes the messages whose deletion the loop has postponed. Another round
// follows if the loop missed messages, because the postponed messages may have filled the in-flight quota.
func (r *run) runRounds(ctx context.Context) error {
	for {
		if err := r.loop(ctx); err != nil || len(r.pendingDeletes) == 0 {
			return err
		}
		if err := r.deletePending(ctx); err != nil || r.Missed == 0 {
			return err
		}
		r.Missed, r.Advice = 0, ""
	}
}

// postponeDeletion records selected messages for deletion after the scan. They count as skipped until they are deleted.
func (r *run) postponeDeletion(messages []types.Message) {
	for _, m := range messages {
		r.pendingDeletes = append(r.pendingDeletes, *m.MessageId)
	}
	r.Skipped += len(messages)
}

// checkScanned ends a purge as soon as it has scanned more messages than the queue had.
func (r *run) checkScanned(selected []types.Message) error {
	if r.mayPurgeLateArrivals() && !r.needsCount {
		r.needsCount = slices.ContainsFunc(selected, func(m types.Message) bool {
			return MayBeRedriven(r.manifest, r.source, &m)
		})
	}

	switch {
	case !r.needsCount:
		return nil
	case !r.startDepth.isKnown:
		return r.doubtCount(fmt.Errorf("a purge needs the count of queue %q to keep the messages that arrive meanwhile: "+
			"grant %s on %s, or %s", r.source.Name, sqstopology.ActionGetAttributes, r.source.ARN, transfer.AcceptTheLoss))
	case r.Scanned() > r.startDepth.total():
		return r.doubtCount(r.countError(r.Scanned()))
	default:
		return nil
	}
}

// checkCount compares the queue's counts at the end of a scan with those at its start. isSettled says that the scan has
// received nothing for countLag. Until then, the result may be that the purge must wait.
//
// A first count that was too high hides arrivals as well as a later count that is too low. So the count must be the
// same, and not only no higher.
func (r *run) checkCount(counts depth, isSettled bool) (mustWait bool, err error) {
	if !r.needsCount {
		return false, nil
	}

	deleted := r.Moved
	if r.DryRun {
		deleted = 0
	}
	atStart := r.startDepth.total()
	total := counts.total() + deleted - r.lateArrivals
	inFlight := counts.inFlight - r.lateArrivals
	showsScan := counts.inFlight >= len(r.held.handles)

	switch {
	// A count that lags may still include the messages that an earlier round deleted.
	case deleted == 0 && inFlight > atStart:
		return false, r.doubtCount(r.countError(inFlight))
	case r.Scanned() == atStart:
		return false, nil
	case counts.isKnown && counts.total()+deleted < atStart:
		return false, r.doubtCount(r.countError(total))
	case !isSettled:
		return !r.to.AcceptLoss, nil
	case !showsScan:
		return false, r.doubtCount(r.countError(r.Scanned()))
	case total != atStart:
		return false, r.doubtCount(r.countError(total))
	default:
		return false, nil
	}
}

func (r *run) countError(found int) error {
	return fmt.Errorf("the purge stopped, because messages may have arrived and SQS does not show which ones: it counted "+
		"%s at the start, and now there are %d; try again after a minute in which the queue does not change, or %s",
		plural.Messages(r.startDepth.total()), found, transfer.PurgeExported)
}

// doubtCount returns the refusal, or warns instead if the user accepts a loss.
func (r *run) doubtCount(refusal error) error {
	if !r.to.AcceptLoss {
		return refusal
	}

	r.warn("the purge may include messages that arrived after it started.")
	return nil
}

// endAtQuota ends a scan whose receive SQS has refused, because too many messages are in flight.
func (r *run) endAtQuota(ctx context.Context) error {
	if r.needsCount && r.Scanned() < r.startDepth.total() {
		r.nextReceive = time.Now().Add(countLag)
		if err := r.waitForRate(ctx); err != nil {
			return err
		}
	}

	_, err := r.shouldEnd(ctx, true, true)
	return err
}

func (r *run) deletePending(ctx context.Context) error {
	for ids := range slices.Chunk(r.pendingDeletes, sqsapi.BatchMax) {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := r.held.renew(ctx); err != nil {
			return err
		}
		r.Skipped -= len(ids)
		if err := r.remove(ctx, r.held.take(ids)); err != nil {
			return err
		}
		r.reportProgress()
	}
	r.pendingDeletes = nil
	return nil
}
