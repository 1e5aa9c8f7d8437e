package amqp

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"

	"github.com/rabbitmq/amqp091-go"
)

// Probe checks that messages can be published to an exchange, as far as possible without delivering one. It publishes
// an empty message with an unbound routing key, which the broker returns or refuses. If a binding matches every key
// after all, the message expires at once.
func (p *Publisher) Probe(ctx context.Context, exchange string) error {
	if exchange == "" {
		return p.probeDefaultExchange(ctx)
	}
	return p.probe(ctx, exchange, amqp091.Publishing{Expiration: "0"})
}

// ProbeAny is Probe for an exchange that may route every key to a queue. The message has a user id that is not the
// connection's. The broker refuses it, and logs that, after checking the exchange and the permission but before
// routing. If the user has the tag impersonator, the broker accepts the id and routes the message, which expires at
// once.
func (p *Publisher) ProbeAny(ctx context.Context, exchange string) error {
	err := p.probe(ctx, exchange, amqp091.Publishing{Expiration: "0", UserId: "redeliver-probe"})
	if ReplyCode(err) == amqp091.PreconditionFailed {
		return nil
	}
	return err
}

// probeDefaultExchange publishes in a transaction, and rolls that back. The broker checks the permission, but does not
// count the message. A plan would take the count for a sign of clients that publish by queue name.
func (p *Publisher) probeDefaultExchange(ctx context.Context) error {
	ch, err := p.openProbeChannel(ctx, (*amqp091.Channel).Tx)
	if err != nil {
		return err
	}
	closes := ch.NotifyClose(make(chan *amqp091.Error, 1))

	// A broker that blocks publishers answers only after it unblocks them.
	result := make(chan error, 1)
	go func() {
		defer ch.Close()
		result <- cmp.Or(ch.Publish("", probeKey(), false, false, amqp091.Publishing{}), ch.TxRollback())
	}()

	select {
	case err = <-result:
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrUnconfirmed, ctx.Err())
	}
	if err != nil {
		return closeReason(<-closes)
	}
	return nil
}

func probeKey() string { return "redeliver-probe-" + rand.Text() }

func (p *Publisher) openProbeChannel(ctx context.Context, mode channelMode) (*amqp091.Channel, error) {
	conn, err := p.connection(ctx)
	if err != nil {
		return nil, err
	}
	if conn.isBlocked() {
		return nil, fmt.Errorf("%w: an alarm blocks publishers", ErrUnconfirmed)
	}
	return p.openChannelWithTimeout(conn, mode)
}

func (p *Publisher) probe(ctx context.Context, exchange string, msg amqp091.Publishing) error {
	ch, err := p.openProbeChannel(ctx, confirmMode)
	if err != nil {
		return err
	}
	closes := ch.NotifyClose(make(chan *amqp091.Error, 1))
	defer func() {
		// Close in the background, because a broker that blocks publishers answers only after it unblocks them.
		go ch.Close()
	}()
	confirm, err := ch.PublishWithDeferredConfirm(exchange, probeKey(), true, false, msg)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotConnected, FormatReply(err))
	}
	acked, err := confirm.WaitContext(ctx)
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", ErrUnconfirmed, err)
	case acked:
		return nil
	case ch.IsClosed():
		return closeReason(<-closes)
	default:
		return ErrNacked
	}
}
