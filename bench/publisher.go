package main

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/rabbitmq/amqp091-go"
	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// publisherRunner returns a runner that measures our publisher. A single caller passes all messages to one call.
// Several callers publish one message per call each, so as many messages are in flight as there are callers.
func publisherRunner(callers int) runner {
	return onTopic(retryInPlace, func(ctx context.Context, p *testbed, t *topic) (s sample, err error) {
		publisher, err := t.OpenPublisher(ctx)
		if err != nil {
			return sample{}, err
		}
		defer publisher.Close()
		msgs, body := make([]redeliver.Outgoing, p.runSize), message(nil).Body
		for i := range msgs {
			msgs[i].Body = body
		}
		return t.timePublishing(t.Doc.WorkQueue.Name, func() error {
			if callers == 1 {
				return publisher.Publish(ctx, msgs...)
			}
			var group errgroup.Group
			for caller := range callers {
				group.Go(func() (err error) {
					for i := caller; i < len(msgs) && err == nil; i += callers {
						err = publisher.Publish(ctx, msgs[i])
					}
					return err
				})
			}
			return group.Wait()
		})
	})
}

// runBarePublisher repeats one message that is as large as the publisher's.
func runBarePublisher(ctx context.Context, _ *testbed, t *topic) (sample, error) {
	msg := message(amqp091.Table{t.Doc.Headers.FirstSeen: time.Now().UnixMilli()})
	msg.MessageId, msg.Timestamp = rand.Text(), time.Now()
	return t.timeBarePublishing(ctx, "", t.Doc.WorkQueue.Name, msg)
}

// runHoldPublisher publishes along the route of a retry: through the topic's retry exchange into its hold queue.
func runHoldPublisher(ctx context.Context, _ *testbed, t *topic) (sample, error) {
	return t.timeBarePublishing(ctx, t.Doc.RetryExchange, t.Doc.HoldQueues[0].Name, message(retryHeaders(t.Doc.Headers)))
}

// timeBarePublishing measures a pipelined, confirmed loop that uses amqp091-go directly.
func (t *topic) timeBarePublishing(ctx context.Context, exchange, queue string, m amqp091.Publishing) (sample, error) {
	conn, err := t.testbed.dial(ctx)
	if err != nil {
		return sample{}, err
	}
	return t.timePublishing(queue, func() error {
		return publish(ctx, conn, exchange, queue, m, t.testbed.runSize, publishWindow)
	})
}

// timePublishing measures a function that fills a queue, and checks that all messages are there.
func (t *topic) timePublishing(queue string, fill func() error) (s sample, err error) {
	n := t.testbed.runSize
	err = t.testbed.withProfile(func() error {
		begin := readUsage()
		err := fill()
		s = sampleBetween(begin, readUsage(), n, n)
		return err
	})
	if err != nil {
		return sample{}, err
	}
	return s, t.checkMinDepth(queue, n)
}
