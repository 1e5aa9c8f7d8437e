package rmqadmin

import (
	"context"
	"net/url"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
)

// ConfiguredAMQP returns the configured AMQP endpoints, if there are any.
func (c *Client) ConfiguredAMQP() []*url.URL {
	if c.amqp == nil {
		return nil
	}
	return c.amqp.endpoints
}

// AMQPBroker completes cfg so that it reaches the endpoints as this client's user. It leaves out endpoints whose scheme
// differs from the first one's, and does not connect.
func (c *Client) AMQPBroker(cfg amqp.Config, first *url.URL, others ...*url.URL) (*amqp.Broker, error) {
	cfg.URL = first.String()
	c.cfg.Authenticate(&cfg)
	if first.Scheme == "amqps" {
		cfg.TLS = c.cfg.TLS.Clone()
	}
	for _, other := range others {
		if other.Scheme == first.Scheme {
			cfg.Addresses = append(cfg.Addresses, other.Host)
		}
	}
	return amqp.NewBroker(cfg)
}

// dial connects to one endpoint within the timeout. A discovered endpoint must show the cluster's name before it gets
// the credentials. With mustVerify, the connection must also pass [Client.verifySameBroker].
func (a *amqpCounter) dial(
	ctx context.Context, endpoint *url.URL, vhost, queue string, mustVerify bool,
) (*amqp.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, a.dialTimeout)
	defer cancel()
	cfg := amqp.Config{VHost: vhost, Name: a.cfg.UserAgent}
	if !a.cfg.External {
		cfg.Credentials = a.cfg.credentials // also without a user, or amqp091-go would log in as guest
	}
	if a.discovery != nil {
		cfg.ConnectTimeout = discoveryConnectTimeout
	}
	broker, err := a.client.AMQPBroker(cfg, endpoint)
	if err == nil && a.discovery != nil {
		err = a.client.checkClusterName(ctx, broker, a.discovery.cluster)
	}
	if err != nil {
		return nil, err
	}
	conn, err := broker.Dial(ctx, "")
	if err != nil || !mustVerify {
		return conn, err
	}
	defer context.AfterFunc(ctx, conn.Abandon)()
	if err := a.client.verifySameBroker(ctx, conn, vhost, queue); err != nil {
		_ = conn.Close(ctx)
		return nil, err
	}
	return conn, nil
}
