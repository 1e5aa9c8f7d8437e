package redeliver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/batching"
)

// DefaultBatchWait is the default of [BatchConfig].Wait.
const DefaultBatchWait = 100 * time.Millisecond

// BatchConfig limits the batches of a handler from [TypedBatch] or [JSONBatch].
type BatchConfig struct {
	// Size is the most messages in a batch. Each message occupies one worker, so Config.Workers then defaults to enough
	// workers for the running batches and the next batch.
	//
	// Required for a batch handler.
	Size int

	// Bytes is the most bytes of bodies in a batch. A larger message is a batch of its own.
	//
	// Defaults to no limit.
	Bytes int

	// Wait is how long a batch waits for more messages after its first. A shutdown ends the wait.
	//
	// Defaults to 100 milliseconds.
	Wait time.Duration

	// Concurrency is how many batches are handled at once.
	//
	// Defaults to 1.
	Concurrency int
}

// validateBatch checks c.Batch. The defaults must already be applied.
func (c Config) validateBatch() error {
	b := c.Batch
	const maxMessages = maxPrefetch - DefaultMaxHeld
	switch neededMessages := b.Size * b.Concurrency; {
	case b == BatchConfig{}:
	case b.Size < 1 || b.Bytes < 0 || b.Wait < 0 || b.Concurrency < 0:
		return fmt.Errorf("consumer config: Batch is %+v; set Size to 1 or more, and no field below 0", b)
	case b.Size > maxMessages/b.Concurrency:
		return fmt.Errorf("consumer config: Batch.Size times Batch.Concurrency is above %d; lower one", maxMessages)
	case min(c.Workers, c.Prefetch) < neededMessages:
		return fmt.Errorf("consumer config: Workers or Prefetch is %d, but full batches need %d messages; "+
			"leave both unset, and set Batch.Concurrency for concurrent batches", min(c.Workers, c.Prefetch), neededMessages)
	}
	return nil
}

// Item is one message of a batch, with its decoded body.
type Item[T any] struct {
	Value T
	// Message has the message's own RetryCount.
	Message *Message
}

// BatchFunc handles a batch. It returns one outcome for each item, in their order, or an error.
//
// After an error, a panic or a result of another length, no item is settled. The batch is split, and the function is
// called again for each part, with newly decoded items, so it must tolerate repeats. A message that fails alone gets
// the error's outcome: see [FromError]. If no part succeeds, as in an outage, the splitting stops and the other
// messages are retried. An error dead-letters only a message that has failed alone.
//
// Config.HandlerTimeout applies to each call. The context has the values of the first item's context.
type BatchFunc[T any] func(ctx context.Context, items []Item[T]) ([]Outcome, error)

// AckAll returns n outcomes that acknowledge.
func AckAll(n int) []Outcome { return slices.Repeat([]Outcome{Ack()}, n) }

// TypedBatch returns a [Handler] that decodes each body like [Typed], and collects the messages into batches. Set
// Config.Batch with it. Middleware sees each message alone. A batch of a sequenced topic has one message of each key.
func TypedBatch[T any](codec Codec[T], handle BatchFunc[T]) Handler {
	if codec == nil || handle == nil {
		panic("redeliver: TypedBatch needs a codec and a function that handles the batches")
	}
	type entry = batchEntry[T]
	sink := &batching.Sink{Handle: func(ctx context.Context, members []*batching.Member) error {
		items := make([]Item[T], len(members))
		for i, m := range members {
			e := m.Item.(*entry)
			if e.wasHandled && !e.decode(codec) {
				return fmt.Errorf("decoding a message of a split batch again: %w", e.outcome.Err())
			}
			items[i], e.wasHandled = e.item, true
		}
		outcomes, err := handle(ctx, items)
		if err != nil {
			return err
		}
		if len(outcomes) != len(items) {
			return fmt.Errorf("the batch handler returned %d outcomes for a batch of %d; return one for each item, "+
				"as redeliver.AckAll does", len(outcomes), len(items))
		}
		// The handler may have sorted the items, so match each outcome to its entry by the message pointer.
		for i, m := range members {
			e := m.Item.(*entry)
			if items[i].Message != e.item.Message {
				i = slices.IndexFunc(items, func(item Item[T]) bool { return item.Message == e.item.Message })
			}
			if i < 0 {
				return errors.New("the batch handler removed an item; filter a copy of the items instead")
			}
			e.outcome = outcomes[i]
		}
		return nil
	}}
	return HandlerFunc(func(ctx context.Context, msg *Message) Outcome {
		e := &entry{original: msg}
		if !e.decode(codec) {
			return e.outcome
		}
		if err := sink.Join(ctx, &batching.Member{Item: e, Bytes: len(msg.Body), Retries: msg.RetryCount}); err != nil {
			return FromError(err)
		}
		return e.outcome
	})
}

// batchEntry is a message on its way through the calls of a batch.
type batchEntry[T any] struct {
	original   *Message
	item       Item[T]
	wasHandled bool
	outcome    Outcome
}

// decode makes a new item, which has none of an earlier call's edits. If it fails, it sets the outcome.
func (e *batchEntry[T]) decode(codec Codec[T]) bool {
	var err error
	e.item.Message = e.original.Clone()
	if e.item.Value, err = codec.Decode(e.item.Message); err != nil {
		e.outcome = decodeFailureOutcome(typeName[T](), err)
	}
	return err == nil
}

// JSONBatch is [TypedBatch] with a [JSONCodec].
func JSONBatch[T any](handle BatchFunc[T]) Handler { return TypedBatch(JSONCodec[T]{}, handle) }
