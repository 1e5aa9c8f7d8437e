// Package exporter is "redeliver status --listen". It polls topics in the background, and answers Prometheus and
// autoscalers from the last poll. An HTTP request never reaches a broker. Start at [Exporter.Run].
package exporter

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

const (
	// pollTimeout ends a poll of a broker that hangs.
	pollTimeout = 2 * time.Minute
	// missedPolls is the number of polls that a snapshot outlasts.
	missedPolls = 3
	// driftEvery is the number of polls for each check of drift.
	driftEvery = 4
)

// Brokers reads topics.
type Brokers interface {
	Statuses(ctx context.Context, manifests []topology.Manifest) ([]ops.Status, error)
	Open(ctx context.Context, m topology.Manifest) (ops.Topic, error)
}

// Exporter needs all of its exported fields.
type Exporter struct {
	// Topics lists the topics for each poll.
	Topics  func(context.Context) (ops.Discovered, error)
	Brokers Brokers
	// Interval is the pause between polls.
	Interval time.Duration
	Log      *slog.Logger

	last     atomic.Pointer[snapshot]
	failures atomic.Int64
	// drift has the number of drifted objects by a topic's labels. The number is nil if its check failed.
	drift atomic.Pointer[map[string]*int64]
}

// Run polls until the context ends. Only the first poll returns its error, which usually is a wrong setting.
func (e *Exporter) Run(ctx context.Context) error {
	// Drift has its own goroutine, so that a slow check does not make the counts stale.
	var checker sync.WaitGroup
	defer checker.Wait()
	check := make(chan struct{}, 1)
	defer close(check)
	checker.Go(func() {
		for range check {
			e.checkDrift(ctx)
		}
	})
	for polls := 0; ctx.Err() == nil; _ = sleep.For(ctx, e.Interval) {
		switch err := e.poll(ctx); {
		case ctx.Err() != nil:
		case err != nil && polls == 0:
			return err
		case err != nil:
			e.failures.Add(1)
			e.Log.Warn("the poll failed", "error", err)
		default:
			if polls%driftEvery == 0 && len(check) == 0 {
				check <- struct{}{}
			}
			polls++
		}
	}
	return nil
}

func (e *Exporter) poll(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	began := time.Now()
	found, err := e.Topics(ctx)
	if err != nil {
		return err
	}
	statuses, err := e.Brokers.Statuses(ctx, found.Manifests)
	if err != nil {
		return err
	}
	s := newSnapshot(found, statuses)
	s.at, s.took = time.Now(), time.Since(began)
	s.expires = s.at.Add(missedPolls * (e.Interval + s.took))
	before := e.last.Swap(s)
	if before == nil || len(before.topics) != len(s.topics) || !before.isFresh() {
		e.Log.Info("polled the broker", "topics", len(s.topics))
	}
	for reason := range s.unchecked {
		if before == nil || !before.unchecked[reason] {
			e.Log.Warn("not checked", "reason", reason)
		}
	}
	return nil
}
