package kafkaadmin

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// This file gives a new Kafka topic replicas, as far as Kafka accepts them. It learns of the cluster from validate-only
// CreateTopics requests, which need no ACL on the cluster.

// planCreate plans the request for a new Kafka topic.
func (c *checker) planCreate(ctx context.Context, q topology.KafkaQueue) error {
	plain, isAccepted, err := c.tryCreate(ctx, q)
	if isAccepted { // otherwise the request itself reports why Kafka refuses it
		q, err = c.withReplicas(ctx, q, plain)
	}
	if err != nil {
		return err
	}

	c.writes = append(c.writes, createRequest(q))
	return nil
}

// withReplicas returns q with the replicas that survive the loss of a broker. The parameter plain is the topic that
// Kafka would create for q. A broker's default of several replicas stays, because a hosted service has chosen it.
func (c *checker) withReplicas(
	ctx context.Context, q topology.KafkaQueue, plain kafkatopology.Topic,
) (_ topology.KafkaQueue, err error) {
	needsInSync := plain.Configs[kafkatopology.MinInSync] == "1"
	if q.ReplicationFactor == 0 && plain.ReplicationFactor == 1 {
		if q.ReplicationFactor, err = c.chooseReplicas(ctx, q); err != nil {
			return q, err
		}
		needsInSync = plain.Configs[kafkatopology.MinInSync] != ""
	}

	_, statesInSync := q.Configs[kafkatopology.MinInSync]
	if q.ReplicationFactor < kafkatopology.SafeReplicas || !needsInSync || statesInSync {
		return q, nil
	}

	safe := withConfig(q, kafkatopology.MinInSync, kafkatopology.SafeInSync)
	if _, isAccepted, err := c.tryCreate(ctx, safe); !isAccepted {
		return q, err
	}
	return safe, nil
}

// chooseReplicas returns the replication factor for a cluster whose default is 1, or 0 to keep that default. It does
// not count the brokers in the metadata: that omits a broker which is away, but Kafka still gives it replicas.
func (c *checker) chooseReplicas(ctx context.Context, q topology.KafkaQueue) (int16, error) {
	const remedy = "If a broker is away, apply when it is back. Otherwise set replication_factor."

	most, err := c.mostReplicas(ctx, q)
	if err != nil {
		return 0, err
	}
	metadata, err := kadm.NewClient(c.client).BrokerMetadata(ctx)
	if err != nil {
		return 0, err
	}

	isAlone := len(metadata.Brokers) == 1
	switch {
	case most == 1 && isAlone:
		return 0, nil
	case most == 1:
		c.Addf(topology.ChangeLacksReplicas,
			"Topic %q gets one replica, because Kafka refuses more. Check the cluster's policy and "+
				"quotas, or set replication_factor = 1.", q.Topic)
		return 0, nil
	case isAlone:
		// The other brokers may have been removed without being unregistered. The topic would then refuse all writes.
		c.Addf(topology.ChangeLacksReplicas,
			"Topic %q gets one replica, because only one broker is running. %s", q.Topic, remedy)
		return 0, nil
	case most < kafkatopology.SafeReplicas:
		c.Addf(topology.ChangeLacksReplicas,
			"Topic %q gets %d replicas, because Kafka refuses more. %s", q.Topic, most, remedy)
	}
	return most, nil
}

// mostReplicas returns the highest replication factor that Kafka grants, up to the safe one.
func (c *checker) mostReplicas(ctx context.Context, q topology.KafkaQueue) (int16, error) {
	for q.ReplicationFactor = kafkatopology.SafeReplicas; q.ReplicationFactor > 1; q.ReplicationFactor-- {
		granted, _, err := c.tryCreate(ctx, q)
		if err != nil || granted.ReplicationFactor == q.ReplicationFactor {
			return q.ReplicationFactor, err
		}
	}
	return 1, nil
}

// tryCreate returns the topic that Kafka would create, as far as Kafka describes it. A refusal is no error.
func (c *checker) tryCreate(
	ctx context.Context, q topology.KafkaQueue,
) (t kafkatopology.Topic, isAccepted bool, err error) {
	var response kadm.CreateTopicResponse
	trial := writeRequest{send: func(ctx context.Context, adm *kadm.Client, dryRun bool) (err error) {
		response, err = sendCreate(ctx, adm, q, dryRun)
		return err
	}}

	err = trial.run(ctx, kadm.NewClient(c.client), true)
	if isRefusal(err) || kafkaapi.IsDenied(err) {
		return t, false, nil
	}
	if err != nil {
		return t, false, writeError("creating", q.Topic, "Create", response.ErrMessage, err)
	}

	t.ReplicationFactor = response.ReplicationFactor
	t.Configs = map[string]string{}
	for key, config := range response.Configs {
		t.Configs[key] = config.MaybeValue()
	}
	return t, true, nil
}

// planAlter plans the request for the changed configs of a Kafka topic. If it removes min.insync.replicas, the topic
// gets the value of a new one.
func (c *checker) planAlter(q topology.KafkaQueue, live kafkatopology.Topic, alterations []kadm.AlterConfig) {
	if len(alterations) == 0 {
		return
	}
	request := alterRequest(q.Topic, alterations)

	removal := slices.Index(alterations, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: kafkatopology.MinInSync})
	if removal >= 0 && live.ReplicationFactor >= kafkatopology.SafeReplicas {
		safe := slices.Clone(alterations)
		safe[removal].Op = kadm.SetConfig
		safe[removal].Value = new(kafkatopology.SafeInSync)
		request = alterRequest(q.Topic, safe).orElse(request)
	}
	c.writes = append(c.writes, request)
}

// orElse returns a request that sends plain instead if Kafka refuses w. Hosted services refuse some configs.
func (w writeRequest) orElse(plain writeRequest) writeRequest {
	isRefused := false
	either := w

	either.send = func(ctx context.Context, adm *kadm.Client, dryRun bool) error {
		err := w.send(ctx, adm, dryRun)
		if isRefused = isRefusal(err); isRefused {
			return plain.send(ctx, adm, dryRun)
		}
		return err
	}
	either.isApplied = func(t kafkatopology.Topic) bool {
		if isRefused {
			return plain.isApplied(t)
		}
		return w.isApplied(t)
	}
	return either
}

// isRefusal reports whether Kafka's final answer is that it does not accept a request from any user.
func isRefusal(err error) bool {
	answer, isAnswer := errors.AsType[*kerr.Error](err)
	return isAnswer && !answer.Retriable && !kafkaapi.IsDenied(err)
}

func withConfig(q topology.KafkaQueue, key, value string) topology.KafkaQueue {
	q.Configs = maps.Clone(q.Configs)
	q.Configs[key] = value
	return q
}
