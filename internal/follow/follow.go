// Package follow polls a followed manifest for one consumer or publisher.
package follow

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Poller knows the manifest in use, and why that may be out of date.
type Poller struct {
	inUse   atomic.Pointer[redeliver.Manifest]
	problem atomic.Pointer[string]
}

// Start returns a poller that uses the newest valid version of a manifest.
func Start(ctx context.Context, m redeliver.Manifest) *Poller {
	m, _ = m.Latest(ctx) // the first poll reports the error
	p := &Poller{}
	p.inUse.Store(&m)
	return p
}

// Manifest returns the manifest in use.
func (p *Poller) Manifest() redeliver.Manifest { return *p.inUse.Load() }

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
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			if p.problem.Swap(new(err.Error())) == nil {
				log.Warn(keepsManifest, "topic", old.Topic(), "policy", old.Policy(), "error", err)
			}
			continue
		case isNew:
			p.inUse.Store(&next)
			log.Info("using a new manifest", "topic", next.Topic(), "policy", next.Policy(), "previous", old.Policy())
		}
		p.problem.Store(nil)
	}
}

const keepsManifest = "the followed manifest cannot be used, so the previous one stays in use"

// Degrade adds the problem of the last poll to a health, if there was one. A nil poller has none.
func (p *Poller) Degrade(h *redeliver.Health) {
	if p == nil {
		return
	}
	if problem := p.problem.Load(); problem != nil {
		h.Reasons = append(h.Reasons, keepsManifest+": "+*problem)
		if h.Status == redeliver.HealthOK {
			h.Status = redeliver.HealthDegraded
		}
	}
}
