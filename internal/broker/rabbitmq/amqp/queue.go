package amqp

import (
	"context"
	"errors"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// SettleGrace is the minimum time to keep a channel open after its last settlement (an ack, nack or reject) on a quorum
// queue. The broker's channel process sends the queue 32 settlements at a time, keeps the others until those are
// committed, and forgets them when it is closed: if a close directly followed 500 acks, 1 to 93% were lost on 3.10, 4.0
// and 4.3 alike, and none after 20 ms. Nothing in the protocol tells when they are committed.
const SettleGrace = 100 * time.Millisecond

const (
	// afterCancelTimeout bounds CheckQueueAfterCancel, which checks the queue up to afterCancelTries times.
	afterCancelTimeout = 3 * time.Second
	afterCancelTries   = 5
	afterCancelPause   = 100 * time.Millisecond
)

// FindQueue returns a queue's counts from a passive declare. It uses a separate channel, because a refusal closes the
// channel. Some versions require more permissions for a passive declare than a consumer has (4.2.6 and 4.3.0 require
// configure), so a 403 says nothing about the queue.
func (c *Conn) FindQueue(queue string) (amqp091.Queue, error) {
	ch, err := c.Channel()
	if err != nil {
		return amqp091.Queue{}, err
	}
	info, err := ch.QueueDeclarePassive(queue, true, false, false, false, nil)
	if err != nil {
		return amqp091.Queue{}, err
	}
	return info, ch.Close()
}

// CheckQueueAfterCancel is FindQueue for a queue whose consumer the broker cancelled. It returns nil if the queue still
// exists. It checks several times within afterCancelTimeout, because 4.3 cancels a queue's consumers before it removes
// the queue.
func (c *Conn) CheckQueueAfterCancel(queue string) error {
	ctx, cancel := context.WithTimeout(context.Background(), afterCancelTimeout)
	defer cancel()
	answer := make(chan error, 1)
	go func() {
		var err error
		for range afterCancelTries {
			if _, err = c.FindQueue(queue); err != nil {
				break
			}
			_ = sleep.For(ctx, afterCancelPause) // the select below handles the timeout
		}
		answer <- err
	}()
	select {
	case err := <-answer:
		return FormatReply(err)
	case <-ctx.Done():
		return errors.New("the broker does not answer")
	}
}
