// Package admin creates, updates and deletes streams and consumers on NATS JetStream. It knows nothing of Terraform.
package admin

import (
	"context"
	"encoding/json"
	"errors"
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

// Create creates a queue, and changes nothing that exists. streamCreated is set even if the consumer then fails.
func Create(ctx context.Context, c *api.Conn, q topology.JetStreamQueue) (streamCreated bool, err error) {
	if !q.Existing {
		if err := writeStream(ctx, c, "CREATE", q.Stream, natstopology.Stream.Write(nil, q.StreamSettings)); err != nil {
			return false, err
		}
	}
	return !q.Existing, writeConsumer(ctx, c, "create", q, nil)
}

// Update changes a queue within its stream. It recreates the consumer if the server cannot change it.
func Update(ctx context.Context, c *api.Conn, from, to topology.JetStreamQueue) error {
	live, err := read(ctx, c, from)
	if err != nil {
		return err
	}
	if !live.mustRecreateConsumer(to) {
		return Apply(ctx, c, to)
	}
	if from.Consumer != to.Consumer && !live.has(natstopology.RetentionWorkQueue) {
		// The new consumer comes first, because an interest stream without one drops messages.
		if err := Apply(ctx, c, to); err != nil {
			return err
		}
		return deleteConsumer(ctx, c, from)
	}
	if err := deleteConsumer(ctx, c, from); err != nil {
		return err
	}
	return Apply(ctx, c, to)
}

// Delete deletes a queue's stream, or only its consumer if the stream is managed elsewhere. A stream with messages is
// deleted only if nonEmpty is set.
func Delete(ctx context.Context, c *api.Conn, q topology.JetStreamQueue, nonEmpty bool) error {
	if q.Existing {
		return deleteConsumer(ctx, c, q)
	}
	live, err := c.Stream(ctx, q.Stream)
	if err != nil {
		return unlessMissing(err)
	}
	if nonEmpty || !natstopology.TakesPublishes(live.Settings()) {
		return deleteStream(ctx, c, q.Stream)
	}
	// NATS has no conditional delete. The stream first loses its subjects, so that it confirms no message after the count.
	err = writeStream(ctx, c, "UPDATE", q.Stream, live.Config.WithSubject(natstopology.DeletingSubject(q.Stream)))
	if err == nil {
		err = deleteEmptyStream(ctx, c, q.Stream)
	}
	if err != nil {
		return errors.Join(err, unlessMissing(writeStream(context.WithoutCancel(ctx), c, "UPDATE", q.Stream, live.Config)))
	}
	return nil
}

func deleteEmptyStream(ctx context.Context, c *api.Conn, name string) error {
	live, err := c.Stream(ctx, name)
	switch {
	case err != nil:
		return err
	case live.State.Msgs > 0:
		return fmt.Errorf("stream %q received %s and was not deleted: stop its publishers and drain it", name, messages(live.State.Msgs))
	}
	return deleteStream(ctx, c, name)
}

func deleteStream(ctx context.Context, c *api.Conn, name string) error {
	if _, err := api.Call[struct{}](ctx, c, "STREAM.DELETE."+name, nil); unlessMissing(err) != nil {
		return fmt.Errorf("deleting stream %q: %w", name, err)
	}
	return nil
}

func deleteConsumer(ctx context.Context, c *api.Conn, q topology.JetStreamQueue) error {
	if _, err := api.Call[struct{}](ctx, c, "CONSUMER.DELETE."+q.Stream+"."+q.Consumer, nil); unlessMissing(err) != nil {
		return fmt.Errorf("deleting consumer %q of stream %q: %w", q.Consumer, q.Stream, err)
	}
	return nil
}

func unlessMissing(err error) error {
	if api.IsMissing(err) {
		return nil
	}
	return err
}

func applyStream(ctx context.Context, c *api.Conn, q topology.JetStreamQueue) error {
	live, err := c.Stream(ctx, q.Stream)
	operation := "UPDATE"
	switch {
	case api.IsMissing(err):
		operation = "CREATE"
	case err != nil:
		return err
	case len(natstopology.Stream.Diff(q.StreamSettings, live.Settings())) == 0:
		return nil
	}
	return writeStream(ctx, c, operation, q.Stream, natstopology.Stream.Write(live.Config, q.StreamSettings))
}

func writeStream(ctx context.Context, c *api.Conn, operation, name string, config natstopology.Config) (err error) {
	if config["name"], err = json.Marshal(name); err != nil {
		return err
	}
	body, err := json.Marshal(config)
	if err == nil {
		_, err = api.Call[api.Stream](ctx, c, "STREAM."+operation+"."+name, body)
	}
	if err != nil {
		return fmt.Errorf("writing stream %q: %w", name, err)
	}
	return nil
}

func applyConsumer(ctx context.Context, c *api.Conn, q topology.JetStreamQueue) error {
	live, err := c.Consumer(ctx, q.Stream, q.Consumer)
	switch {
	case api.IsMissing(err):
		return writeConsumer(ctx, c, "create", q, nil)
	case err != nil:
		return err
	case len(natstopology.Consumer.Diff(q.ConsumerSettings, live.Settings())) == 0:
		return nil
	}
	return writeConsumer(ctx, c, "update", q, live.Config)
}

func writeConsumer(ctx context.Context, c *api.Conn, action string, q topology.JetStreamQueue, base natstopology.Config) (err error) {
	request := struct {
		Stream string              `json:"stream_name"`
		Config natstopology.Config `json:"config"`
		Action string              `json:"action"`
	}{q.Stream, natstopology.Consumer.Write(base, q.ConsumerSettings), action}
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
