package redeliver_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Each type of message has its own handler, and its own Go type.
func ExampleRouter() {
	type created struct{ Order int }
	type paid struct{ Cents int }
	router := redeliver.Router{Handlers: map[string]redeliver.Handler{
		"order.created": redeliver.JSON(func(_ context.Context, e created, _ *redeliver.Message) redeliver.Outcome {
			fmt.Println("created order", e.Order)
			return redeliver.Ack()
		}),
		"order.paid": redeliver.JSON(func(_ context.Context, e paid, _ *redeliver.Message) redeliver.Outcome {
			fmt.Println("paid cents:", e.Cents)
			return redeliver.Ack()
		}),
	}}
	ctx := context.Background()
	router.Handle(ctx, &redeliver.Message{Type: "order.created", Body: []byte(`{"order": 7}`)})
	router.Handle(ctx, &redeliver.Message{Type: "order.paid", Body: []byte(`{"cents": 250}`)})
	fmt.Println(router.Handle(ctx, &redeliver.Message{Type: "order.lost"}))
	// Output:
	// created order 7
	// paid cents: 250
	// park: no handler is registered for the message's type "order.lost"; add it to Router.Handlers
}

// Other publishers put the type into a header, and also send types that this service ignores.
func ExampleRouter_header() {
	router := redeliver.Router{
		Type: redeliver.KeyFromHeader("event"),
		Handlers: map[string]redeliver.Handler{
			"signup": redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome {
				return redeliver.Defer()
			}),
		},
		Unknown: redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome {
			return redeliver.Ack()
		}),
	}
	for _, event := range []string{"signup", "login"} {
		fmt.Println(router.Handle(context.Background(), &redeliver.Message{Headers: map[string]any{"event": event}}))
	}
	// Output:
	// defer
	// ack
}

// A handler marks an order as failed before its message is dead-lettered.
func ExampleMessage_lastAttempt() {
	charge := func() error { return errors.New("the bank does not answer") }
	handler := redeliver.HandlerFunc(func(_ context.Context, msg *redeliver.Message) redeliver.Outcome {
		err := charge()
		if err != nil && msg.LastAttempt {
			fmt.Println("order", msg.ID, "has failed")
		}
		return redeliver.FromError(err)
	})
	handler.Handle(context.Background(), &redeliver.Message{ID: "6"})
	handler.Handle(context.Background(), &redeliver.Message{ID: "7", LastAttempt: true})
	// Output: order 7 has failed
}
