package main

import (
	"context"
	"errors"

	wmnats "github.com/ThreeDotsLabs/watermill-nats/v2/pkg/nats"
	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness/contest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// watermillName names Watermill's topic, durable consumer and queue group.
const watermillName = "watermill"

// Peer returns Watermill's subscriber, on a stream like the library's. It needs a push consumer, whose MaxAckPending is
// the library's largest window.
func (s natsServer) Peer(ctx context.Context) (c contest.Consumer, _ error) {
	t, err := s.Topic(ctx, watermillName)
	if err != nil {
		return c, err
	}
	js, err := s.connect()
	if err != nil {
		return c, err
	}
	defer js.Conn().Close()
	q := t.Doc.WorkQueue.JetStream
	if err := js.DeleteConsumer(ctx, q.Stream, q.Consumer); err != nil {
		return c, err
	}
	_, err = js.CreatePushConsumer(ctx, q.Stream, jetstream.ConsumerConfig{
		Durable: watermillName, DeliverGroup: watermillName, DeliverSubject: natsgo.NewInbox(),
		AckPolicy: jetstream.AckExplicitPolicy, MaxAckPending: contest.Prefetch,
	})
	return contest.Consumer{Name: "Watermill", Fill: t.Fill, Loop: s.watermillLoop(q)}, err
}

// watermillLoop has a subscription for each worker, because a subscription delivers one message at a time. Its acks are
// not confirmed, unlike the library's: by default, each would block its subscription for a round trip.
func (s natsServer) watermillLoop(q *topology.JetStreamQueue) contest.Loop {
	return func(ctx context.Context, m *contest.Meter) error {
		conn, err := natsgo.Connect(s.URL())
		if err != nil {
			return err
		}
		defer conn.Close()
		subscriber, err := wmnats.NewSubscriberWithNatsConn(conn, wmnats.SubscriberSubscriptionConfig{
			QueueGroupPrefix: watermillName, SubscribersCount: contest.Workers,
			JetStream: wmnats.JetStreamConfig{
				DurablePrefix: watermillName, AckAsync: true,
				SubscribeOptions: []natsgo.SubOpt{natsgo.Bind(q.Stream, watermillName), natsgo.ManualAck()},
			},
		}, contest.WatermillLog{})
		if err != nil {
			return err
		}
		err = contest.Watermill(ctx, m, subscriber, q.Subjects[0], func() error { return s.awaitEmpty(ctx, q) })
		// Flush, so that the server does not push the next backlog to the ended subscriptions.
		return errors.Join(err, conn.Flush())
	}
}
