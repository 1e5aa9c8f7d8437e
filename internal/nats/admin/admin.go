// Package admin creates, updates and deletes streams and consumers on NATS JetStream. It knows nothing of Terraform.
package admin

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/nats/api"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	natstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/nats"
)

// Apply creates or updates a queue's stream, unless that is managed elsewhere, and its consumer.
func Apply(ctx context.Context, c *api.Conn, q topology.JetStreamQueue) error {
	if !q.Existing {
		if err := applyStream(ctx, c, q); err != nil {
			return err
		}
	}
	return applyConsumer(ctx, c, q)
}

func applyStream(ctx context.Context, c *api.Conn, q topology.JetStreamQueue) error {
	live, err := c.Stream(ctx, q.Stream)
	operation := "STREAM.UPDATE."
	switch {
	case api.IsMissing(err):
		operation = "STREAM.CREATE."
	case err != nil:
		return err
	case len(natstopology.Stream.Diff(q.StreamSettings, live.Settings())) == 0:
		return nil
	}
	config := natstopology.Stream.Write(live.Config, q.StreamSettings)
	if config["name"], err = json.Marshal(q.Stream); err != nil {
		return err
	}
	body, err := json.Marshal(config)
	if err == nil {
		_, err = api.Call[api.Stream](ctx, c, operation+q.Stream, body)
	}
	if err != nil {
		return fmt.Errorf("writing stream %q: %w", q.Stream, err)
	}
	return nil
}

func applyConsumer(ctx context.Context, c *api.Conn, q topology.JetStreamQueue) error {
	live, err := c.Consumer(ctx, q.Stream, q.Consumer)
	request := struct {
		Stream string              `json:"stream_name"`
		Config natstopology.Config `json:"config"`
		Action string              `json:"action"`
	}{q.Stream, natstopology.Consumer.Write(live.Config, q.ConsumerSettings), "update"}
	switch {
	case api.IsMissing(err):
		request.Action = "create"
	case err != nil:
		return err
	case len(natstopology.Consumer.Diff(q.ConsumerSettings, live.Settings())) == 0:
		return nil
	}
	if request.Config["durable_name"], err = json.Marshal(q.Consumer); err != nil {
		return err
	}
	body, err := json.Marshal(request)
	if err == nil {
		_, err = api.Call[api.Consumer](ctx, c, "CONSUMER.CREATE."+q.Stream+"."+q.Consumer, body)
	}
	if err != nil {
		return fmt.Errorf("writing consumer %q of stream %q: %w", q.Consumer, q.Stream, err)
	}
	return nil
}
