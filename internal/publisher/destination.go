package publisher

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/follow"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// OpenTo opens a publisher for the named destination that m describes. own is the application's manifest, or empty. It
// names the headers that a forwarded message must not keep. cfg is a result of [Settings].
func OpenTo(
	ctx context.Context, to redeliver.Destination, m topology.Manifest, own redeliver.Manifest,
	cfg redeliver.PublisherConfig, connect Connect,
) (redeliver.Publisher, error) {
	if m.Topic == "" {
		return nil, errors.New("opening a publisher: the destination has no Name")
	}
	if m.IsDestination, m.Headers = true, topology.ManifestOf(own).Headers; topology.ManifestOf(own).Topic == "" {
		m.Headers = topology.Redeliver.Headers()
	}
	transport, err := follow.OpenWhenUp(ctx, cfg.WaitForBroker, cfg.Logger.With("topic", m.Topic),
		func(ctx context.Context) (Transport, error) {
			transport, err := connect(ctx, m)
			return transport, withAdvice(&m, err)
		})
	if err != nil {
		return nil, fmt.Errorf("opening a publisher: %w", err)
	}

	p := New(m, cfg, transport, time.Now)
	p.destination = to
	return p, nil
}

// ErrNoSubscriber marks a message that the broker has dropped although its destination is sound.
var ErrNoSubscriber = errors.New("no subscriber")

// Unroutable wraps err in redeliver.ErrUnroutable. The result also matches reason, whose text it does not repeat.
func Unroutable(reason, err error) error { return &unroutableError{reason, err} }

type unroutableError struct{ reason, err error }

func (e *unroutableError) Error() string {
	return redeliver.ErrUnroutable.Error() + ": " + e.err.Error()
}

func (e *unroutableError) Unwrap() []error { return []error{redeliver.ErrUnroutable, e.reason, e.err} }

// resultOf adapts a transport's result to the destination.
func (p *Publisher) resultOf(err error) error {
	if p.destination.AllowNoSubscriber && errors.Is(err, ErrNoSubscriber) {
		return nil
	}

	return withAdvice(&p.manifest, err)
}

// headersOf copies a message's headers, without those of an earlier delivery.
func (p *Publisher) headersOf(out *redeliver.Outgoing) map[string]any {
	headers := topology.CopyHeaders(out.Headers, "", "", nil, p.historyHeaders)
	if !p.destination.BrokerHeaders {
		return headers
	}

	for _, name := range []string{topology.HeaderCC, topology.HeaderBCC} {
		if keys, ok := out.Headers[name]; ok {
			headers[name] = keys
		}
	}
	return headers
}

// withAdvice adapts a BindError if m is a named destination. The transports' own advice assumes a manifest.
func withAdvice(m *topology.Manifest, err error) error {
	original, ok := err.(*redeliver.BindError) //nolint:errorlint // a wrapper's text cannot be changed
	if !ok || !m.IsDestination {
		return err
	}
	e := *original // several messages may share the error
	if e.Queue == "" {
		e.Exchange = e.Topic
	} else if e.VHost+e.ARN+e.Stream == "" { // a subject, whose stream is unknown
		e.Stream = e.Topic
	}
	switch {
	case errors.Is(e.Kind, redeliver.ErrQueueNotFound):
		e.Advice = topology.DestinationAdvice
	case errors.Is(e.Kind, redeliver.ErrVHost):
		e.Advice = "the vhost must exist and the user must have permissions in it; name the vhost in the URL"
	case e.Action != "":
		e.Advice = "allow " + e.Action + " on " + e.ARN + ", also in the queue's policy if another account owns it"
	case errors.Is(e.Kind, redeliver.ErrPermission) && e.Stream != "":
		e.Advice = "allow the user to write to it"
	}
	return &e
}
