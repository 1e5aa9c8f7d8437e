package main

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

// publisherRunner returns a runner that measures our publisher. A single caller passes all messages to one call.
// Several callers publish one message per call each, so as many messages are in flight as there are callers.
func publisherRunner(callers int) runner {
	return func(ctx context.Context, p *testbed) (s sample, err error) {
		t, err := p.topic(retryInPlace)
		if err != nil {
			return sample{}, err
		}
		defer func() { err = errors.Join(err, t.remove()) }()
		publisher, err := rabbitmq.OpenPublisher(ctx, rabbitmq.Config{URL: p.url, Manifest: t.manifest})
		if err != nil {
			return sample{}, err
		}
		defer publisher.Close()
		msgs, body := make([]redeliver.Outgoing, p.messages), message(nil).Body
		for i := range msgs {
			msgs[i].Body = body
		}
		return t.timePublishing(func() error {
			if callers == 1 {
				return publisher.Publish(ctx, msgs...)
			}
			var wg sync.WaitGroup
			errs := make([]error, callers)
			for caller := range callers {
				wg.Go(func() {
					for i := caller; i < len(msgs) && errs[caller] == nil; i += callers {
						errs[caller] = publisher.Publish(ctx, msgs[i])
					}
				})
			}
			wg.Wait()
			return errors.Join(errs...)
		})
	}
}

// runBarePublisher measures a pipelined, confirmed loop. It repeats one message that is as large as the publisher's.
func runBarePublisher(ctx context.Context, p *testbed) (s sample, err error) {
	t, err := p.topic(retryInPlace)
	if err != nil {
		return sample{}, err
	}
	defer func() { err = errors.Join(err, t.remove()) }()
	conn, err := p.dial("bare publisher")
	if err != nil {
		return sample{}, err
	}
	defer conn.Close()
	msg := message(amqp091.Table{t.doc.Headers.FirstSeen: time.Now().UnixMilli()})
	msg.MessageId, msg.Timestamp = rand.Text(), time.Now()
	return t.timePublishing(func() error {
		return publish(ctx, conn, "", t.doc.WorkQueue.Name, msg, p.messages, publishWindow)
	})
}

// timePublishing measures a function that fills the work queue, and checks that all messages are there.
func (t *topic) timePublishing(fill func() error) (s sample, err error) {
	n := t.testbed.messages
	err = t.testbed.withProfile(func() error {
		begin := readUsage()
		err := fill()
		s = sampleBetween(begin, readUsage(), n, n)
		return err
	})
	if err != nil {
		return sample{}, err
	}
	return s, t.checkMinDepth(t.doc.WorkQueue.Name, n)
}
