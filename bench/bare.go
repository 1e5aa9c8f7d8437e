package main

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/rabbitmq/amqp091-go"
	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness/rabbit"
)

// errClosed is returned if the deliveries of a bare loop end early. A bare loop is a baseline that uses amqp091-go
// directly.
var errClosed = errors.New("the broker closed the channel or the connection")

// idleFlushInterval is how long ackMultiple waits before it acks an incomplete batch.
const idleFlushInterval = 2 * time.Millisecond

// consume subscribes a bare loop. Its connection is closed when ctx is done, and
// with it the deliveries.
func (t *topic) consume(ctx context.Context, prefetch int) (*amqp091.Channel, <-chan amqp091.Delivery, error) {
	conn, err := t.testbed.dial(ctx)
	if err != nil {
		return nil, nil, err
	}
	return rabbit.Consume(conn, t.Doc.WorkQueue.Name, prefetch)
}

// unlessDone returns err, or nil if ctx is done, because the loop was asked to end.
func unlessDone(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil //nolint:nilerr // cancellation closes the connection, so an error is expected
	}
	return err
}

// ackMultiple is the fastest simple loop. One goroutine sends a multiple ack a few times per prefetch window, and a
// second acks the rest when deliveries pause. A single goroutine that selects between deliveries and a ticker is
// slower, because every wait starts and stops the ticker.
func ackMultiple(prefetch int) loop {
	return func(ctx context.Context, t *topic, m *meter) error {
		ch, deliveries, err := t.consume(ctx, prefetch)
		if err != nil {
			return err
		}
		acks := ackBatch{ch: ch, size: max(1, prefetch/4)}
		ticker := time.NewTicker(idleFlushInterval)
		defer ticker.Stop()
		go func() {
			for {
				select {
				case <-ticker.C:
					acks.flushIdle()
				case <-ctx.Done():
					return
				}
			}
		}()
		for d := range deliveries {
			m.countDelivery()
			if err := acks.add(d.DeliveryTag); err != nil {
				return unlessDone(ctx, err)
			}
		}
		return unlessDone(ctx, errClosed)
	}
}

// ackBatch acknowledges deliveries that come in order, many at a time.
type ackBatch struct {
	ch   *amqp091.Channel
	size int

	mu            sync.Mutex
	lastTag       uint64
	pending       int
	tagAtLastTick uint64 // the value of lastTag at the previous flushIdle
}

func (b *ackBatch) add(tag uint64) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lastTag = tag
	b.pending++
	if b.pending < b.size {
		return nil
	}
	b.pending = 0
	return b.ch.Ack(tag, true)
}

func (b *ackBatch) flushIdle() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.pending > 0 && b.lastTag == b.tagAtLastTick {
		b.pending = 0
		_ = b.ch.Ack(b.lastTag, true) // the deliveries end if it fails
	}
	b.tagAtLastTick = b.lastTag
}

// ackEach is the loop that most applications have: some goroutines, each of which acknowledges the messages that it has
// handled.
func ackEach(prefetch int) loop {
	return func(ctx context.Context, t *topic, m *meter) error {
		_, deliveries, err := t.consume(ctx, prefetch)
		if err != nil {
			return err
		}
		var workers errgroup.Group
		for range bareHandlers {
			workers.Go(func() error {
				for d := range deliveries {
					m.countDelivery()
					if err := d.Ack(false); err != nil {
						return err
					}
				}
				return errClosed
			})
		}
		return unlessDone(ctx, workers.Wait())
	}
}

// publishThenAck is the bare loop that retries: it publishes a copy into the hold queue, and acknowledges the original
// when the copy is confirmed.
func publishThenAck(prefetch int) loop {
	ackEvery := uint64(prefetch / 4)
	return func(ctx context.Context, t *topic, m *meter) error {
		ch, deliveries, err := t.consume(ctx, prefetch)
		if err != nil {
			return err
		}
		publishCh, closeConn, err := rabbit.Dial(t.testbed.url)
		if err != nil {
			return err
		}
		defer closeConn()
		pending, err := newConfirms(publishCh, publishWindow)
		if err != nil {
			return err
		}
		exchange, holdQueue := t.Doc.RetryExchange, t.Doc.HoldQueues[0].Name
		for d := range deliveries {
			m.countDelivery()
			c, err := publishCh.PublishWithDeferredConfirm(exchange, holdQueue, true, false, amqp091.Publishing{
				Headers: retryHeaders(t.Doc.Headers), DeliveryMode: d.DeliveryMode, Body: d.Body,
				MessageId: d.MessageId, Timestamp: d.Timestamp,
			})
			if err == nil {
				err = pending.add(ctx, c)
			}
			// Delivery tags count from 1, so the confirm was for the delivery one window earlier.
			confirmedTag := d.DeliveryTag - publishWindow
			if err == nil && d.DeliveryTag > publishWindow && confirmedTag%ackEvery == 0 {
				err = ch.Ack(confirmedTag, true)
			}
			if err != nil {
				return unlessDone(ctx, err)
			}
		}
		return unlessDone(ctx, errClosed)
	}
}

// leaveSomeUnacked acks each message except every failingEvery-th. It opens another channel whenever unacked messages
// fill most of the newest channel's prefetch, because RabbitMQ searches a channel's unacked messages for every ack.
func leaveSomeUnacked(ctx context.Context, t *topic, m *meter) error {
	const prefetch, maxUnacked = 200, 128
	conn, err := t.testbed.dial(ctx)
	if err != nil {
		return err
	}
	for needChannel := make(chan struct{}, 1); ; {
		_, deliveries, err := rabbit.Consume(conn, t.Doc.WorkQueue.Name, prefetch)
		if err != nil {
			return unlessDone(ctx, err)
		}
		go func() {
			for d := range deliveries {
				m.countDelivery()
				if d.DeliveryTag%failingEvery != 0 {
					_ = d.Ack(false) // the deliveries end if it fails
				} else if d.DeliveryTag == maxUnacked*failingEvery {
					needChannel <- struct{}{}
				}
			}
		}()
		select {
		case <-needChannel:
		case <-ctx.Done():
			return nil
		}
	}
}
