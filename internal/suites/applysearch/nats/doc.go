// Package nats runs the search for an edit that breaks an apply on NATS JetStream. It has only tests.
package nats
