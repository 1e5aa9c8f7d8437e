package natsadmin

import (
	"context"
	"errors"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// FindStream reads a queue's stream. If the stream is missing, it returns the stream that has the given owner in its
// metadata. The owner identifies a Terraform resource. This finds a renamed stream: an apply can be killed after its
// last write, and before the new name is saved.
func FindStream(ctx context.Context, conn *natsapi.Conn, name, owner string) (natsapi.Stream, error) {
	stream, readErr := conn.Stream(ctx, name)
	if !natsapi.IsMissing(readErr) || owner == "" {
		return stream, readErr
	}
	streams, err := conn.Streams(ctx)
	for _, s := range streams {
		if s.Config.Note(natstopology.Owner) == owner {
			return s, nil
		}
	}
	if err != nil && !natsapi.IsDenied(err) {
		return stream, err
	}
	return stream, readErr
}

// FindConsumer is [FindStream] for a consumer. It ignores the consumers of an interrupted replacement, which the next
// update finishes.
func FindConsumer(ctx context.Context, conn *natsapi.Conn, stream, name, owner string) (natsapi.Consumer, error) {
	consumer, readErr := conn.Consumer(ctx, stream, name)
	if !errors.Is(readErr, jetstream.ErrConsumerNotFound) || owner == "" {
		return consumer, readErr
	}
	consumers, err := conn.Consumers(ctx, stream)
	for _, c := range consumers {
		if c.Config.Note(natstopology.Owner) == owner && c.Config.Note(natstopology.Replacing) == "" {
			return c, nil
		}
	}
	if err != nil && !natsapi.IsDenied(err) {
		return consumer, err
	}
	return consumer, readErr
}
