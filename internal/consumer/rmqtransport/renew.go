package rmqtransport

import (
	"bytes"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

const (
	// renewPause is how long no message is renewed after a copy has failed.
	renewPause = time.Minute
	// maxDeliveryPause bounds the wait for deliveries in transit at a shutdown.
	maxDeliveryPause = 5 * time.Second
)

// DeadQueue is what the manifest says about a dead-letter queue and its topic.
type DeadQueue struct {
	Settings   rmqtopology.Deliveries
	MaxRetries int
}

// renewer replaces a dead letter that may be near a policy's delivery limit with a copy at the back of the queue, whose
// count starts again. It does so before the handler runs, because a shutdown or a lost connection would drop the
// original.
type renewer struct {
	broker *Broker
	// out connects at its first copy.
	out *amqp.Publisher
	// failedAt is when the last copy failed. Only Receive uses it.
	failedAt time.Time
	// hasMetWornOut says that a delivery may have been over the limit.
	hasMetWornOut atomic.Bool
}

func newRenewer(b *Broker) *renewer {
	return &renewer{broker: b, out: amqp.NewPublisher(amqp.Options{Dial: b.publisherDial(), BlamesNode: b.blamesNode})}
}

// renew reports whether the queue has confirmed a copy, so that the delivery must be acked instead of handled.
func (r *renewer) renew(ctx context.Context, original *amqp091.Delivery, d *consumer.Delivery) bool {
	cfg := &r.broker.cfg
	wear := rmqtopology.WearOf(d.Message.Headers, cfg.Dead.MaxRetries)
	if wear == rmqtopology.WornOut {
		// A queue with a dead-letter route drops nothing at its limit.
		d.IsWornOut = !cfg.Dead.Settings.DeadLetters()
		r.hasMetWornOut.Store(true)
	}
	if wear == rmqtopology.Unworn || cfg.Dead.Settings.CopyLosesRoute() || time.Since(r.failedAt) < renewPause {
		return false
	}

	err := r.publish(ctx, original)
	if err == nil || ctx.Err() != nil {
		return err == nil
	}

	// Handle the next messages without a copy: an alarm or a full queue may last until they are done.
	if !errors.Is(err, amqp.ErrUnsendable) {
		r.failedAt = time.Now()
	}
	if wear == rmqtopology.WornOut {
		r.broker.warnOfWornOut.Do(func() {
			cfg.Log.Warn("a dead letter was delivered so often that a policy's delivery limit may drop it if it fails, and "+
				"it cannot be copied to the back of the queue; grant write permission on amq.default, or check the limit "+
				"with redeliver audit", "queue", cfg.Queue, "error", err)
		})
	}
	return false
}

// publish sends a copy to the back of the queue, and waits for the confirm.
func (r *renewer) publish(ctx context.Context, d *amqp091.Delivery) error {
	// The handler gets the original if the wait ends early, and may change its body.
	msg := amqp.CopyToBack(d, "")
	msg.Body = bytes.Clone(msg.Body)

	result := make(chan error, 1)
	r.out.Publish("", r.broker.cfg.Queue, msg, func(err error) { result <- err })
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// pauseDeliveries holds back settlements until resume is called, and waits until the broker has sent all that it may.
// A quorum queue requeues the deliveries in transit to a cancelled consumer, and drops those that are over its limit.
func (s *session) pauseDeliveries(ctx context.Context) (resume func()) {
	acks := s.active.Load().acks
	acks.sendMu.Lock()

	quiet := fillWait
	if s.renewer.hasMetWornOut.Load() {
		quiet = quietAfter
	}
	mayDeliver := func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		isQuiet := time.Since(s.lastDeliveredAt) >= quiet && time.Since(s.lastSettledAt) >= quiet
		return !isQuiet && !s.isWindowFull()
	}

	ctx, cancel := context.WithTimeout(ctx, maxDeliveryPause)
	defer cancel()
	for mayDeliver() && ctx.Err() == nil {
		time.Sleep(fillCheckInterval)
	}
	return acks.sendMu.Unlock
}
