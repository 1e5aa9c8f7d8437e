package natstransport

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// settingsError lists the live settings that a consumer cannot work with.
type settingsError []string

func (e settingsError) Error() string { return strings.Join(e, "; ") }

// kindOf classifies an error as a kind of [redeliver.BindError].
func kindOf(err error) error {
	_, isRefused := errors.AsType[*jetstream.APIError](err)
	_, isUnsafe := errors.AsType[settingsError](err)
	switch {
	case natsapi.IsDenied(err):
		return redeliver.ErrPermission
	case natsapi.IsMissing(err):
		return redeliver.ErrQueueNotFound
	case errors.Is(err, nats.ErrAuthorization), errors.Is(err, nats.ErrAuthExpired), errors.Is(err, nats.ErrAuthRevoked):
		return redeliver.ErrCredentials
	case isRefused, isUnsafe, errors.Is(err, nats.ErrNoResponders):
		return redeliver.ErrRefused
	default:
		return redeliver.ErrUnreachable
	}
}

// BindError says why a queue cannot be used.
func (cfg Config) BindError(queue topology.ManifestQueue, err error) error {
	if errors.Is(err, context.Canceled) {
		// Return no BindError, because a cancellation says nothing about the server.
		return fmt.Errorf("binding to queue %q: %w", queue.Name, err)
	}
	hosts, urlErr := natsapi.Hosts(cfg.Connection.URL)
	if urlErr != nil {
		return urlErr
	}
	e := &redeliver.BindError{Kind: kindOf(err), Topic: cfg.Manifest.Topic, Queue: queue.Name, Stream: queue.JetStream.Stream, Address: hosts, Err: err}
	if _, isUnsafe := errors.AsType[settingsError](err); isUnsafe {
		e.Advice = "apply the Terraform configuration that has the topic, which repairs these settings"
	} else if natsapi.IsMissing(err) {
		e.Advice = "apply the Terraform configuration that has the topic, and check the account"
	} else if natsapi.IsStarting(err) {
		e.Kind = redeliver.ErrUnreachable
	}
	return e
}
