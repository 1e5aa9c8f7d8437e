package rmqtransfer

import (
	"context"
	"errors"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
)

// errCrowded ends a run before its first message, because the command's other runs may have used up the broker's limit
// of connections.
var errCrowded = errors.New("the broker limits connections")

// dialAmongOthers returns a dial that calls stop if a connection limit meets the run before its scan. The run must not
// go on without that connection, because its checks would then find risks that a run on its own does not have.
func (m *mover) dialAmongOthers(dial Dial, stop context.CancelCauseFunc) Dial {
	if m.visit.IsAlone() {
		return dial
	}

	return func(ctx context.Context, purpose string) (*amqp.Conn, error) {
		conn, err := dial(ctx, purpose)
		if amqp.IsConnectionLimit(err) && !m.isScanning.Load() {
			stop(errCrowded)
		}
		return conn, err
	}
}
