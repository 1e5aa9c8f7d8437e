package rmqtest

import (
	"errors"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
)

// ports are the five ports of a node, all on 127.0.0.1.
type ports struct {
	amqp, management, distribution, epmd int
	// secure is for a TLS listener, if one is configured.
	secure int
}

// errPortTaken says that a port which was free when it was picked was in use when the node wanted it.
var errPortTaken = errors.New("another process took one of the node's ports in between")

func pickPorts() (ports, error) {
	picked, err := testproc.Ports(5)
	if err != nil {
		return ports{}, fmt.Errorf("picking ports for a RabbitMQ node: %w", err)
	}
	return ports{amqp: picked[0], management: picked[1], distribution: picked[2], epmd: picked[3], secure: picked[4]}, nil
}
