package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness/topics"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func message(headers amqp091.Table) amqp091.Publishing {
	body := bytes.Repeat([]byte("m"), topics.BodySize)
	return amqp091.Publishing{Headers: headers, DeliveryMode: amqp091.Persistent, Body: body}
}

// confirms are a channel's publishings that are not confirmed yet, in order.
type confirms struct {
	ring        []*amqp091.DeferredConfirmation
	next        int // the next slot to fill, which holds the oldest publishing
	returnCount atomic.Int64
}

func newConfirms(ch *amqp091.Channel, window int) (*confirms, error) {
	if err := ch.Confirm(false); err != nil {
		return nil, fmt.Errorf("turning confirms on: %w", err)
	}
	c := &confirms{ring: make([]*amqp091.DeferredConfirmation, window)}
	returns := ch.NotifyReturn(make(chan amqp091.Return, 1))
	go func() { // ends with the channel
		for range returns {
			c.returnCount.Add(1)
		}
	}()
	return c, nil
}

// add adds a publishing to the window. If the window is full, it first waits for the oldest confirm.
func (c *confirms) add(ctx context.Context, d *amqp091.DeferredConfirmation) error {
	err := c.wait(ctx)
	c.ring[c.next] = d
	c.next = (c.next + 1) % len(c.ring)
	return err
}

// wait waits for the confirm in the ring's next slot, if there is one.
func (c *confirms) wait(ctx context.Context) error {
	oldest := c.ring[c.next]
	if oldest == nil {
		return nil
	}
	switch acked, err := oldest.WaitContext(ctx); {
	case err != nil:
		return fmt.Errorf("waiting for a confirm: %w", err)
	case !acked:
		return errors.New("a publishing was refused, or its channel closed")
	case c.returnCount.Load() > 0:
		return errors.New("a publishing was returned: no queue took it")
	default:
		return nil
	}
}

// flush waits for all pending confirms.
func (c *confirms) flush(ctx context.Context) error {
	for range c.ring {
		if err := c.add(ctx, nil); err != nil {
			return err
		}
	}
	return nil
}

// publish publishes a message n times as mandatory, with at most window unconfirmed, and returns when all are
// confirmed.
func publish(ctx context.Context, conn *amqp091.Connection, exchange, key string, msg amqp091.Publishing, n, window int) error {
	ch, err := conn.Channel()
	if err != nil {
		return fmt.Errorf("opening a channel: %w", err)
	}
	defer ch.Close()
	pending, err := newConfirms(ch, window)
	if err != nil {
		return err
	}
	for range n {
		d, err := ch.PublishWithDeferredConfirm(exchange, key, true, false, msg)
		if err != nil {
			return fmt.Errorf("publishing to exchange %q: %w", exchange, err)
		}
		if err := pending.add(ctx, d); err != nil {
			return err
		}
	}
	return pending.flush(ctx)
}

// retryHeaders returns the headers that a failed message gets when it is republished for its first retry.
func retryHeaders(h topology.Headers) amqp091.Table {
	return amqp091.Table{h.RetryCount: int64(1), h.FirstSeen: time.Now().UnixMilli(), h.Error: errBusy.Error()}
}
