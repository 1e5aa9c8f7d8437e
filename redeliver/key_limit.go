package redeliver

import (
	"errors"
	"fmt"
)

// KeyLimit keeps the messages of one key, such as a customer, from taking all workers.
//
// A message beyond its key's limit waits in the consumer, without a worker and without spending a retry. The consumer
// reads past such messages, up to [DefaultMaxWaiting] of them, and the keys that wait take turns. If Prefetch or
// MaxHeld is set, it reads no further than the prefetch.
//
// The limit holds for each consumer, so three instances run three times as many calls for a key. It cannot be combined
// with batches or a sequenced topic. docs/guides/strategies.md#one-customer-takes-all-workers has its costs.
type KeyLimit struct {
	// Key returns a message's key, such as [KeyFromHeader]("customer"). It must be quick, and must not change the
	// message. A message whose key is "" is not limited.
	Key func(*Message) string

	// Workers is the most handler calls that run at once for one key. A retry that waits for its delay does not count.
	Workers int
}

// validateKeyLimit needs the default of Workers filled in.
func (c Config) validateKeyLimit() error {
	l := c.KeyLimit
	switch {
	case l.Key == nil && l.Workers == 0:
		return nil
	case l.Key == nil:
		return errors.New(`consumer config: KeyLimit has no Key; set one, such as redeliver.KeyFromHeader("customer")`)
	case c.Batch.Size > 0:
		return errors.New("consumer config: KeyLimit cannot limit a batch, which has messages of many keys; " +
			"remove KeyLimit or Batch")
	case l.Workers < 1 || l.Workers > c.Workers:
		return fmt.Errorf("consumer config: KeyLimit.Workers is %d; use 1 to Workers (%d)", l.Workers, c.Workers)
	default:
		return nil
	}
}
