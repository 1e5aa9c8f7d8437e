package rmqtransfer

import (
	"context"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
)

// A kill duplicates each message whose copy has arrived and whose ack has not. The prefetch ordinarily bounds those
// messages, because the broker sends a further delivery only for an ack that it has read. A run with a larger prefetch
// copies one batch at a time, and waits until the broker has read that batch's acks.

// copiesInBatches reports whether the prefetch is too large to bound the duplicates.
func (m *mover) copiesInBatches() bool { return m.opts.Prefetch > DefaultPrefetch }

// isWindowFull reports whether the next copy must wait for confirms.
func (m *mover) isWindowFull() bool {
	if m.copiesInBatches() {
		return m.inFlight+len(m.deferredAcks) >= DefaultPrefetch
	}
	return m.inFlight >= m.opts.Prefetch
}

// endBatch acks a batch's originals once all its copies have their results.
func (m *mover) endBatch(ctx context.Context) error {
	if !m.copiesInBatches() || m.inFlight > 0 || len(m.deferredAcks) == 0 {
		return nil
	}

	m.ackTogether()
	if err := m.source.awaitAcks(ctx); err != nil {
		return fmt.Errorf("acking messages of queue %q: %w", m.opts.Source, err)
	}
	return nil
}

// awaitAcks returns when the broker has read the acks that were sent. It repeats the prefetch, because a channel
// answers in order. A request about the queue would close the channel if the queue was deleted, and the prefetched
// messages then exist only here.
func (s *source) awaitAcks(ctx context.Context) error {
	answer := make(chan error, 1)
	go func() { answer <- s.ch.Qos(s.prefetch, 0, false) }()

	// The answer follows all prefetched messages, which can take long. So only the end of the run starts a timeout.
	select {
	case err := <-answer:
		return amqp.FormatReply(err)
	case <-ctx.Done():
		return s.withTimeout(func() error { return <-answer })
	}
}
