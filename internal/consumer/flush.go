package consumer

import (
	"context"
	"time"
)

// Flusher is a session or a publisher that collects requests for longer than the pause between two suspects.
type Flusher interface {
	// Flush sends the requests so far, and waits until the broker has answered them or ctx is done. It does not wait
	// for later requests.
	Flush(ctx context.Context)
}

// flushTimeout keeps a broker that refuses settlements from stopping the suspects.
const flushTimeout = 5 * time.Second

// suspectFlush returns the function that a worker calls before and after a task. If the task is a suspect, the function
// settles the finished messages. They would otherwise come back after each crash, and reach the delivery limit although
// their handlers have acked them. The call after the task is for the suspect itself, which is near that limit.
func (c *Consumer) suspectFlush(t *task) func() {
	if !t.Message.Redelivered {
		return func() {}
	}
	flusher, ok := t.session.Session.(Flusher)
	if !ok || !c.scheduler.isSuspect(t) {
		return func() {}
	}

	parent := t.session.handlerCtx // an acked task is used again
	return func() {
		ctx, cancel := context.WithTimeout(parent, flushTimeout)
		defer cancel()

		// Copies come first, because each confirm causes an ack.
		if publisher, ok := c.publisher.(Flusher); ok {
			publisher.Flush(ctx)
		}
		flusher.Flush(ctx)
	}
}
