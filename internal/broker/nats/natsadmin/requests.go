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

func sendStream(ctx context.Context, conn *natsapi.Conn, do action, name string, config natstopology.Config) error {
	config["name"], _ = json.Marshal(name) // a string always encodes
	body, err := json.Marshal(config)
	if err == nil {
		_, err = natsapi.Call[struct{}](ctx, conn, "STREAM."+strings.ToUpper(string(do))+"."+name, body)
	}
	return err
}

func sendConsumer(
	ctx context.Context, conn *natsapi.Conn, do action, stream, name string, config natstopology.Config,
) error {
	config["durable_name"], _ = json.Marshal(name) // a string always encodes
	config["name"] = config["durable_name"]
	body, err := json.Marshal(struct {
		Stream string              `json:"stream_name"`
		Config natstopology.Config `json:"config"`
		Action action              `json:"action"`
	}{stream, config, do})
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

// exceeded returns the limit on a setting that an error names, in the API's unit; 0 if it names none.
func exceeded(err error, setting string) int64 {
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

// capping sends a configuration, and lowers the default of a setting to each limit that the server names.
func (w *writer) capping(
	object, setting string, o natstopology.Object, config natstopology.Config, send func() error,
) error {
	for {
		err := send()
		limit := exceeded(err, setting)
		if limit <= 0 || limit >= config.Number(setting) || !natstopology.IsDefault(o.Read(config), setting) {
			return err
		}
		config.Cap(setting, limit)
		w.Warnings = slices.DeleteFunc(w.Warnings, func(s string) bool { return strings.HasPrefix(s, object) })
		w.Warnings = append(w.Warnings, config.CapWarnings(object)...)
	}
}

func (w *writer) writeStream(ctx context.Context, do action, name string, config natstopology.Config) error {
	send := func() error { return sendStream(ctx, w.conn, do, name, config) }
	object := fmt.Sprintf("Stream %q", name)
	if err := w.capping(object, natstopology.DuplicateWindow, natstopology.Stream, config, send); err != nil {
		return fmt.Errorf("writing stream %q: %w", name, err)
	}
	return nil
}

func (w *writer) writeConsumer(ctx context.Context, do action, stream, name string, config natstopology.Config) error {
	send := func() error { return sendConsumer(ctx, w.conn, do, stream, name, config) }
	object := fmt.Sprintf("Consumer %q", name)
	if err := w.capping(object, natstopology.MaxAckPending, natstopology.Consumer, config, send); err != nil {
		return fmt.Errorf("writing consumer %q of stream %q: %w", name, stream, err)
	}
	return nil
}

// applyStream creates a stream, or updates it if it differs.
func (w *writer) applyStream(ctx context.Context, name string, settings topology.JetStreamSettings) error {
	live, err := w.conn.Stream(ctx, name)
	do := update
	switch {
	case natsapi.IsMissing(err):
		do = create
	case err != nil:
		return err
	case len(natstopology.Stream.Diff(settings, live.Settings())) == 0:
		return nil
	}
	return w.writeStream(ctx, do, name, natstopology.Stream.Write(live.Config, settings))
}

func (w *writer) deleteStream(ctx context.Context, name string) error {
	if _, err := natsapi.Call[struct{}](ctx, w.conn, "STREAM.DELETE."+name, nil); unlessMissing(err) != nil {
		return fmt.Errorf("deleting stream %q: %w", name, err)
	}
	return nil
}

func (w *writer) deleteConsumer(ctx context.Context, stream, name string) error {
	if _, err := natsapi.Call[struct{}](ctx, w.conn, "CONSUMER.DELETE."+stream+"."+name, nil); unlessMissing(err) != nil {
		return fmt.Errorf("deleting consumer %q of stream %q: %w", name, stream, err)
	}
	return nil
}

func unlessMissing(err error) error {
	if natsapi.IsMissing(err) {
		return nil
	}
	return err
}
