package natsapi

import (
	"context"
	"errors"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/hedge"
)

// maxReads is how many times a read is sent. The last one starts before the first has reached [RequestTimeout].
const maxReads = 5

// Read is [Call] for a cheap request that changes nothing. A cluster never answers a request that it has passed to a
// crashed leader, so Read repeats the request until the next leader answers.
func Read[T any](ctx context.Context, c *Conn, operation string, body []byte) (T, error) {
	return repeatOnCluster(ctx, c, func(ctx context.Context) (T, error) {
		return Call[T](ctx, c, operation, body)
	})
}

// repeatOnCluster repeats a read while it has no answer, or while the answer lacks a leader's part.
func repeatOnCluster[T any](ctx context.Context, c *Conn, read func(context.Context) (T, error)) (T, error) {
	if !c.HasPeers() {
		return read(ctx)
	}

	attempts := hedge.Attempts[T]{
		Limit: maxReads,
		Try: func(ctx context.Context, _ int) (T, error) {
			return read(ctx)
		},
		IsFinal: func(err error) bool {
			_, isLeaderless := errors.AsType[leaderlessError](err)
			return !isLeaderless
		},
		Discard: func(T) {},
	}
	return attempts.First(ctx)
}
