package consumer

import (
	"context"
	"io"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func (c *Consumer) policy() *Policy { return c.inForce.Load() }

// setPolicy applies the delays and retry limits of a new manifest. Waiting messages keep their counts and due times.
func (c *Consumer) setPolicy(o Options) {
	p, old := o.policy(), c.policy()
	p.Rejects, p.DeadLetter, p.Parked = old.Rejects, old.DeadLetter, old.Parked // pending actions point to these
	if limiter, ok := c.transport.(RetryLimiter); ok {
		limiter.SetRetryLimit(o.Manifest)
	}
	var s *session
	c.scheduler.change(func(time.Time) {
		c.inForce.Store(&p)
		c.scheduler.setPolicy(&p, o.Manifest.Retry.MaxRetries)
		s = c.scheduler.session
	})
	s.stale.mu.Lock()
	defer s.stale.mu.Unlock()
	s.stale.uncounted, s.stale.undelayed, s.stale.requeues = false, false, nil // they contradicted the old manifest
	s.policy.Store(nil)
	c.health.markStale("")
}

// vacancies pass the workers of a draining engine to its successor, so that both together keep Config.Workers.
type vacancies struct {
	// free gets a value from each worker that ends. all is closed when the engine has ended.
	free chan struct{}
	all  <-chan struct{}
}

func (v *vacancies) await() {
	if v != nil {
		select {
		case <-v.free:
		case <-v.all:
		}
	}
}

// idle is the transport and the session of a paused topic. It connects to nothing, so a pause of any length neither
// holds a message nor spends a retry.
type idle struct {
	stopped <-chan struct{}
	stop    context.CancelFunc
}

func connectIdle(topology.Manifest, topology.ManifestQueue, []*topology.ManifestTarget) (Transport, Publisher, error) {
	ctx, stop := context.WithCancel(context.Background())
	return idle{ctx.Done(), stop}, nil, nil
}

func (i idle) Subscribe(context.Context, int) (Session, error) { return i, nil }

func (i idle) Receive(*Delivery) error {
	<-i.stopped
	return io.EOF
}

func (idle) Settle(*Delivery, Verb, time.Duration) error { return errSessionEnded }

func (idle) Resize(Window) {}

func (i idle) Stop(context.Context) error {
	i.stop()
	return nil
}

func (i idle) Close(ctx context.Context) error { return i.Stop(ctx) }
