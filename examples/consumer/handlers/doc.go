// Package handlers has a batch handler and a Protobuf handler. They work on every broker.
package handlers
