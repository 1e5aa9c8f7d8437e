package consumer

import (
	"cmp"
	"log/slog"
	"math"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/capacity"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// WithDefaults fills in every unset field but Outage.MaxDelay, whose default depends on the topic. It fixes MaxHeld and
// Prefetch, so a consumer that is opened with the result cannot adapt them.
func WithDefaults(c redeliver.Config) redeliver.Config {
	limits := capacity.Limits{
		Workers: c.Workers, MaxHeld: c.MaxHeld, Prefetch: c.Prefetch, NoPrefetch: c.NoPrefetch,
		BatchSize: c.Batch.Size, BatchConcurrency: c.Batch.Concurrency,
	}.WithDefaults()
	c.Workers = limits.Workers
	c.MaxHeld = limits.MaxHeld
	c.Prefetch = limits.Prefetch
	c.Batch.Concurrency = limits.BatchConcurrency

	if c.Batch.Size > 0 {
		c.Batch.Wait = cmp.Or(c.Batch.Wait, redeliver.DefaultBatchWait)
	}
	if c.TimeoutOutcome.Kind() == redeliver.OutcomeNone {
		c.TimeoutOutcome = redeliver.Retry(nil)
	}

	c.MaxMessageSize = cmp.Or(c.MaxMessageSize, redeliver.DefaultMaxMessageSize)
	c.DrainTimeout = cmp.Or(c.DrainTimeout, redeliver.DefaultDrainTimeout)
	c.Outage.After = cmp.Or(c.Outage.After, redeliver.DefaultOutageAfter)
	c.Outage.MaxPause = cmp.Or(c.Outage.MaxPause, redeliver.DefaultOutageMaxPause)
	c.Logger = cmp.Or(c.Logger, slog.Default())
	return c
}

// MaxRetries returns the retry limit for a manifest with the given max_retries. The configuration can only lower it.
func MaxRetries(c redeliver.Config, manifest int) int {
	switch c.MaxRetries {
	case redeliver.NoRetries:
		return 0
	case 0:
		return manifest
	default:
		return min(c.MaxRetries, manifest)
	}
}

// effectiveConfig fills in the defaults. If the broker delays retries, the prefetch is small: waiting messages need no
// extra capacity, and a lost connection delays every prefetched message.
func effectiveConfig(cfg redeliver.Config, p Policy) redeliver.Config {
	cfg.Workers = WithDefaults(cfg).Workers
	if p.delaysRequeue() && p.ReceiveBatch > 0 && cfg.Prefetch == 0 && cfg.MaxHeld == 0 {
		// No message is held for long, and buffered messages cost requests, so buffer only as many as two receive
		// requests return.
		cfg.Prefetch = cfg.Workers + 2*p.ReceiveBatch
		if p.MaxRetries == 0 {
			cfg.Prefetch = cfg.Workers // no message can be received again
		}
	}
	if p.Partitioned && (p.Sequenced || p.NeverGivesUp) && cfg.Prefetch == 0 && cfg.MaxHeld == 0 {
		// Start with the maximum, because this prefetch window cannot grow, and a large window costs only memory.
		cfg.MaxHeld = redeliver.DefaultMaxWaiting
	}
	if p.Sequenced && !p.StopKeepsOrder && cfg.Prefetch == 0 && cfg.MaxHeld == 0 {
		cfg.Prefetch = max(sequencedPrefetch, cfg.Workers+redeliver.DefaultMaxHeld/2)
	}
	if cfg.Batch.Size > 0 && cfg.Prefetch == 0 && cfg.MaxHeld == 0 {
		// Prefetch extra messages, because many workers become idle at once when a batch ends.
		cfg.Prefetch = min(cfg.Workers+maxSlack, math.MaxUint16)
	}
	cfg = WithDefaults(cfg)
	if p.Strategy == topology.BrokerDelayed {
		cfg.Prefetch, cfg.MaxHeld = cfg.Workers, cfg.Workers
	}
	return cfg
}
