package main

import (
	"context"
	"errors"
	"sync/atomic"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness/contest"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/topics"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

type natsServer struct{ *natstest.Server }

func startNATS(ctx context.Context) (server, error) {
	s, err := natstest.Start(ctx, natstest.Options{})
	return natsServer{s}, err
}

func (s natsServer) Topic(ctx context.Context, name string) (topic, error) {
	t, err := topics.NATS(ctx, s.Server, natstopology.Spec{
		Names: topology.Names{Topic: name}, DeadLetterQueue: name + "-dlq", MaxAckPending: -1, Retry: retryInAnHour,
	})
	q := t.Doc.WorkQueue.JetStream
	return topic{
		Topic:    t,
		bareLoop: func(prefetch int) contest.Loop { return s.bareLoop(q, prefetch, nil) },
		finish:   func(ctx context.Context) error { return s.awaitEmpty(ctx, q) },
	}, err
}

// connect opens a connection, which the caller closes.
func (s natsServer) connect() (jetstream.JetStream, error) {
	conn, err := natsgo.Connect(s.URL())
	if err != nil {
		return nil, err
	}
	return jetstream.New(conn)
}

// awaitEmpty waits until all messages are acked, which deletes them from the stream.
func (s natsServer) awaitEmpty(ctx context.Context, q *topology.JetStreamQueue) error {
	js, err := s.connect()
	if err != nil {
		return err
	}
	defer js.Conn().Close()
	return contest.AwaitSettled(ctx, func() (int64, error) {
		stream, err := js.Stream(ctx, q.Stream)
		if err != nil {
			return 0, err
		}
		return int64(stream.CachedInfo().State.Msgs), nil
	})
}

// forwarder passes a message's body to an application.
type forwarder func(ctx context.Context, body []byte) error

// bareLoop does the least work that confirms every ack: it sends each ack as a request, and only counts the replies.
// It has workers only if the handler sleeps, or if forward is not nil.
func (s natsServer) bareLoop(q *topology.JetStreamQueue, prefetch int, forward forwarder) contest.Loop {
	return func(ctx context.Context, m *contest.Meter) error {
		js, err := s.connect()
		if err != nil {
			return err
		}
		conn := js.Conn()
		defer conn.Close()
		durable, err := js.Consumer(ctx, q.Stream, q.Consumer)
		if err != nil {
			return err
		}
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		var confirmed atomic.Int64
		inbox, ack := conn.NewInbox(), []byte("+ACK")
		_, err = conn.Subscribe(inbox, func(*natsgo.Msg) {
			if confirmed.Add(1) == int64(m.Messages) {
				m.Extend()
				cancel(errDone)
			}
		})
		if err != nil {
			return err
		}
		handle := func(msg jetstream.Msg) {
			if forward != nil {
				if err := forward(ctx, msg.Data()); err != nil {
					cancel(err)
					return
				}
			}
			m.Handle()
			if err := conn.PublishRequest(msg.Reply(), inbox, ack); err != nil {
				cancel(err)
			}
		}
		buffer := prefetch
		if m.Work > 0 || forward != nil {
			handle, buffer = inWorkers(ctx, handle), prefetch-contest.Workers
		}
		subscription, err := durable.Consume(handle, jetstream.PullMaxMessages(buffer))
		if err != nil {
			return err
		}
		defer subscription.Stop()
		<-ctx.Done()
		if err := context.Cause(ctx); !errors.Is(err, errDone) {
			return err
		}
		return nil
	}
}

var errDone = errors.New("all acks are confirmed")

// inWorkers returns a handler that passes each message to a free worker. The workers end with ctx.
func inWorkers(ctx context.Context, handle jetstream.MessageHandler) jetstream.MessageHandler {
	messages := make(chan jetstream.Msg)
	for range contest.Workers {
		go func() {
			for {
				select {
				case m := <-messages:
					handle(m)
				case <-ctx.Done():
					return
				}
			}
		}()
	}
	return func(m jetstream.Msg) {
		select {
		case messages <- m:
		case <-ctx.Done():
		}
	}
}
