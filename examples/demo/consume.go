package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"sync"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/examples/internal/demo"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

// order is the body of the demo's messages. Wish tells the handler which outcome to return.
type order struct {
	Wish string `json:"wish"`
}

// sampleMessage is a message of the demo and how it is expected to end.
type sampleMessage struct {
	id, body, expectedResult string
}

var sampleMessages = []sampleMessage{
	{"ok", `{"wish":"ack"}`, "is handled at once"},
	{"flaky", `{"wish":"fail twice"}`, "fails twice, then succeeds"},
	{"hopeless", `{"wish":"fail"}`, "always fails: dead-lettered after three retries"},
	{"early", `{"wish":"defer twice"}`, "is deferred twice, which uses no retry, then succeeds"},
	{"refused", `{"wish":"reject"}`, "is rejected: dead-lettered at once"},
	{"unreadable", `not JSON`, "does not decode: parked before the handler sees it"},
}

// handler returns the outcome that the order asks for. It counts deferrals, because the broker does not.
type handler struct {
	mu             sync.Mutex
	deferralCounts map[string]int
}

func (h *handler) handle(_ context.Context, o order, msg *redeliver.Message) redeliver.Outcome {
	switch o.Wish {
	case "fail twice":
		if msg.RetryCount < 2 {
			return redeliver.Retry(errors.New("the payment service timed out"))
		}
	case "fail":
		return redeliver.Retry(errors.New("the payment service is down"))
	case "defer twice":
		h.mu.Lock()
		defer h.mu.Unlock()
		h.deferralCounts[msg.ID]++
		if h.deferralCounts[msg.ID] <= 2 {
			return redeliver.Defer()
		}
	case "reject":
		return redeliver.Reject(errors.New("the article does not exist"))
	}
	return redeliver.Ack()
}

// consume publishes the sample messages, consumes until each is settled, and counts the messages in each queue.
func consume(ctx context.Context, b *broker, consumerURL string, manifest redeliver.Manifest) error {
	conn, err := amqp.DialConfig(b.urlOf(url.UserPassword(b.username, b.password)), amqp.Config{Heartbeat: 10 * time.Second})
	if err != nil {
		return err
	}
	defer conn.Close()
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	if err := publish(ctx, ch); err != nil {
		return err
	}

	start := time.Now()
	settlements := make(chan struct{}, len(sampleMessages))
	h := &handler{deferralCounts: map[string]int{}}
	consumer, err := rabbitmq.Open(ctx, rabbitmq.Config{
		URL: consumerURL, Manifest: manifest, Handler: redeliver.JSON(h.handle),
		Consumer: redeliver.Config{
			Logger: slog.New(slog.DiscardHandler), // the events below are the demo's own log
			OnEvent: func(e redeliver.Event) {
				if e.Message == nil {
					return
				}
				demo.PrintEvent(start, e.Message.ID, e)
				switch e.Kind {
				case redeliver.EventAcked, redeliver.EventDeadLettered, redeliver.EventParked:
					settlements <- struct{}{}
				}
			},
		},
	})
	if err != nil {
		return err
	}
	runCtx, stop := context.WithCancel(ctx)
	defer stop()
	done := make(chan error, 1)
	go func() { done <- consumer.Run(runCtx) }()
	for range sampleMessages {
		select {
		case <-settlements:
		case err := <-done:
			return errors.Join(errors.New("the consumer stopped early"), err)
		case <-time.After(time.Minute):
			return errors.New("some messages were not settled within a minute")
		}
	}
	stop()
	if err := <-done; err != nil {
		return err
	}
	if err := awaitDepths(ctx, ch); err != nil {
		return err
	}
	return showDead(ctx, b, manifest)
}

// showDead prints the routing key, attempts and reason of each dead letter. A dry run leaves them in their queue.
func showDead(ctx context.Context, b *broker, manifest redeliver.Manifest) error {
	fmt.Println()
	cfg := rabbitmq.Config{
		URL: b.urlOf(url.UserPassword(b.username, b.password)), Manifest: manifest, Consumer: redeliver.Config{Logger: slog.New(slog.DiscardHandler)},
	}
	_, err := rabbitmq.Replay(ctx, cfg, redeliver.ReplayOptions{DryRun: true, Filter: func(d *redeliver.DeadMessage) bool {
		fmt.Printf("dead letter %-9s %s, attempt %d: %s\n", d.ID, d.OriginalRoutingKey, d.Attempts, d.Reason)
		return false
	}})
	return err
}

func publish(ctx context.Context, ch *amqp.Channel) error {
	if err := ch.Confirm(false); err != nil {
		return err
	}
	for _, s := range sampleMessages {
		fmt.Printf("publish %-11s %-24s %s\n", s.id, s.body, s.expectedResult)
		confirmation, err := ch.PublishWithDeferredConfirmWithContext(ctx, "shop.events", "order.placed", true, false, amqp.Publishing{
			MessageId: s.id, Body: []byte(s.body), ContentType: "application/json", DeliveryMode: amqp.Persistent, Timestamp: time.Now(),
		})
		if err != nil {
			return err
		}
		if ok, err := confirmation.WaitContext(ctx); err != nil {
			return fmt.Errorf("the broker did not confirm message %s: %w", s.id, err)
		} else if !ok {
			return fmt.Errorf("the broker nacked message %s", s.id)
		}
	}
	fmt.Println()
	return nil
}

// awaitDepths waits until each queue has the expected number of messages: the last ones may still be in flight.
func awaitDepths(ctx context.Context, ch *amqp.Channel) error {
	fmt.Println()
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	for _, want := range []struct {
		queue    string
		messages int
	}{{"orders", 0}, {"orders-dlq", 2}, {"orders-parked", 1}} {
		for {
			q, err := ch.QueueDeclarePassive(want.queue, true, false, false, false, nil)
			if err != nil {
				return err
			}
			if q.Messages == want.messages {
				demo.PrintDepth(want.queue, q.Messages)
				break
			}
			select {
			case <-ctx.Done():
				return fmt.Errorf("queue %s has a depth of %d, not %d", want.queue, q.Messages, want.messages)
			case <-time.After(50 * time.Millisecond):
			}
		}
	}
	return nil
}
