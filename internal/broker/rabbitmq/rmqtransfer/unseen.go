package rmqtransfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// unseenLimit is the state of a run (one move, scan or purge) whose source may have a delivery limit from a policy that
// the run cannot read. It acts only on the evidence of a delivery: see [rmqtopology.WearOf]. Until then the run
// publishes nothing, and has its full prefetch.
type unseenLimit struct {
	maxRetries int
	// obstacles asks the broker at its first call.
	obstacles func() copyObstacles
	// hasMetWornOut says that a delivery was worn out, and hasKeptWornOut that such a message is requeued.
	hasMetWornOut, hasKeptWornOut bool
	// firstWornTag is the delivery tag of the first worn message that is copied, or 0. Scans and retries wear ordinary
	// dead letters too, so the later messages follow it to keep their order.
	firstWornTag uint64
}

// copyObstacles say why a worn and a worn-out message are not copied to the back of the source. Each may be "". A
// worn-out message is copied even if that may fail, because a requeue is the greater risk.
type copyObstacles struct{ worn, wornOut string }

// expectUnseenLimit makes a run watch for signs of a delivery limit, unless it knows all of the source's settings. A
// hold queue needs no such care: at its limit it dead-letters a retry, which only ends the wait.
func (g *guard) expectUnseenLimit(ctx context.Context, m *mover, isMigrating bool) {
	isClassic := m.source.reading == Poll && !g.isQuorumSource()
	if g.hasLiveSettings || g.isHold || isClassic {
		return
	}

	if m.limitTracker == nil {
		m.limitTracker = &deliveryLimitTracker{limit: noLimit}
	}
	m.limitTracker.unseen = &unseenLimit{
		maxRetries: g.manifest.Retry.MaxRetries,
		obstacles: sync.OnceValue(func() copyObstacles {
			// An interrupted run must still save the messages that it has received.
			return g.findCopyObstacles(context.WithoutCancel(ctx), m, isMigrating)
		}),
	}
}

func (g *guard) findCopyObstacles(ctx context.Context, m *mover, isMigrating bool) copyObstacles {
	if g.sourceSettings.CopyLosesRoute() {
		return copyObstacles{worn: obstacleRoute, wornOut: obstacleRoute}
	}

	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	err := m.publisher.Probe(ctx, "")

	switch {
	case errors.Is(err, amqp.ErrForbidden):
		return copyObstacles{worn: obstaclePermission, wornOut: obstaclePermission}
	case err != nil:
		return copyObstacles{worn: err.Error()}
	default:
		return copyObstacles{worn: g.queueObstacle(m, isMigrating)}
	}
}

// wearOf returns how close a message may be to the unseen limit. u may be nil.
func (u *unseenLimit) wearOf(d *amqp091.Delivery) rmqtopology.Wear {
	if u == nil || deliveryCount(d) == 0 {
		return rmqtopology.Unworn
	}
	return rmqtopology.WearOf(amqp.PlainHeaders(d.Headers), u.maxRetries)
}

// needsCopy reports whether a message that stays goes to the back of the source. u may be nil.
func (u *unseenLimit) needsCopy(d *amqp091.Delivery) bool {
	if u == nil {
		return false
	}

	wear := u.wearOf(d)
	if wear == rmqtopology.WornOut {
		return u.obstacles().wornOut == ""
	}

	if wear == rmqtopology.Worn && u.obstacles().worn == "" {
		u.firstWornTag = cmp.Or(u.firstWornTag, d.DeliveryTag)
		return true
	}
	return u.firstWornTag > 0 && d.DeliveryTag > u.firstWornTag
}

// checkUnseenLimit ends a run that must requeue a worn-out message, so that it reads no more of them. The error is no
// refusal, because a message was touched.
func (m *mover) checkUnseenLimit() error {
	if m.limitTracker == nil || m.guard.acceptLoss {
		return nil
	}
	u := m.limitTracker.unseen
	if u == nil || !u.hasKeptWornOut || u.obstacles().wornOut == "" {
		return nil
	}

	return fmt.Errorf("stopped reading queue %q: a message was delivered so often that a policy's delivery limit may "+
		"drop it, and it cannot be copied to the back of the queue, because %s. Change that, or use the redeliver "+
		"command with the management API, which shows the limit", m.opts.Source, u.obstacles().wornOut)
}
