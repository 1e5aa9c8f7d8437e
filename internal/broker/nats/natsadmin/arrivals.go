package natsadmin

import (
	"context"
	"strconv"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/arrivals"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// AwaitQuiet is [arrivals.AwaitQuiet] for the messages that a queue's deletion would drop. A stream that is managed
// elsewhere keeps its messages without the consumer, unless it is an interest stream.
func AwaitQuiet(ctx context.Context, conn *natsapi.Conn, q topology.JetStreamQueue) error {
	return arrivals.AwaitQuiet(ctx, arrivals.QuietPeriod, func(ctx context.Context) (arrivals.Reading, error) {
		live, err := readQueue(ctx, conn, q)
		switch {
		case err != nil || live.stream == nil:
			return arrivals.Never, err
		case !q.Existing:
			return lastStored(*live.stream), nil
		case live.consumer != nil && live.hasRetention(natstopology.RetentionInterest):
			return lastDelivered(*live.consumer), nil
		}
		return arrivals.Never, nil
	})
}

func lastStored(stream natsapi.Stream) arrivals.Reading {
	if stream.State.LastSeq == 0 {
		return arrivals.Never
	}
	return arrivals.Reading{
		Position: strconv.FormatUint(stream.State.LastSeq, 10), Age: stream.ReadAt.Sub(stream.State.LastTime),
	}
}

// lastDelivered ignores the stream's other subjects. A message that is not delivered is in the backlog, which has its
// own check.
func lastDelivered(consumer natsapi.Consumer) arrivals.Reading {
	delivered := consumer.Delivered
	if delivered.Last == nil {
		return arrivals.Never
	}
	return arrivals.Reading{
		Position: strconv.FormatUint(delivered.Consumer, 10), Age: consumer.TimeStamp.Sub(*delivered.Last),
	}
}
