package handlers

import (
	"context"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Heartbeat stands for one of your generated types.
type Heartbeat = timestamppb.Timestamp

// RecordHeartbeats returns a handler of Protobuf messages. A body that does not decode is parked.
func RecordHeartbeats(record func(context.Context, *Heartbeat) error) redeliver.Handler {
	codec := redeliver.CodecFunc[*Heartbeat](func(msg *redeliver.Message) (*Heartbeat, error) {
		beat := new(Heartbeat)
		return beat, proto.Unmarshal(msg.Body, beat)
	})
	return redeliver.Typed(codec, func(ctx context.Context, beat *Heartbeat, _ *redeliver.Message) redeliver.Outcome {
		return redeliver.FromError(record(ctx, beat))
	})
}
