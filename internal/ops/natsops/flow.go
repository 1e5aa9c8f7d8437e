package natsops

import (
	"cmp"
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// consumerActivity holds the consumer info that shows whether a consumer makes progress.
type consumerActivity struct {
	natsapi.Consumer
	// oldest is when the oldest unacked message was stored, or zero if that is unknown.
	oldest time.Time
}

// stallWindow returns how long the consumer may make no progress before that is reported. A longer ack_wait extends the
// window, because it indicates slow handlers.
func (f consumerActivity) stallWindow() time.Duration {
	return max(ops.FlowWindow, natstopology.DurationOf(f.Settings(), natstopology.AckWait))
}

// isOld reports whether a time is at least stallWindow ago, by the server's clock. A nil time is old.
func (f consumerActivity) isOld(t *time.Time) bool {
	return t == nil || cmp.Or(f.TimeStamp, time.Now()).Sub(*t) >= f.stallWindow()
}

func (f consumerActivity) hasClient() bool { return f.NumWaiting > 0 || f.PushBound }

func (f consumerActivity) isInactive() bool {
	return f.isOld(f.Delivered.Last) && f.isOld(f.AckFloor.Last)
}

// isFailing reports whether the handlers seem to fail on every message. That requires many unacked messages, no ack
// within stallWindow, and no ack after the last delivery.
func (f consumerActivity) isFailing() bool {
	lastAck, lastDelivery := f.AckFloor.Last, f.Delivered.Last
	if f.NumAckPending < ops.ManyMessages || lastDelivery == nil || !f.isOld(lastAck) ||
		lastAck != nil && lastAck.After(*lastDelivery) {
		return false
	}
	// A burst of new messages on an idle topic also passes the checks above. To rule that out, require many
	// redeliveries, or an old delivery or message.
	return f.NumRedelivered >= ops.ManyMessages || f.isOld(lastDelivery) || !f.oldest.IsZero() && f.isOld(&f.oldest)
}

// report adds the problems of a work queue.
func (f consumerActivity) report(q *ops.Queue) {
	unacked, limit := int64(f.NumAckPending), f.Config.Number(natstopology.MaxAckPending)
	switch {
	case f.Paused:
		q.Problems = append(q.Problems, f.DescribePause())
	// Report a consumer that has reached 90% of max_ack_pending. Ignore a limit of 1, which serves to keep messages in
	// order and is always reached.
	case limit > 1 && unacked*10 >= limit*9 && f.NumPending > 0:
		q.Stallf("has %s unacked or waiting for a retry, and NATS stops delivering at %s: "+
			"fix the cause of the failures, or raise %s",
			ops.MessageCount(unacked), ops.FormatCount(limit), natstopology.MaxAckPending)
	case q.Consumers != nil && *q.Consumers == 0: // ops.NewStatus reports missing consumers
	case f.NumPending > 0 && unacked > 0 && f.isInactive():
		q.ReportStall(f.stallWindow())
	case f.isFailing():
		q.ReportOutage(fmt.Sprintf("%s are unacked and none was acked in the last %s",
			ops.MessageCount(unacked), topology.FormatDuration(f.stallWindow())))
	}
}
