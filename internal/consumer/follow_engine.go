package consumer

import (
	"context"
	"io"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// policy returns the current policy. A new manifest replaces it, and so does a queue that contradicts the manifest.
func (c *Consumer) policy() *Policy { return c.scheduler.currentPolicy() }

// setPolicy applies the delays and retry limits of a new manifest. Waiting messages keep their counts and due times.
func (c *Consumer) setPolicy(o Options) {
	p, old := o.policy(), c.policy()
	// Keep the old publish targets, because pending actions point to them and targets are compared by pointer.
	p.RejectTarget, p.DeadLetter, p.Parked = old.RejectTarget, old.DeadLetter, old.Parked
	if limiter, ok := c.transport.(RetryLimiter); ok {
		limiter.SetRetryLimit(o.Manifest)
	}
	c.scheduler.replacePolicy(nil, &p)
}

// workerHandoff lets a new engine (a [Consumer]) start a worker only when a worker of the engine that it replaces has
// ended. Both together thus stay within Config.Workers.
type workerHandoff struct {
	// workerDone gets a value from each worker that ends. engineDone is closed when the engine has ended.
	workerDone chan struct{}
	engineDone <-chan struct{}
}

func (v *workerHandoff) await() {
	if v != nil {
		select {
		case <-v.workerDone:
		case <-v.engineDone:
		}
	}
}

// idleTransport is the transport and the session of a paused topic. It connects to nothing, so a pause of any length
// neither holds a message nor spends a retry.
type idleTransport struct {
	stopped <-chan struct{}
	stop    context.CancelFunc
}

func connectIdle(topology.Manifest, topology.ManifestQueue, []*topology.ManifestTarget) (Transport, Publisher, error) {
	ctx, stop := context.WithCancel(context.Background())
	return idleTransport{ctx.Done(), stop}, nil, nil
}

func (i idleTransport) Subscribe(context.Context, int) (Session, error) { return i, nil }

func (i idleTransport) Receive(*Delivery) error {
	<-i.stopped
	return io.EOF
}

func (idleTransport) Settle(*Delivery, Verb, time.Duration) error { return errSessionEnded }

func (idleTransport) Resize(Window) {}

func (i idleTransport) Stop(context.Context) error {
	i.stop()
	return nil
}

func (i idleTransport) Close(ctx context.Context) error { return i.Stop(ctx) }
