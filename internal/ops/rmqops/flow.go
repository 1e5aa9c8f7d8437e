package rmqops

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

const (
	// windowSamples is the number of samples in one minute of a queue's statistics from the management API.
	windowSamples = 12
	// unreliableSamples is the number of newest samples in which counters and depths can disagree, because channels and
	// queues report at different times.
	unreliableSamples = 2
)

// reportFlow adds the problems of a topic's work queues. histories has one entry for each queue.
func reportFlow(queues []ops.Queue, histories []rmqadmin.History) {
	var published, acked, sentToHold int64
	for i, h := range histories {
		switch q := &queues[i]; q.Role {
		case topology.RoleHold:
			sentToHold += h.Published.Increase()
		case topology.RoleWork:
			published, acked = published+h.Published.Increase(), acked+h.Acked
			if q.Consumers != nil && *q.Consumers > 0 {
				reportNoAcks(q, h)
			}
		}
	}
	// Report an outage if the acks and the publishes to hold queues differ by at most 10%. A consumer acks a failed
	// message after copying it to a hold queue, so almost no ack was then a success. Delayed messages, which publishers
	// send through the hold queues, give the same pattern. To rule them out, also require many direct publishes to the
	// work queue.
	if n := min(published, acked); n >= ops.ManyMessages && max(acked-sentToHold, sentToHold-acked)*10 <= n {
		queues[0].ReportOutage(fmt.Sprintf("its consumers acked %s in the last minute and sent %s to hold queues",
			ops.MessageCount(acked), ops.FormatCount(sentToHold)))
	}
}

// reportNoAcks reports a queue whose consumers had work during the last minute, and acked nothing.
func reportNoAcks(q *ops.Queue, h rmqadmin.History) {
	if h.Acked > 0 || len(h.Delivered) <= unreliableSamples || len(h.Messages) != len(h.Ready) || len(h.Ready) == 0 {
		return
	}
	var ready, inProgress []int64 // messages in progress are unacked, or wait for a retry in the broker
	for i, sample := range h.Ready {
		ready, inProgress = append(ready, sample.Value), append(inProgress, h.Messages[i].Value-sample.Value)
	}
	switch delivered := h.Delivered[unreliableSamples:].Increase(); {
	// If far more messages were delivered than were ever in progress, the consumers reject or requeue them.
	case delivered-slices.Max(inProgress) >= ops.ManyMessages:
		q.ReportOutage(fmt.Sprintf("none of %s deliveries was acked in the last minute", ops.FormatCount(delivered)))
	case len(ready) < windowSamples: // the queue is new
	case slices.Min(inProgress) >= ops.ManyMessages:
		q.ReportOutage(fmt.Sprintf("%s are unacked or wait for a retry and none was acked in the last minute",
			ops.MessageCount(inProgress[0])))
	case slices.Min(ready) > 0:
		q.ReportStall(ops.FlowWindow)
	}
}
