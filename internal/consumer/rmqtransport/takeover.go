package rmqtransport

import (
	"fmt"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
)

// takeoverWithin is how long a quorum queue may keep a lost node's consumer active, with the broker's defaults: up to
// 75 s for net_ticktime, and then 60 s for consumer_disconnected_timeout.
const takeoverWithin = 135 * time.Second

var _ consumer.Monitor = (*Broker)(nil)

// noteLoss starts the wait for a takeover if a single active consumer has lost its node. A node that closes the
// connection itself also removes the consumer.
func (b *Broker) noteLoss(lost *consumer.LostError) {
	isAbrupt := len(b.cfg.Addresses) > 0 && amqp.ReplyCode(lost) == amqp091.FrameError // the client's code for I/O errors
	if b.cfg.SingleActive && b.cfg.Quorum && (isAbrupt || lost.Reason == consumer.LostNode) {
		b.nodeLostAt.Store(time.Now().UnixNano())
	}
}

// Monitor implements consumer.Monitor. AMQP does not show which consumer is active, so only a delivery ends the wait
// for a takeover early.
func (b *Broker) Monitor() consumer.MonitorReport {
	report := consumer.MonitorReport{Subscriptions: new(b.subscriptions())}

	lostAt := time.Unix(0, b.nodeLostAt.Load())
	if time.Since(lostAt) > takeoverWithin {
		return report
	}
	report.Degraded = []string{fmt.Sprintf(
		"queue %q has delivered nothing since the consumer lost its node at %s, and may still wait for that node; "+
			"lower the broker's net_ticktime and consumer_disconnected_timeout", b.cfg.Queue, lostAt.Format(time.RFC3339))}
	return report
}
