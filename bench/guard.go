package main

import (
	"context"
	"strconv"
	"sync/atomic"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/dedupe"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/dedupe/redisstore"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

// consumerWithGuard is the consumer with a duplicate guard on a private Redis server. Every message is new.
func consumerWithGuard(cfg redeliver.Config) loop {
	return func(ctx context.Context, t *topic, m *meter) error {
		server, err := redistest.Start(ctx, redistest.Options{})
		if err != nil {
			return err
		}
		defer server.Close()
		client := server.Client()
		defer client.Close()
		store, err := redisstore.New(client)
		if err != nil {
			return err
		}
		var n atomic.Int64 // supplies unique keys
		guard, err := dedupe.New(dedupe.Config{
			Store: store, Group: "bench",
			Key: func(*redeliver.Message) string { return strconv.FormatInt(n.Add(1), 10) },
		})
		if err != nil {
			return err
		}
		handler := guard(redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome {
			m.countDelivery()
			return redeliver.Ack()
		}))
		return t.consumeWith(ctx, cfg, handler.Handle, func(*rabbitmq.Consumer) {})
	}
}
