package publisher

import (
	"errors"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// downDuration is how long a publisher reports itself as down after a failure. That status must expire even without a
// success: a service that is not ready gets no requests, and may then never publish again.
const downDuration = 30 * time.Second

// failure is the latest of a series of consecutive failed attempts.
type failure struct {
	err error
	// firstAt is when the series began, and lastAt is when this attempt failed.
	firstAt, lastAt time.Time
}

// observe records the result of an attempt for Health.
func (p *Publisher) observe(err error) {
	if err == nil {
		p.confirmed.Add(1)
	}
	last := p.failure.Load()
	switch {
	case errors.Is(err, redeliver.ErrInvalidMessage):
		// An invalid message says nothing about the publisher's health.
	case err != nil:
		now := p.now()
		next := &failure{err: err, firstAt: now, lastAt: now}
		if last != nil {
			next.firstAt = last.firstAt
		}
		p.failure.Store(next)
	case last != nil:
		p.failure.Store(nil)
	}
}

// Health implements redeliver.HealthReporter, as redeliver.PublisherHealth describes.
func (p *Publisher) Health() redeliver.Health {
	h := redeliver.Health{Status: redeliver.HealthOK, Topic: p.manifest.Topic, Policy: p.digest}
	p.mu.Lock()
	closed := p.closed
	p.mu.Unlock()
	switch f := p.failure.Load(); {
	case closed:
		h.Status, h.Reasons = redeliver.HealthDown, []string{redeliver.ErrPublisherClosed.Error()}
	case f != nil:
		h.Status, h.Since = redeliver.HealthDegraded, f.firstAt
		lastAt := f.lastAt.Format(time.RFC3339)
		h.Reasons = []string{"the last attempt to publish failed at " + lastAt}
		h.Errors = []error{f.err}
		if isOutage(f.err) && p.now().Sub(f.lastAt) < downDuration {
			h.Status = redeliver.HealthDown
		}
	}
	return h
}

// isOutage reports whether a failure means that the broker cannot be used at all.
func isOutage(err error) bool {
	if errors.Is(err, redeliver.ErrUnroutable) { // it may be unconfirmed too, but the broker has answered
		return false
	}

	return errors.Is(err, redeliver.ErrUnreachable) || errors.Is(err, redeliver.ErrUnconfirmed) ||
		errors.Is(err, redeliver.ErrCredentials) || errors.Is(err, redeliver.ErrVHost)
}
