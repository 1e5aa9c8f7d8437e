package migration

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const (
	// Besides its lock, a run needs two connections to move messages and one to pin hold queues. If the queue has
	// consumers, it needs three more to forward the messages that they requeue.
	moveConnections, forwardConnections = 3, 3
	// connectionTries allows for other checks and runs that have connections open for a moment.
	connectionTries = 5
)

// checkConnections refuses a run that the vhost's connection limit would stop halfway. It opens the connections,
// because the broker's own count lags, and hides those of other users.
func (m *run) checkConnections(ctx context.Context) error {
	if m.broker == nil || m.ReadOnly || !m.Client.View().LimitsConnections(ctx, m.VHost) {
		return nil
	}
	consumers, err := m.Client.ConsumerCount(ctx, m.VHost, m.oldName())
	if err != nil {
		return err
	}
	count := moveConnections + min(1, consumers)*forwardConnections
	if !m.hasLock {
		count++
	}
	for tries := 1; ; tries++ {
		if err = m.openAndClose(ctx, count); !amqp.IsConnectionLimit(err) {
			return err
		}
		if tries == connectionTries || sleep.For(ctx, rand.N(time.Second)) != nil {
			return refusef("the migration needs %d more connections: %w. Raise the vhost's max-connections", count, err)
		}
	}
}

// openAndClose opens that many connections at once.
func (m *run) openAndClose(ctx context.Context, count int) error {
	if count == 0 {
		return nil
	}
	conn, err := m.broker.Dial(ctx, " (migration of "+m.oldName()+", check)")
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }()
	return m.openAndClose(ctx, count-1)
}
