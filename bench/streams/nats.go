package main

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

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
	return topic{t, map[string]loop{
		"bare, DoubleAck in workers":     s.bareLoop(t.Doc.WorkQueue.JetStream, doubleAck),
		"bare, pipelined confirmed acks": s.bareLoop(t.Doc.WorkQueue.JetStream, pipelinedAck),
	}}, err
}

// acker returns a handler that acks each message and reports the confirmation. It ends with ctx.
type acker func(ctx context.Context, conn *natsgo.Conn, onConfirm func(error)) (jetstream.MessageHandler, error)

// doubleAck uses the client's own confirmed ack.
func doubleAck(ctx context.Context, _ *natsgo.Conn, onConfirm func(error)) (jetstream.MessageHandler, error) {
	return inWorkers(ctx, func(m jetstream.Msg) { onConfirm(m.DoubleAck(ctx)) }), nil
}

// inWorkers returns a handler that passes each message to one of the workers. They end with ctx.
func inWorkers(ctx context.Context, handle jetstream.MessageHandler) jetstream.MessageHandler {
	messages := make(chan jetstream.Msg, prefetch)
	for range workers {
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
	return func(m jetstream.Msg) { messages <- m }
}

// pipelinedAck does the least work that confirms every ack: it has no workers and waits for no reply.
func pipelinedAck(_ context.Context, conn *natsgo.Conn, onConfirm func(error)) (jetstream.MessageHandler, error) {
	inbox, ack := conn.NewInbox(), []byte("+ACK")
	_, err := conn.Subscribe(inbox, func(*natsgo.Msg) { onConfirm(nil) })
	return func(m jetstream.Msg) {
		if err := conn.PublishRequest(m.Reply(), inbox, ack); err != nil {
			onConfirm(err)
		}
	}, err
}

func (s natsServer) bareLoop(q *topology.JetStreamQueue, acker acker) loop {
	return func(ctx context.Context, n int) (time.Duration, error) {
		conn, err := natsgo.Connect(s.URL())
		if err != nil {
			return 0, err
		}
		defer conn.Close()
		js, err := jetstream.New(conn)
		if err != nil {
			return 0, err
		}
		durable, err := js.Consumer(ctx, q.Stream, q.Consumer)
		if err != nil {
			return 0, err
		}
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		var acked atomic.Int64
		handler, err := acker(ctx, conn, func(err error) {
			if err != nil {
				cancel(err)
			} else if acked.Add(1) == int64(n) {
				cancel(errDone)
			}
		})
		if err != nil {
			return 0, err
		}
		start := time.Now()
		subscription, err := durable.Consume(handler, jetstream.PullMaxMessages(prefetch))
		if err != nil {
			return 0, err
		}
		defer subscription.Stop()
		<-ctx.Done()
		if !errors.Is(context.Cause(ctx), errDone) {
			return 0, context.Cause(ctx)
		}
		return time.Since(start), nil
	}
}

var errDone = errors.New("all acks are confirmed")
