// Package nats runs the drift search on NATS JetStream.
package nats
