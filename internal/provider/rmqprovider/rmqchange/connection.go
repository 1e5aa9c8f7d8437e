package rmqchange

import (
	"errors"
	"sync"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
)

// Connection is the broker that the provider's configuration names, or the reason why it cannot be used.
type Connection struct {
	// Admin is nil if RabbitMQ is not configured, or not known yet.
	Admin *rmqadmin.Client
	// ConfigUnknown is true if a part of the configuration depends on a resource that is not applied yet.
	ConfigUnknown bool
	// Unreachable is the error if no broker answered when the provider was configured. ReportOnce lets only one resource
	// report it.
	Unreachable error
	ReportOnce  sync.Once
	// IsRefused is true if that error has failed the run, as a wrong password does.
	IsRefused bool
}

var (
	errNotConfigured = errors.New("RabbitMQ is not configured: set rabbitmq = { endpoints = [...], username, password " +
		"} in the provider block, or the environment variables REDELIVER_RABBITMQ_ENDPOINTS, " +
		"REDELIVER_RABBITMQ_USERNAME and REDELIVER_RABBITMQ_PASSWORD")
	// ErrConfigUnknown means that the provider's configuration depends on a resource that is not applied yet.
	ErrConfigUnknown = errors.New("the provider's RabbitMQ configuration is not known yet, because it depends on a " +
		"resource that is not applied. Apply that resource first (terraform apply -target=...)")
)

// Client returns the management API client. It fails if the configuration is missing or unknown.
func (c *Connection) Client() (*rmqadmin.Client, error) {
	switch {
	case c.ConfigUnknown:
		return nil, ErrConfigUnknown
	case c.Admin == nil:
		return nil, errNotConfigured
	}
	return c.Admin, nil
}

// RefuseUnconfigured adds one error per run if RabbitMQ is not configured. Every resource needs it.
func (c *Connection) RefuseUnconfigured(diags *diag.Diagnostics) {
	if _, err := c.Client(); errors.Is(err, errNotConfigured) {
		c.ReportOnce.Do(func() { AddBrokerError(diags, "RabbitMQ is not configured", err) })
	}
}

// ReachableClient returns the client. It also fails if the broker did not answer earlier.
func (c *Connection) ReachableClient() (*rmqadmin.Client, error) {
	client, err := c.Client()
	if err == nil {
		err = c.Unreachable
	}
	return client, err
}

// View returns the shared view of the broker, if it answered earlier.
func (c *Connection) View() (*rmqadmin.View, error) {
	client, err := c.ReachableClient()
	if err != nil {
		return nil, err
	}
	return client.View(), nil
}
