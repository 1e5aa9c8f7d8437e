// Package rmqprovider is RabbitMQ's part of the provider: its configuration, resources, data sources, lists and action.
// Names and arguments are computed by internal/topology/rmqtopology, and the broker is reached through the management
// API's package, never from here.
//
// Start with service.go, then resource_topic.go.
package rmqprovider
