package natsadmin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

type action string

const (
	create action = "create"
	update action = "update"
)

func sendStream(ctx context.Context, conn *natsapi.Conn, verb action, name string, config natstopology.Config) error {
	config["name"], _ = json.Marshal(name) // a string always encodes
	body, err := json.Marshal(config)
	if err == nil {
		_, err = natsapi.Call[struct{}](ctx, conn, "STREAM."+strings.ToUpper(string(verb))+"."+name, body)
	}
	return err
}

func sendConsumer(
	ctx context.Context, conn *natsapi.Conn, verb action, stream, name string, config natstopology.Config,
) error {
	config["durable_name"], _ = json.Marshal(name) // a string always encodes
	config["name"] = config["durable_name"]
	body, err := json.Marshal(struct {
		Stream string              `json:"stream_name"`
		Config natstopology.Config `json:"config"`
		Action action              `json:"action"`
	}{stream, config, verb})
	if err == nil {
		_, err = natsapi.Call[struct{}](ctx, conn, "CONSUMER.CREATE."+stream+"."+name, body)
	}
	return err
}

// NATS publishes the limits of a server only in these errors.
var limitErrors = map[string]*regexp.Regexp{
	natstopology.MaxAckPending:   regexp.MustCompile(`max ack pending exceeds system limit of (\d+)`),
	natstopology.DuplicateWindow: regexp.MustCompile(`duplicates window can not be larger th[ae]n server limit of (\S+)`),
}

// exceededLimit returns the limit on a setting that an error names, in the API's unit; 0 if it names none.
func exceededLimit(err error, setting string) int64 {
	refusal, ok := errors.AsType[*jetstream.APIError](err)
	if !ok {
		return 0
	}
	match := limitErrors[setting].FindStringSubmatch(refusal.Description)
	if match == nil {
		return 0
	}
	if d, err := time.ParseDuration(match[1]); err == nil {
		return int64(d)
	}
	n, _ := strconv.ParseInt(match[1], 10, 64)
	return n
}

// sendWithinLimits sends a configuration. If the server refuses it because a setting's default exceeds a limit, it
// lowers the setting to that limit, adds a warning, and sends the configuration again.
func (w *writer) sendWithinLimits(
	object, setting string, o natstopology.Object, config natstopology.Config, send func() error,
) error {
	for {
		err := send()
		limit := exceededLimit(err, setting)
		if limit <= 0 || limit >= config.Number(setting) || !natstopology.IsDefault(o.Read(config), setting) {
			return err
		}
		config.Cap(setting, limit)
		w.Warnings = slices.DeleteFunc(w.Warnings, func(s string) bool { return strings.HasPrefix(s, object) })
		w.Warnings = append(w.Warnings, config.CapWarnings(object)...)
	}
}

func (w *writer) writeStream(ctx context.Context, verb action, name string, config natstopology.Config) error {
	send := func() error { return sendStream(ctx, w.conn, verb, name, config) }
	object := fmt.Sprintf("Stream %q", name)
	if err := w.sendWithinLimits(object, natstopology.DuplicateWindow, natstopology.Stream, config, send); err != nil {
		return fmt.Errorf("writing stream %q: %w", name, err)
	}
	return nil
}

func (w *writer) writeConsumer(
	ctx context.Context, verb action, stream, name string, config natstopology.Config,
) error {
	send := func() error { return sendConsumer(ctx, w.conn, verb, stream, name, config) }
	object := fmt.Sprintf("Consumer %q", name)
	if err := w.sendWithinLimits(object, natstopology.MaxAckPending, natstopology.Consumer, config, send); err != nil {
		return fmt.Errorf("writing consumer %q of stream %q: %w", name, stream, err)
	}
	return nil
}

// applyStream creates a stream, or updates it if it differs.
func (w *writer) applyStream(ctx context.Context, name string, settings topology.JetStreamSettings) error {
	live, err := w.conn.Stream(ctx, name)
	verb := update
	switch {
	case natsapi.IsMissing(err):
		verb = create
	case err != nil:
		return err
	case len(natstopology.Stream.Diff(settings, live.Settings())) == 0:
		return nil
	}
	return w.writeStream(ctx, verb, name, natstopology.Stream.Write(live.Config, settings))
}

func (w *writer) deleteStream(ctx context.Context, name string) error {
	if _, err := natsapi.Call[struct{}](ctx, w.conn, "STREAM.DELETE."+name, nil); ignoreMissing(err) != nil {
		return fmt.Errorf("deleting stream %q: %w", name, err)
	}
	return nil
}

func (w *writer) deleteConsumer(ctx context.Context, stream, name string) error {
	if _, err := natsapi.Call[struct{}](ctx, w.conn, "CONSUMER.DELETE."+stream+"."+name, nil); ignoreMissing(err) != nil {
		return fmt.Errorf("deleting consumer %q of stream %q: %w", name, stream, err)
	}
	return nil
}

func ignoreMissing(err error) error {
	if natsapi.IsMissing(err) {
		return nil
	}
	return err
}
