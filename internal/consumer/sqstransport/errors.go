package sqstransport

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// bindError says why a request that a consumer needs failed, and what
// infrastructure has to provide. action is the request's IAM action.
func (b *Broker) bindError(queue topology.ManifestQueue, action string, err error) error {
	if errors.Is(err, context.Canceled) {
		// Return no BindError, because a cancellation says nothing about the service.
		return fmt.Errorf("subscribing to queue %q: %w", queue.Name, err)
	}
	e := &redeliver.BindError{
		Topic: b.cfg.Topic, Queue: queue.Name, ARN: queue.ARN, Address: host(queue.URL), Err: sqsapi.ServiceError(err),
	}
	isDenied, isKMS := sqsapi.Denied(err)
	switch {
	case isKMS:
		e.Kind, e.Advice = redeliver.ErrPermission, "the queue is encrypted with an AWS KMS key: "+
			"the caller needs kms:Decrypt on it, and kms:GenerateDataKey to send"
	case isDenied:
		e.Kind, e.Action = redeliver.ErrPermission, action
		e.Advice = "allow " + action + " on " + queue.ARN + " (the provider function build_iam_policy returns the policy " +
			"that the manifest needs)"
	case sqsapi.IsQueueMissing(err):
		e.Kind = redeliver.ErrQueueNotFound
		e.Advice = "apply the Terraform configuration that has the topic, and check the account and the region"
	case sqsapi.BadCredentials(err):
		e.Kind = redeliver.ErrCredentials
		e.Advice = "check the credentials, and that they have not expired: AWS_PROFILE, AWS_ACCESS_KEY_ID, or the role of the machine"
	case sqsapi.Unanswered(err), connerr.IsTransient(err):
		e.Kind = redeliver.ErrUnreachable
		e.Advice = "check the network, the endpoint and the region, and that there are credentials"
		if strings.Contains(err.Error(), "failed to resolve service endpoint") { // an invalid URL; it has no type
			e.Err = connerr.Permanent(e.Err)
		}
	default:
		e.Kind = redeliver.ErrRefused
	}
	return e
}

func host(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return address
	}
	return u.Host
}

// lostError returns the error that ends a session after a failed request, or nil if a retry may succeed. That
// includes refused credentials, which may be in rotation.
func lostError(err error) *consumer.LostError {
	isDenied, _ := sqsapi.Denied(err)
	switch {
	case sqsapi.IsQueueMissing(err):
		return &consumer.LostError{Reason: consumer.LostQueueDeleted, Err: sqsapi.ServiceError(err)}
	case isDenied:
		return &consumer.LostError{Reason: consumer.LostAccess, Err: sqsapi.ServiceError(err)}
	default:
		return nil
	}
}
