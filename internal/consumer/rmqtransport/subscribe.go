package rmqtransport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/shared"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// subscribeTries is how many connections a subscription tries, if the node may be the cause of its failure.
const subscribeTries = 3

// Subscribe implements consumer.Transport. It asks whether the queue is there and consumes it. If all nodes fail, the
// error is the first node's.
func (b *Broker) Subscribe(ctx context.Context, prefetch int) (consumer.Session, error) {
	key := b.cfg.Key
	if b.needsOwnConn.Swap(false) {
		key = nil
	}
	var firstErr error
	for range subscribeTries {
		s, err := b.newSession(ctx, key)
		if err != nil {
			return nil, cmp.Or(firstErr, err)
		}
		if err = s.start(ctx, prefetch); err == nil {
			b.newest.Store(s)
			return s, nil
		}
		s.abandon()
		conn := s.sharedConn.conn
		if firstErr == nil {
			b.needsOwnConn.Store(endangersOthers(err))
			firstErr = b.subscribeError(conn.Address, err)
		}
		switch {
		case ctx.Err() != nil:
			return nil, firstErr
		case isQueueUnreachable(err):
			conn.Avoid()
		case amqp.ReplyCode(err) == amqp091.NotFound && len(b.cfg.Addresses) > 0:
			amqp.AvoidNode(conn.Address) // a cut-off node does not know a new queue
		default:
			return nil, firstErr
		}
		key = nil
	}
	return nil, firstErr
}

// isQueueUnreachable reports whether a subscription failed because the node does not reach the queue. A classic queue
// on another node is "not found" too, but with another text than a missing queue.
func isQueueUnreachable(err error) bool {
	code := amqp.ReplyCode(err)
	return errors.Is(err, context.DeadlineExceeded) || code == amqp091.InternalError ||
		code == amqp091.NotFound && !strings.Contains(err.Error(), "no queue")
}

func (b *Broker) newSession(ctx context.Context, key *shared.Key) (*session, error) {
	t, release, err := b.acquireConn(ctx, key)
	if err != nil {
		return nil, err
	}
	s := &session{
		broker: b, queue: b.cfg.Queue, sharedConn: t, release: release, tagSuffix: fmt.Sprint(".", t.sessions.Add(1)),
		drained: make(chan struct{}), next: make(chan *amqp.Subscription), acksEach: b.cfg.AckEach,
	}
	s.lifetime, s.endLifetime = context.WithCancelCause(context.Background())
	if b.cfg.Dead != nil {
		s.renewer = newRenewer(b)
	}
	if b.cfg.Check != nil {
		if err := b.cfg.Check(s.version()); err != nil {
			s.abandon()
			return nil, err
		}
	}
	return s, nil
}

func (s *session) version() string {
	version, _ := s.sharedConn.conn.Properties["version"].(string)
	return version
}

// start subscribes within answerTimeout. A queue that has no leader lets a consumer wait for ever, with a connection
// that is in good health.
func (s *session) start(ctx context.Context, prefetch int) error {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	return runUntilDone(ctx, func() error {
		s.consumerMu.Lock()
		defer s.consumerMu.Unlock()
		if s.hasEnded.Load() { // abandon has already closed the channels
			return errSessionEnded
		}
		return s.subscribe(prefetch)
	})
}

func (s *session) subscribe(prefetch int) error {
	b, conn := s.broker, s.sharedConn.conn
	// The passive declare tells a missing queue from a missing permission. A 403 here proves nothing, so basic.consume
	// decides.
	_, findErr := conn.FindQueue(b.cfg.Queue)
	if findErr != nil && amqp.ReplyCode(findErr) != amqp091.AccessRefused {
		return findErr
	}
	if b.cfg.LoopQueue != "" {
		// Require the dead-letter loop's hold queue, because without it the broker would drop every retry.
		if _, err := conn.FindQueue(b.cfg.LoopQueue); amqp.ReplyCode(err) == amqp091.NotFound {
			return err // the broker's reply names the queue
		}
	}
	s.quorum43 = b.cfg.Quorum && rmqtopology.AtLeast(s.version(), "4.3")
	s.watchesMigration, s.prefetch = findErr == nil, prefetch
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	c := s.newChannel(conn, ch)
	s.activate(c)
	if s.deliveries, err = s.consume(c, consumerTag, prefetch); err != nil {
		return err
	}
	go s.watch()
	return nil
}

// consume starts a consumer.
func (s *session) consume(c *channel, tag string, prefetch int) (*amqp.Subscription, error) {
	startedAt := time.Now()
	if err := c.ch.Qos(prefetch, 0, false); err != nil {
		return nil, err
	}
	s.roundTrip.Store(int64(time.Since(startedAt)))

	if s.hasEnded.Load() {
		return nil, errSessionEnded
	}
	tag += s.tagSuffix
	s.cancel = func() error { return c.ch.Cancel(tag, false) }
	args := amqp091.Table{rmqtopology.ArgReleases: s.watchesMigration}
	deliveries, err := c.conn.ConsumeAfter(s.newest, c.ch, s.queue, tag, args)
	if err == nil {
		deliveries.Abandoned, s.newest = s.lifetime.Done(), deliveries
	}
	return deliveries, err
}
