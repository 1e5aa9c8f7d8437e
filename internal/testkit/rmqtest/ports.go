package rmqtest

import (
	"errors"
	"fmt"
	"net"
	"strconv"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testnet"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
)

// ports are the five ports of a node.
type ports struct {
	// host is nil for 127.0.0.1.
	host *testnet.Host

	amqp, management, distribution, epmd int
	// secure is for a TLS listener, if one is configured.
	secure int
}

func (p ports) address(port int) string { return net.JoinHostPort(p.host.IP(), strconv.Itoa(port)) }

// errPortInUse says that a port which was free when it was picked was in use when the node tried to bind it.
var errPortInUse = errors.New("another process took one of the node's ports in between")

func pickPorts() (ports, error) {
	free, err := testproc.Ports(5)
	if err != nil {
		return ports{}, fmt.Errorf("picking ports for a RabbitMQ node: %w", err)
	}
	return ports{amqp: free[0], management: free[1], distribution: free[2], epmd: free[3], secure: free[4]}, nil
}
