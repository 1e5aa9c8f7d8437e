package kafkatest

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// Apply creates the Kafka topics of a spec: work, replay, hold, dead-letter and parked. It leaves a topic that exists
// alone, and does not create the work topic if spec.Existing is set. Hold topics get the spec's number of partitions.
func (c *Cluster) Apply(ctx context.Context, spec kafkatopology.Spec) (topology.Manifest, error) {
	m, err := spec.Manifest()
	if err != nil {
		return m, err
	}
	return m, c.withAdmin(ctx, func(client *kgo.Client, adm *kadm.Client) error {
		for _, q := range queuesOf(spec) {
			if q.ReplicationFactor == 0 {
				q.ReplicationFactor = -1
			}
			err := createTopic(ctx, adm, q.Topic, q.Partitions, q.ReplicationFactor, q.Configs)
			if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
				return err
			}
		}
		return c.awaitMetadata(ctx, client)
	})
}

func queuesOf(spec kafkatopology.Spec) (queues []topology.KafkaQueue) {
	if !spec.Existing {
		queues = append(queues, spec.Queue())
	}
	if replay := spec.ReplayQueue(); replay != nil {
		queues = append(queues, *replay)
	}
	derivedOptions := kafkatopology.TopicOptions{
		ReplicationFactor: spec.ReplicationFactor, MaxMessageBytes: spec.MaxMessageBytes,
	}
	for _, name := range []string{spec.DeadLetterQueue, spec.ParkedQueue} {
		if name != "" {
			q := kafkatopology.FailureQueue{Identity: spec.Identity, TopicOptions: derivedOptions, Name: name}
			queues = append(queues, q.Queue())
		}
	}
	if spec.Retry.StrategyOrDefault() == topology.Republish {
		derivedOptions.Partitions = spec.Partitions
		ladder := kafkatopology.Ladder{Identity: spec.Identity, TopicOptions: derivedOptions, Delays: spec.Retry.Delays}
		queues = append(queues, ladder.Queues()...)
	}
	return queues
}

// Provision is [Cluster.Apply] for a test.
func (c *Cluster) Provision(t testing.TB, spec kafkatopology.Spec) topology.Manifest {
	t.Helper()
	m, err := c.Apply(t.Context(), spec)
	testkit.Must(t, err)
	return m
}

// ConvertACLs converts the result of [kafkatopology.ACLs] to the form that [Cluster.AddUser] takes.
func ConvertACLs(computed []kafkatopology.ACL) (acls []ACL, err error) {
	for _, acl := range computed {
		resource, resourceErr := kmsg.ParseACLResourceType(acl.ResourceType)
		operation, operationErr := kmsg.ParseACLOperation(acl.Operation)
		err = errors.Join(err, resourceErr, operationErr)
		acls = append(acls, ACL{Resource: resource, Name: acl.ResourceName, Operations: []kadm.ACLOperation{operation}})
	}
	return acls, err
}

// ACLsFor returns the ACLs that a client in the given role, such as a consumer, needs on the manifest's topic.
func ACLsFor(t testing.TB, m topology.Manifest, role topology.AccessRole) []ACL {
	t.Helper()
	computed, err := kafkatopology.ACLs(m, role)
	testkit.Must(t, err)
	acls, err := ConvertACLs(computed)
	testkit.Must(t, err)
	return acls
}

// UserFor creates a Kafka user who has exactly the ACLs that [ACLsFor] returns.
func (c *Cluster) UserFor(t testing.TB, m topology.Manifest, role topology.AccessRole) kafkaapi.Config {
	t.Helper()
	return c.User(t, ACLsFor(t, m, role)...)
}
