package rabbitmq_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/rabbitmq/amqp091-go"

	search "github.com/redeliver/terraform-provider-redeliver/internal/suites/applysearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	library "github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

const (
	// failing is the type of a message that a consumer rejects the first time.
	failing = "failing"
	// resubscribeInterval is how often a consumer tries a queue that does not exist.
	resubscribeInterval = 50 * time.Millisecond
	// foreignWait is how long the plain consumer keeps a waiting message. It exceeds the longest legal pause.
	foreignWait = 90 * time.Second
	// drainLimit ends one pass over a queue whose counted messages do not come.
	drainLimit = 5 * time.Second
)

// channel opens a channel. Channels stay open until the scenario ends, because a quorum queue can lose the last acks
// of a channel that closes.
func (b *broker) channel(vhost string) (*amqp091.Channel, error) {
	return b.channelOf(located{vhost: vhost})
}

// channelOf opens a channel on the connection of a queue's consumer. Each consumer has its own, because RabbitMQ closes
// a connection that subscribes to a quorum queue while that is being deleted.
func (b *broker) channelOf(queue located) (*amqp091.Channel, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if connection := b.connections[queue]; connection == nil || connection.IsClosed() {
		connection, err := amqp091.Dial(b.node.AMQPURL(queue.vhost))
		if err != nil {
			return nil, err
		}
		b.connections[queue] = connection
	}
	return b.connections[queue].Channel()
}

type publisher struct {
	channel *amqp091.Channel
	returns chan amqp091.Return
	closed  chan *amqp091.Error
}

// publish sends a mandatory message and waits for its confirmation.
func (b *broker) publish(ctx context.Context, exchange located, key string, message amqp091.Publishing) error {
	p := b.publishers[exchange.vhost]
	if p == nil || p.channel.IsClosed() {
		channel, err := b.channel(exchange.vhost)
		if err != nil {
			return err
		}
		if err := channel.Confirm(false); err != nil {
			return err
		}
		p = &publisher{
			channel, channel.NotifyReturn(make(chan amqp091.Return, 16)), channel.NotifyClose(make(chan *amqp091.Error, 1)),
		}
		b.publishers[exchange.vhost] = p
	}
	confirmation, err := p.channel.PublishWithDeferredConfirmWithContext(ctx, exchange.name, key, true, false, message)
	if err != nil {
		return err
	}
	acked, err := confirmation.WaitContext(ctx)
	// The broker returns a message before it confirms it.
	for len(p.returns) > 0 {
		if returned := <-p.returns; returned.MessageId == message.MessageId {
			return errors.New("returned: " + returned.ReplyText)
		}
	}
	switch {
	case err != nil:
		return fmt.Errorf("waiting for the confirmation: %w", err)
	case p.channel.IsClosed():
		return fmt.Errorf("the broker closed the channel: %w", <-p.closed)
	case !acked:
		return errors.New("the broker sent a nack")
	}
	return nil
}

// settle rejects a failing message in a work queue unless it has failed before, and acks and reports any other.
func settle(delivery amqp091.Delivery, place string, found search.FoundFunc) (rejected bool, err error) {
	if search.TypeOf(place) == topicType && delivery.Type == failing && delivery.Headers["x-death"] == nil {
		return true, delivery.Reject(false)
	}
	if err := delivery.Ack(false); err != nil {
		return false, err
	}
	found(delivery.MessageId, place)
	return false, nil
}

// application opens the library's consumer.
func (b *broker) application(ctx context.Context, vhost string, a search.Application) (redeliver.Runner, error) {
	return library.Open(ctx, library.Config{
		URL: b.node.AMQPURL(vhost), Manifest: a.Manifest, Consumer: a.Config,
		Handler: redeliver.HandlerFunc(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			if m.Type == failing && m.Headers["x-death"] == nil {
				return redeliver.Reject(errors.New(failing))
			}
			return a.Handle(m.ID, m)
		}),
	})
}

// Consume uses the library if retries wait in the consumer, and otherwise a plain client. It also consumes the
// dead-letter and parked queues, so that none has a backlog.
func (b *broker) Consume(ctx context.Context, d search.Deployment, found search.FoundFunc) error {
	var consumers sync.WaitGroup
	owners := queueOwners(d)
	problems := make(chan error, len(owners)+1)
	inPlace := slices.DeleteFunc(d.Addresses(topicType), func(address string) bool {
		return d.Manifests()[address].Retry.Strategy != topology.InPlace || search.Value[bool](d, address, "sequenced") ||
			b.setup[foreignConsumers] != ""
	})
	for queue, address := range owners {
		if search.TypeOf(address) == ladderType || slices.Contains(inPlace, address) {
			continue
		}
		consumers.Go(func() {
			for ctx.Err() == nil {
				if err := b.subscribe(ctx, queue, address, found); err != nil {
					problems <- err
					return
				}
				select {
				case <-ctx.Done():
				case <-time.After(resubscribeInterval):
				}
			}
		})
	}
	err := search.RunApplications(ctx, d, inPlace, found, func(a search.Application) (redeliver.Runner, error) {
		return b.application(ctx, d.Text(a.Address, "vhost"), a)
	})
	consumers.Wait()
	problems <- err
	return <-problems
}

// subscribe consumes until the context ends or the queue is gone.
func (b *broker) subscribe(ctx context.Context, queue located, place string, found search.FoundFunc) error {
	channel, err := b.channelOf(queue)
	if err != nil {
		return err
	}
	if err := channel.Qos(64, 0, false); err != nil {
		return err
	}
	deliveries, err := channel.ConsumeWithContext(ctx, queue.name, "", false, false, false, false, nil)
	if err != nil {
		return nil //nolint:nilerr // The queue is missing, and the caller tries again.
	}
	var handlers sync.WaitGroup
	for delivery := range deliveries {
		handlers.Go(func() {
			if search.WaitsForRetry(delivery.MessageId) && b.setup[foreignConsumers] != "" {
				_ = sleep.For(ctx, foreignWait)
			}
			_ = sleep.For(ctx, search.HandlerTime)
			_, _ = settle(delivery, place, found) // The broker requeues a message whose channel has closed.
		})
	}
	handlers.Wait()
	return nil
}

func (b *broker) Drain(ctx context.Context, deployments []search.Deployment, found search.FoundFunc) (bool, error) {
	owners, pending := queueOwners(deployments...), false
	for _, vhost := range b.vhosts {
		queues, err := b.list(ctx, "queues", vhost, "?columns=name,exclusive,messages_dlx")
		if err != nil {
			return false, err
		}
		// Hold queues come first, so that a message that leaves one meanwhile is found in this pass.
		for _, holds := range []bool{true, false} {
			for _, q := range queues {
				queue := located{vhost, q.Name}
				if q.Exclusive || holds != (search.TypeOf(owners[queue]) == ladderType || q.Name == partnerHoldQueue) {
					continue
				}
				if isTemporary(q.Name) && b.isNodeAway.Load() {
					continue // The messages must reach their own queue without the node.
				}
				moving, err := b.drainQueue(queue, cmp.Or(owners[queue], q.Name), holds, found)
				if err != nil {
					return false, fmt.Errorf("draining %s: %w", q.Name, err)
				}
				pending = pending || moving || q.DeadLetters > 0
			}
		}
	}
	return pending, nil
}

// drainQueue empties a queue, or only counts the messages of a hold queue. It reports whether any are moving.
func (b *broker) drainQueue(queue located, place string, holds bool, found search.FoundFunc) (moving bool, err error) {
	channel := b.readers[queue.vhost]
	if channel == nil || channel.IsClosed() {
		if channel, err = b.channel(queue.vhost); err != nil {
			return false, err
		}
		b.readers[queue.vhost] = channel
	}
	state, err := channel.QueueDeclarePassive(queue.name, false, false, false, false, nil)
	if err != nil || holds || state.Messages == 0 {
		return state.Messages > 0, err
	}
	// RabbitMQ 4.3 crashes a channel that has consumed a quorum queue and then consumes a classic one of the same name.
	if channel, err = b.channel(queue.vhost); err != nil {
		return false, err
	}
	// A quorum queue with a single active consumer refuses basic.get.
	deliveries, err := channel.Consume(queue.name, "drain", false, false, false, false, nil)
	if err != nil {
		return false, err
	}
	stop := sync.OnceFunc(func() { _ = channel.Cancel("drain", false) }) // A failure closes the deliveries too.
	defer stop()
	defer time.AfterFunc(drainLimit, stop).Stop()
	for delivery := range deliveries {
		if isTemporary(queue.name) {
			// An unfinished migration has not lost the message. Leftovers reports the queue if it should be gone.
			delivery.Type, place = "", string(delivery.Body)
		}
		rejected, err := settle(delivery, place, found)
		if err != nil {
			return false, err
		}
		moving = moving || rejected
		if state.Messages--; state.Messages == 0 {
			stop()
		}
	}
	return moving || state.Messages > 0, nil
}
