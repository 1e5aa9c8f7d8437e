package natstransport

import (
	"context"
	"errors"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
)

// lacksBody reports whether a server has left out a message's body.
func lacksBody(m *nats.Msg) bool {
	return len(m.Data) == 0 && m.Header.Get(nats.MsgSize) != ""
}

// refuseHeadersOnly ends the session if its durable consumer has become headers_only. Until the next periodic
// inspection, handlers would ack messages whose bodies they never got.
func (s *session) refuseHeadersOnly() {
	s.leases.Lock()
	conn := s.conn
	s.leases.Unlock()

	ctx, cancel := context.WithTimeout(s.lifetime, inspectInterval)
	defer cancel()
	_, err := s.b.inspect(ctx, conn)

	if _, isUnsafe := errors.AsType[settingsError](err); isUnsafe {
		s.endLifetime(&consumer.LostError{Reason: consumer.LostSettings, Err: err})
	} else if err != nil {
		s.endLifetime(&consumer.LostError{Reason: consumer.LostConnection, Err: err})
	}
}
