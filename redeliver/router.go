package redeliver

import (
	"context"
	"errors"
	"fmt"
)

// ErrUnknownType is why a [Router] parks a message.
var ErrUnknownType = errors.New("no handler is registered for the message's type")

// Router is a [Handler] for a topic with several types of message. It passes each message to the handler of its type.
// Do not modify it while a consumer runs.
type Router struct {
	// Handlers has the handler of each type. The key "" is for messages without a type.
	Handlers map[string]Handler

	// Type returns a message's type, such as [KeyFromHeader]("event").
	//
	// Defaults to [Message].Type.
	Type func(*Message) string

	// Unknown handles the types that Handlers lacks.
	//
	// Defaults to parking them with [ErrUnknownType], so that they can be replayed once they have a handler.
	// If the topic does not publish to a parked queue, they are dead-lettered: see [Park].
	Unknown Handler
}

// Handle implements [Handler].
func (r Router) Handle(ctx context.Context, msg *Message) Outcome {
	name := msg.Type
	if r.Type != nil {
		name = r.Type(msg)
	}
	if handler := r.Handlers[name]; handler != nil {
		return handler.Handle(ctx, msg)
	}
	if r.Unknown != nil {
		return r.Unknown.Handle(ctx, msg)
	}
	return Park(fmt.Errorf("%w %.100q; add it to Router.Handlers", ErrUnknownType, name))
}
