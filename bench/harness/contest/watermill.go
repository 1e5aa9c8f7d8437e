package contest

import (
	"context"
	"sync"

	"github.com/ThreeDotsLabs/watermill"
	"github.com/ThreeDotsLabs/watermill/message"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
)

// Watermill consumes a topic with a subscriber of Watermill. Its workers replace Watermill's router, which would add a
// goroutine for each message. It unsubscribes after awaitSettled, because a subscriber that stops may drop acks.
func Watermill(ctx context.Context, m *Meter, s message.Subscriber, topic string, awaitSettled func() error) error {
	var workers sync.WaitGroup
	defer workers.Wait()
	ctx, unsubscribe := context.WithCancel(ctx)
	defer unsubscribe()
	messages, err := s.Subscribe(ctx, topic)
	if err != nil {
		return err
	}
	for range Workers {
		workers.Go(func() {
			for msg := range messages {
				m.Handle()
				msg.Ack()
			}
		})
	}
	if err := m.Wait(ctx); err != nil {
		return err
	}
	return awaitSettled()
}

// WatermillLog prints Watermill's errors, which a subscriber does not return.
type WatermillLog struct{ watermill.NopLogger }

// Error implements watermill.LoggerAdapter.
func (WatermillLog) Error(text string, err error, _ watermill.LogFields) {
	harness.Logf("Watermill: %s: %v", text, err)
}

// With implements watermill.LoggerAdapter.
func (l WatermillLog) With(watermill.LogFields) watermill.LoggerAdapter { return l }
