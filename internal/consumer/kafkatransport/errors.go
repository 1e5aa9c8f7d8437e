package kafkatransport

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// requireTopic checks that a topic exists and that the user may read or write it. It returns the topic's id.
func requireTopic(
	ctx context.Context, client *kgo.Client, topic string, operation kmsg.ACLOperation,
) ([16]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, kafkaapi.RequestTimeout)
	defer cancel()
	request := kmsg.MetadataRequest{
		Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}, IncludeTopicAuthorizedOperations: true,
	}
	response, err := request.RequestWith(ctx, client)
	if err != nil || len(response.Topics) == 0 {
		return [16]byte{}, err
	}
	t := response.Topics[0]
	if operations := t.AuthorizedOperations; t.ErrorCode == 0 && operations > 0 && operations&(1<<operation) == 0 {
		t.ErrorCode = kerr.TopicAuthorizationFailed.Code
	}
	if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
		return t.TopicID, fmt.Errorf("%s on Kafka topic %q: %w", operation, topic, err)
	}
	return t.TopicID, nil
}

// isRemovedHold reports whether the results of requireTopic say that an edit has removed a hold topic. If the user's
// ACLs went with it, Kafka denies access and gives no id.
func (cfg Config) isRemovedHold(topic string, id [16]byte, err error) bool {
	for _, hold := range cfg.Manifest.HoldQueues {
		if hold.Kafka.Topic == topic {
			return kafkaapi.IsMissing(err) || kafkaapi.IsDenied(err) && id == [16]byte{}
		}
	}
	return false
}

// requireGroup checks that the user may use a group. A coordinator that is not ready yet is no error.
func requireGroup(ctx context.Context, client *kgo.Client, group string) error {
	ctx, cancel := context.WithTimeout(ctx, kafkaapi.RequestTimeout)
	defer cancel()
	request := kmsg.FindCoordinatorRequest{CoordinatorKey: group, CoordinatorKeys: []string{group}}
	response, err := request.RequestWith(ctx, client)
	if err == nil && len(response.Coordinators) > 0 {
		err = kerr.ErrorForCode(response.Coordinators[0].ErrorCode)
	}
	if kafkaapi.IsDenied(err) {
		return fmt.Errorf("%s on group %q: %w", kmsg.ACLOperationRead, group, err)
	}
	return nil
}

// kindOf classifies an error as a kind of [redeliver.BindError].
func kindOf(err error) error {
	switch kafkaErr, isKafkaError := errors.AsType[*kerr.Error](err); {
	case kafkaapi.IsDenied(err):
		return redeliver.ErrPermission
	case kafkaapi.IsMissing(err):
		return redeliver.ErrQueueNotFound
	case kafkaapi.IsCredentials(err):
		return redeliver.ErrCredentials
	case isKafkaError && !kafkaErr.Retriable:
		return redeliver.ErrRefused
	default:
		return redeliver.ErrUnreachable
	}
}

// BindError says why a Kafka topic cannot be used.
func (cfg Config) BindError(topic string, err error) error {
	if errors.Is(err, context.Canceled) {
		// Return no BindError, because a cancellation says nothing about the broker.
		return fmt.Errorf("binding to queue %q: %w", topic, err)
	}
	e := &redeliver.BindError{
		Kind: kindOf(err), Topic: cfg.Manifest.Topic, Queue: topic, Stream: topic, Address: cfg.Connection.Address(),
		User: cfg.Connection.Username, Err: err,
	}
	switch {
	case kafkaapi.IsMissing(err):
		e.Advice = "apply the Terraform configuration that has the topic"
	case kafkaapi.IsDenied(err):
		e.Advice = `give the user the ACLs that "redeliver permissions" prints`
	}
	return e
}

// lostError wraps a failure that ends a session in a [consumer.LostError].
func lostError(err error) error {
	reason := consumer.LostConnection
	if kafkaapi.IsMissing(err) {
		reason = consumer.LostQueueDeleted
	} else if kafkaapi.IsDenied(err) {
		reason = consumer.LostAccess
	}
	return &consumer.LostError{Reason: reason, Err: err}
}
