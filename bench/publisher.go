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

// publishingOurs measures the publisher. A single caller passes all messages to one call. Several callers publish one
// message per call each, so as many messages are in flight as there are callers.
func publishingOurs(callers int) runner {
	return func(ctx context.Context, p *place) (s sample, err error) {
		t, err := p.topic(inPlace)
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
			var running sync.WaitGroup
			errs := make([]error, callers)
			for caller := range callers {
				running.Go(func() {
					for i := caller; i < len(msgs) && errs[caller] == nil; i += callers {
						errs[caller] = publisher.Publish(ctx, msgs[i])
					}
				})
			}
			running.Wait()
			return errors.Join(errs...)
		})
	}
}

// publishingBare measures a pipelined, confirmed loop. It repeats one message that is as large as the publisher's.
func publishingBare(ctx context.Context, p *place) (s sample, err error) {
	t, err := p.topic(inPlace)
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
	return t.timePublishing(func() error { return publish(ctx, conn, "", t.doc.WorkQueue.Name, msg, p.messages, window) })
}

// timePublishing measures a function that fills the work queue, and checks that all messages are there.
func (t *topic) timePublishing(fill func() error) (s sample, err error) {
	n := t.place.messages
	err = t.place.profiled(func() error {
		begin := read()
		err := fill()
		s = between(begin, read(), n, n)
		return err
	})
	if err != nil {
		return sample{}, err
	}
	return s, t.mustHold(t.doc.WorkQueue.Name, n)
}
