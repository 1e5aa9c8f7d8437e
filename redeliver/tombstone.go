package redeliver

import (
	"context"
	"errors"
)

// ErrTombstone is why [JSONCodec] refuses a Kafka tombstone. The message is parked, because an ack would drop a
// deletion that no handler has seen.
var ErrTombstone = errors.New("it is a tombstone; wrap the handler in redeliver.OnTombstone")

// OnTombstone returns a [Middleware] that passes Kafka tombstones to onDelete, and all other messages to the next
// handler. The message's RoutingKey is the deleted key.
//
//	handler := redeliver.OnTombstone(deleteCustomer)(redeliver.JSON(saveCustomer))
func OnTombstone(onDelete HandlerFunc) Middleware {
	return func(next Handler) Handler {
		return HandlerFunc(func(ctx context.Context, msg *Message) Outcome {
			if msg.Tombstone {
				return onDelete(ctx, msg)
			}
			return next.Handle(ctx, msg)
		})
	}
}
