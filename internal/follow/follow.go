// Package follow polls the source of a manifest for new versions, for one consumer or publisher. A manifest with such a
// source is called followed. The package also waits for the broker at their start.
package follow

import (
	"cmp"
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Poller holds the manifest in use, and the error of the last poll.
type Poller struct {
	current   atomic.Pointer[redeliver.Manifest]
	pollError atomic.Pointer[error]
	// resumeError is why the version that ends a pause could not be applied.
	resumeError atomic.Pointer[error]
	// isBestEffort is true if a failed poll does not degrade health.
	isBestEffort bool
}

type bestEffortKey struct{}

// BestEffort makes the pollers that start with the context only log a manifest that they cannot use. It is for a user
// who has not asked to follow the manifest, and may delete its file.
func BestEffort(ctx context.Context) context.Context {
	return context.WithValue(ctx, bestEffortKey{}, true)
}

// Start returns a poller that uses the newest valid version of a manifest.
func Start(ctx context.Context, m redeliver.Manifest) *Poller {
	// If the read fails, Latest returns the last valid version, and the first poll reports the error.
	m, _ = m.Latest(ctx)
	p := &Poller{isBestEffort: ctx.Value(bestEffortKey{}) != nil}
	p.current.Store(&m)
	return p
}

// Manifest returns the manifest in use.
func (p *Poller) Manifest() redeliver.Manifest { return *p.current.Load() }

// Run passes each new version to apply, until ctx is done. After an error, the next poll tries again. Run returns at
// once unless the manifest is followed.
func (p *Poller) Run(ctx context.Context, log *slog.Logger, apply func(context.Context, redeliver.Manifest) error) {
	interval := p.Manifest().PollInterval()
	if interval == 0 {
		return
	}
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		old := p.Manifest()
		next, err := old.Latest(ctx)
		isNew := err == nil && next.Policy() != old.Policy()
		if isNew {
			err = apply(ctx, next)
		}
		if isNew && err != nil && topology.ManifestOf(old).Paused && !topology.ManifestOf(next).Paused {
			p.resumeError.Store(&err)
		} else if isNew || err == nil {
			p.resumeError.Store(nil)
		}
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			if p.pollError.Swap(&err) == nil {
				log.Warn(staleManifestMessage, "topic", old.Topic(), "policy", old.Policy(), "error", err)
			}
			continue
		case isNew:
			p.current.Store(&next)
			log.Info("using a new manifest", "topic", next.Topic(), "policy", next.Policy(), "previous", old.Policy())
		}
		p.pollError.Store(nil)
	}
}

// ResumeError returns why a pause could not be ended, or nil. It returns nil if p is nil.
func (p *Poller) ResumeError() error {
	if p == nil {
		return nil
	}
	return *cmp.Or(p.resumeError.Load(), new(error))
}

const staleManifestMessage = "the followed manifest cannot be used, so the previous one stays in use"

// Degrade adds the error of the last poll to h, and lowers an OK status to degraded. It does nothing if that poll
// succeeded, p is nil, or under [BestEffort].
func (p *Poller) Degrade(h *redeliver.Health) {
	if p == nil || p.isBestEffort {
		return
	}
	if pollError := p.pollError.Load(); pollError != nil {
		h.Reasons = append(h.Reasons, staleManifestMessage)
		h.Errors = append(h.Errors, *pollError)
		if h.Status == redeliver.HealthOK {
			h.Status = redeliver.HealthDegraded
		}
	}
}
