package redistransport

import (
	"context"
	"errors"
	"fmt"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// checkError is a failure that this package found by itself, with its kind of [redeliver.BindError].
type checkError struct {
	kind error
	text string
}

func (p checkError) Error() string { return p.text }

func noGroupError(name string) error {
	return checkError{redeliver.ErrQueueNotFound, fmt.Sprintf("the stream has no consumer group %q", name)}
}

// isReply reports whether the server answered with an error.
func isReply(err error) bool { return errors.As(err, new(redis.Error)) }

// kindOf classifies an error as a kind of [redeliver.BindError].
func kindOf(err error) error {
	switch p, isCheckError := errors.AsType[checkError](err); {
	case isCheckError:
		return p.kind
	case redisapi.IsDenied(err):
		return redeliver.ErrPermission
	case redis.HasErrorPrefix(err, "NOGROUP"), redis.HasErrorPrefix(err, "no such key"):
		return redeliver.ErrQueueNotFound
	case redis.IsAuthError(err):
		return redeliver.ErrCredentials
	case isReply(err):
		return redeliver.ErrRefused
	default:
		return redeliver.ErrUnreachable
	}
}

// BindError says why a queue cannot be used.
func (cfg Config) BindError(queue topology.ManifestQueue, err error) error {
	if errors.Is(err, context.Canceled) {
		// Return no BindError, because a cancellation says nothing about the server.
		return fmt.Errorf("binding to queue %q: %w", queue.Name, err)
	}
	e := &redeliver.BindError{Kind: kindOf(err), Topic: cfg.Manifest.Topic, Queue: queue.Name, Stream: queue.Redis.Stream, Address: cfg.address(), Err: err}
	switch {
	case errors.Is(e.Kind, redeliver.ErrQueueNotFound):
		e.Advice = "apply the Terraform configuration that has the topic, and check the database number"
	case errors.Is(e.Kind, redeliver.ErrPermission):
		e.Advice = `give the user the rules that "redeliver permissions" prints`
	case redis.HasErrorPrefix(err, "READONLY"):
		e.Advice = "connect to the master"
	case redisapi.IsStarting(err):
		e.Kind = redeliver.ErrUnreachable
	}
	return e
}

// isPermanent reports whether a failure lasts until an operator acts. Refused credentials may be in rotation.
func isPermanent(err error) bool {
	kind := kindOf(err)
	return !errors.Is(kind, redeliver.ErrUnreachable) && !errors.Is(kind, redeliver.ErrRefused) &&
		!errors.Is(kind, redeliver.ErrCredentials)
}

// isUnavailable reports whether a failure says that there is no master to talk to, whatever the command was.
func isUnavailable(err error) bool {
	return err != nil && !isReply(err) || redis.IsReadOnlyError(err) || redisapi.IsStarting(err)
}

// lostError wraps a failure that ends a session in a [consumer.LostError].
func lostError(err error) error {
	reason := consumer.LostConnection
	if kind := kindOf(err); errors.Is(kind, redeliver.ErrQueueNotFound) {
		reason = consumer.LostQueueDeleted
	} else if errors.Is(kind, redeliver.ErrPermission) {
		reason = consumer.LostAccess
	}
	return &consumer.LostError{Reason: reason, Err: err}
}
