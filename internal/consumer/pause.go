package consumer

import (
	"context"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
)

var _ retrying.Pausable = (*Consumer)(nil)

// Pause stops the handler calls until Resume. Running handlers go on. It is the application's own pause.
func (c *Consumer) Pause() {
	c.isPausedByApplication.Store(true)
	c.updateCalls()
}

// Resume ends the application's pause.
func (c *Consumer) Resume() {
	c.isPausedByApplication.Store(false)
	c.updateCalls()
}

// updateCalls stops or permits the handler calls. An operator's pause stops them too, until an idle engine has replaced
// this one.
func (c *Consumer) updateCalls() {
	awaitsReplacement := !c.isIdle && c.pauseSwitch.IsOn()
	c.scheduler.setPaused(awaitsReplacement || c.isPausedByApplication.Load())
}

// pauses says who has paused the consumer.
func (c *Consumer) pauses() []retrying.Pause {
	pauses := c.pauseSwitch.Pauses()
	if c.paused {
		pauses = append(pauses, retrying.Pause{By: retrying.ByManifest})
	}
	if c.isPausedByApplication.Load() {
		pauses = append(pauses, retrying.Pause{By: retrying.ByApplication})
	}
	return pauses
}

// PauseState implements [retrying.Pausable]. Only the engines of a [Follower] can be paused.
func (c *Consumer) PauseState() (retrying.PauseState, bool) {
	if c.pauseSwitch == nil {
		return retrying.PauseState{}, false
	}
	return c.pauseSwitch.State(c.manifest, c.queue, c.pauses()), true
}

// TakePauseStep implements [retrying.Pausable].
func (c *Consumer) TakePauseStep(request retrying.PauseRequest, client string) {
	c.pauseSwitch.TakeStep(request, client)
}

// pauseDrain makes [Consumer.drain] wait for the running calls, however long they take.
type pauseDrain struct {
	// released is closed when the engine may requeue its messages, and resumed when the pause has ended.
	released, resumed <-chan struct{}
	// shutdown is closed when the follower shuts down. Config.DrainTimeout counts from then.
	shutdown <-chan struct{}
}

// awaitRelease waits for the second step of a pause. It returns at once if p is nil.
func (p *pauseDrain) awaitRelease() {
	if p == nil {
		return
	}

	select {
	case <-p.released:
	case <-p.shutdown:
	}
}

// awaitCalls waits until finished is closed. It returns false if the drain must end within Config.DrainTimeout instead.
func (p *pauseDrain) awaitCalls(finished <-chan struct{}, isPartitioned bool) bool {
	// A member of a Kafka group keeps its partitions until it leaves. After a resume, it would block their records.
	var resumed <-chan struct{}
	if isPartitioned {
		resumed = p.resumed
	}

	select {
	case <-finished:
		return true
	case <-p.shutdown:
	case <-resumed:
	}
	return false
}

type drainingKey struct{}

// Draining takes a handler's context. It returns a channel that is closed when the engine begins to drain: for a
// shutdown, a pause or new queues.
func Draining(ctx context.Context) <-chan struct{} {
	draining, _ := ctx.Value(drainingKey{}).(<-chan struct{})
	return draining
}
