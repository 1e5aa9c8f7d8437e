// Package exporter is "redeliver status --listen". It polls topics in the background, and answers Prometheus and
// autoscalers from the last poll. An HTTP request never reaches a broker. Start at [Exporter.Run].
package exporter

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const (
	// pollTimeout ends a poll of a broker that hangs.
	pollTimeout = 2 * time.Minute
	// maxMissedPolls is how many polls may be missed before a snapshot is stale.
	maxMissedPolls = 3
	// pollsPerDriftCheck is the number of polls for each check of drift.
	pollsPerDriftCheck = 4
)

// Brokers reads topics.
type Brokers interface {
	Statuses(ctx context.Context, manifests []topology.Manifest) ([]ops.Status, error)
	Open(ctx context.Context, m topology.Manifest) (ops.Topic, error)
}

// Exporter polls topics and serves their metrics. All of its exported fields must be set.
type Exporter struct {
	// Topics lists the topics for each poll.
	Topics  func(context.Context) (ops.Discovered, error)
	Brokers Brokers
	// Interval is the pause between polls.
	Interval time.Duration
	Log      *slog.Logger
	// Acknowledged names the hazards that the metrics leave out.
	Acknowledged []string

	lastSnapshot atomic.Pointer[snapshot]
	failures     atomic.Int64
	// The drift map counts each topic's broker objects that are missing or differ from its manifest. Its keys are the
	// topics' Prometheus labels. The number is nil if its check failed.
	drift atomic.Pointer[map[string]*driftCount]
}

// Run polls until the context ends. It returns an error only if the first poll fails permanently, which means a
// wrong setting. Other failures are logged.
func (e *Exporter) Run(ctx context.Context) error {
	// Drift has its own goroutine, so that a slow check does not make the counts stale.
	var checker sync.WaitGroup
	defer checker.Wait()
	checkRequests := make(chan struct{}, 1)
	defer close(checkRequests)
	checker.Go(func() {
		for range checkRequests {
			e.checkDrift(ctx)
		}
	})
	for polls := 0; ctx.Err() == nil; _ = sleep.For(ctx, e.Interval) {
		switch err := e.poll(ctx); {
		case ctx.Err() != nil:
		case err != nil && polls == 0 && e.failures.Load() == 0 && !connerr.IsTransient(err):
			return err
		case err != nil:
			e.failures.Add(1)
			e.Log.Warn("the poll failed", "error", err)
		default:
			if polls%pollsPerDriftCheck == 0 && len(checkRequests) == 0 {
				checkRequests <- struct{}{}
			}
			polls++
		}
	}
	return nil
}

func (e *Exporter) poll(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	start := time.Now()
	discovery, err := e.Topics(ctx)
	if err != nil {
		return err
	}
	statuses, err := e.Brokers.Statuses(ctx, discovery.Manifests)
	if err != nil {
		return err
	}
	s := newSnapshot(discovery, statuses)
	s.polledAt, s.pollDuration = time.Now(), time.Since(start)
	s.expiresAt = s.polledAt.Add(maxMissedPolls * (e.Interval + s.pollDuration))
	previous := e.lastSnapshot.Swap(s)
	if previous == nil || len(previous.topics) != len(s.topics) || !previous.isFresh() {
		e.Log.Info("polled the broker", "topics", len(s.topics))
	}
	for reason := range s.uncheckedReasons {
		if previous == nil || !previous.uncheckedReasons[reason] {
			e.Log.Warn("not checked", "reason", reason)
		}
	}
	return nil
}
