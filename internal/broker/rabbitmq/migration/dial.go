package migration

import (
	"context"
	"errors"
	"net/url"
	"strconv"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
)

// ErrNoAMQP says that messages cannot be moved, because the client has no AMQP address.
var ErrNoAMQP = errors.New("moving messages needs AMQP, but no amqp_endpoints are configured: " +
	"set the provider's rabbitmq.amqp_endpoints")

// heartbeat is short, so that the broker soon releases the lock (an exclusive queue) of a migration whose machine is
// gone. The client closes a silent connection after 1.5 heartbeats and the broker after 2 to 3, so a migration stops
// before another can start.
const heartbeat = 8 * time.Second

// Broker returns the client's broker at its configured AMQP endpoints. It does not connect.
func Broker(client *rmqadmin.Client, vhost string) (*amqp.Broker, error) {
	return brokerAt(client, amqp.Config{VHost: vhost}, client.ConfiguredAMQP())
}

// connect sets m.broker if AMQP is configured or found on the management API's host.
func (m *run) connect(ctx context.Context) error {
	if err := m.Client.CheckSameCluster(ctx, m.VHost, m.oldName()); err != nil {
		return refusal{err}
	}
	endpoints, err := m.Client.AMQPEndpoints(ctx, m.VHost, m.oldName())
	if len(endpoints) > 0 {
		// The first endpoint is the management client's node, which is in the majority.
		m.broker, err = brokerAt(m.Client, amqp.Config{VHost: m.VHost, KeepsOrder: true}, endpoints)
	}
	return err
}

func brokerAt(client *rmqadmin.Client, cfg amqp.Config, endpoints []*url.URL) (*amqp.Broker, error) {
	if len(endpoints) == 0 {
		return nil, ErrNoAMQP
	}
	first := *endpoints[0]
	first.RawQuery = "heartbeat=" + strconv.Itoa(int(heartbeat/time.Second))
	cfg.Name = "redeliver"
	return client.AMQPBroker(cfg, &first, endpoints[1:]...)
}
