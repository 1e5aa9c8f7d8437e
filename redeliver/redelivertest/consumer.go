package redelivertest

import (
	"cmp"
	"context"
	"sync/atomic"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Consumer is a consumer that runs until the test ends, or until it is closed.
type Consumer struct {
	retries
	b      *Broker
	queue  string
	shards *consumer.Shards

	runDone        chan struct{} // closed when Run has returned and runErr is set
	runErr         error
	isClosedByTest atomic.Bool // the test has called Close, and so has seen runErr
}

// retries lets redeliver.HealthHandler serve the failing messages.
type retries = retrying.Link

// Consume consumes the topic's work queue, or its shards, until the test ends. It uses the production engine and
// defaults. Workers defaults to 8, so messages are handled concurrently and in any order; set it to 1 to test order.
// HandlerTimeout and DrainTimeout use the real clock, not the broker's. If cfg has no Logger, logs go to the test's
// output.
func (b *Broker) Consume(cfg redeliver.Config, handler redeliver.Handler) *Consumer {
	b.t.Helper()
	return b.consume(consumer.Options{Config: cfg, Handler: handler}, b.doc.WorkQueues()...)
}

// HandleDead consumes the topic's dead-letter queue until the test ends, as
// HandleDead of package redeliver/rabbitmq does.
func (b *Broker) HandleDead(handler redeliver.DeadHandler) *Consumer {
	b.t.Helper()
	o, err := consumer.DeadOptions(b.doc, redeliver.Config{}, handler)
	if err != nil {
		b.t.Fatal(err)
	}
	return b.consume(o, o.Queue)
}

func (b *Broker) consume(o consumer.Options, queues ...topology.ManifestQueue) *Consumer {
	b.t.Helper()
	o.Config.Logger = cmp.Or(o.Config.Logger, b.logger)
	o.Manifest = b.doc
	client := b.memory.Client()
	shards, err := consumer.Open(b.t.Context(), client.Attach(o), queues...)
	if err != nil {
		b.t.Fatalf("consuming queue %q: %v", queues[0].Name, err)
	}
	c := &Consumer{b: b, queue: queues[0].Name, shards: shards, runDone: make(chan struct{})}
	c.retries = retrying.LinkTo(shards)
	go func() {
		defer close(c.runDone)
		defer client.Leave()
		c.runErr = shards.Run(context.Background())
	}()
	b.t.Cleanup(c.closeAtCleanup)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.consumers = append(b.consumers, c)
	return c
}

// Stats returns the consumer's counters, summed over all shards.
func (c *Consumer) Stats() redeliver.Stats {
	c.b.t.Helper()
	c.b.Wait()
	return c.shards.Stats()
}

// Health returns the consumer's health.
func (c *Consumer) Health() redeliver.Health {
	c.b.t.Helper()
	c.b.Wait()
	return c.shards.Health()
}

// Pause stops passing messages to the handler until Resume.
func (c *Consumer) Pause() { c.shards.Pause() }

// Resume ends a pause.
func (c *Consumer) Resume() { c.shards.Resume() }

// ResetSequence resumes handling a key; see redeliver.FailAll. It returns false if the key has not failed.
func (c *Consumer) ResetSequence(key string) bool {
	c.b.t.Helper()
	c.b.Wait()
	return c.shards.ResetSequence(key)
}

// Close shuts the consumer down as at program exit, and returns the result of its Run: a *redeliver.DrainError if a
// handler did not return.
func (c *Consumer) Close() error {
	c.isClosedByTest.Store(true)
	_ = c.shards.Close() // it returns the same error as Run
	<-c.runDone
	return c.runErr
}

// closeAtCleanup closes the consumer when the test ends. It fails the test if Run returned an error that the test has
// not seen.
func (c *Consumer) closeAtCleanup() {
	wasSeen := c.isClosedByTest.Load()
	if err := c.Close(); err != nil && !wasSeen {
		c.b.t.Errorf("the consumer of queue %q: %v", c.queue, err)
	}
}
