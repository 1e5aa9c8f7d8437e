package natstransport

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/publisher"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Sender publishes new messages to a topic's stream.
type Sender struct{ *link }

var _ publisher.Transport = Sender{}

// OpenSender connects, and checks that a topic's stream exists.
func OpenSender(ctx context.Context, cfg Config) (Sender, error) {
	s, queue := Sender{newLink(cfg)}, cfg.Manifest.WorkQueue
	conn, err := s.connect(ctx)
	if err == nil {
		_, err = conn.Stream(ctx, queue.JetStream.Stream)
	}
	if err != nil {
		_ = s.Close(ctx) // it has sent nothing
		return s, cfg.BindError(queue, err)
	}
	return s, nil
}

// maxControlLine bounds a subject and the inbox prefix. It is the server's default, less the rest of a publish command.
// The server does not announce its limit, and closes the connection of a client that exceeds it.
const maxControlLine = 4096 - 64

// encode converts a new message.
func (l *link) encode(msg *redeliver.Message, route topology.Destination) (*nats.Msg, error) {
	id := route.DeduplicationID
	if id != "" && msg.Headers[topology.HeaderMessageID] == nil && msg.Headers[natstopology.HeaderMessageID] == nil {
		id = msg.ID // the header did not fit into a named destination, and handlers must still get the id
	}

	header, err := natstopology.EncodeHeaders(id, msg.Headers)
	if limit := maxControlLine - len(l.cfg.Connection.Inbox); len(route.RoutingKey) > limit {
		err = fmt.Errorf("its subject has %d bytes; shorten RoutingKey to %d", len(route.RoutingKey), limit)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", redeliver.ErrInvalidMessage, err)
	}

	return &nats.Msg{Subject: route.RoutingKey, Header: header, Data: msg.Body}, nil
}

// Send implements publisher.Transport.
func (s Sender) Send(msg *redeliver.Message, route topology.Destination, done func(error)) {
	out, err := s.encode(msg, route)
	if err != nil {
		done(err)
		return
	}

	go func() { done(s.send(s.lifetime, out)) }()
}

func (s Sender) send(ctx context.Context, msg *nats.Msg) error {
	stream := s.cfg.Manifest.WorkQueue.JetStream.Stream
	err := s.publish(ctx, stream, msg)

	if conn := s.conn.Load(); conn != nil && errors.Is(err, natsapi.ErrOtherReply) {
		if cause := s.whyUnanswered(ctx, conn, stream, msg.Subject); errors.Is(cause, errNoStream) {
			// Do not resend, because the subscriber would get every attempt.
			return fmt.Errorf("%w: %w: %w", redeliver.ErrUnroutable, err, cause)
		}
	}
	return classify(err)
}

// statusBadRequest is the status of a request that the server will never accept.
const statusBadRequest = 400

// classify gives a failure its public kind, and marks it if another attempt may succeed.
func classify(err error) error {
	_, isMisrouted := errors.AsType[settingsError](err)
	switch {
	case err == nil:
		return nil
	case isInvalid(err):
		return fmt.Errorf("%w: %w", redeliver.ErrInvalidMessage, err)
	case errors.Is(err, redeliver.ErrUnroutable):
		return err
	case isMisrouted:
		return fmt.Errorf("%w: %w", redeliver.ErrUnroutable, err)
	case errors.Is(err, errNoStream), errors.Is(err, errNoAnswer):
		return publisher.TemporaryError{Err: fmt.Errorf("%w: %w", redeliver.ErrUnroutable, err)}
	}
	kind := kindOf(err)
	err = fmt.Errorf("%w: %w", kind, err)
	apiErr, isAPIError := errors.AsType[*jetstream.APIError](err)
	if errors.Is(kind, redeliver.ErrUnreachable) || errors.Is(err, errNoLeader) ||
		isAPIError && apiErr.Code != statusBadRequest {
		// The server is unreachable, or has refused the message for a reason that may pass, such as a full stream.
		return publisher.TemporaryError{Err: err}
	}
	return err
}
