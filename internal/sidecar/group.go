package sidecar

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// TopicPlaceholder stands for the topic's name in --url.
const TopicPlaceholder = "{topic}"

// Group has one Sidecar for each topic of the process. They all post to the same HTTP application.
type Group []*Sidecar

// New checks the configuration, and returns a sidecar for each manifest. It connects to nothing.
func New(cfg Config, manifests ...topology.Manifest) (Group, error) {
	app, err := newApplication(cfg)
	if err != nil {
		return nil, err
	}
	if cfg.AdaptsConcurrency {
		// Start with one extra request slot for each further topic, so that one busy topic cannot use all slots.
		app.limiter.limit = cfg.Consumer.Workers + len(manifests) - 1
	}
	if cfg.KeyHeader != "" {
		header := &keyHeader{name: cfg.KeyHeader, log: consumer.WithDefaults(cfg.Consumer).Logger}
		cfg.Consumer.KeyLimit.Key = header.keyOf
	}
	g := make(Group, len(manifests))
	for i, m := range manifests {
		if g[i], err = newSidecar(m, cfg, app); err != nil {
			return nil, err
		}
	}
	g.createMetrics()
	isOrderedByHeader := func(s *Sidecar) bool { return s.cfg.Consumer.Sequence != nil }
	if cfg.OrderingHeader != redeliver.OrderingKeyHeader && !slices.ContainsFunc(g, isOrderedByHeader) {
		return nil, errors.New("--ordering-header has no effect, because no topic is ordered by a header: remove it")
	}
	return g, nil
}

// Run runs each sidecar on its broker. They shut down together, even if only one sidecar fails.
func (g Group) Run(ctx context.Context, brokers ...Broker) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	errs := make([]error, len(g))
	var wg sync.WaitGroup
	for i, s := range g {
		wg.Go(func() {
			errs[i] = s.Run(ctx, brokers[i])
			stop()
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// Health returns the combined health of all topics.
func (g Group) Health() redeliver.Health {
	parts := make([]redeliver.Health, len(g))
	for i, s := range g {
		parts[i] = s.Health()
	}
	if len(parts) == 1 {
		return parts[0]
	}
	return redeliver.JoinHealth("", parts...)
}
