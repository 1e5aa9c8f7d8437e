package rmqtopology

import (
	"errors"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// validateManifest refuses a manifest of RabbitMQ that a consumer could not act on.
func validateManifest(m topology.Manifest) error {
	if m.VHost == "" {
		return errors.New("vhost \"\" is empty")
	}
	return errors.Join(validateQueues(m), validateManifestSequence(m))
}

func validateQueues(m topology.Manifest) error {
	queues := append([]topology.ManifestQueue{m.WorkQueue}, m.WorkQueues()...)
	for _, q := range m.HoldQueues {
		queues = append(queues, q.ManifestQueue)
		if q.Delay <= 0 || q.Tier < 0 || q.Tier >= len(m.Retry.Delays) || q.Shard < 0 {
			return fmt.Errorf("hold queue %q: tier %d, shard %d, delay %s does not fit a ladder of %d delays", q.Name, q.Tier, q.Shard, q.Delay, len(m.Retry.Delays))
		}
	}
	for _, target := range m.FailureTargets() {
		queues = append(queues, target.ManifestQueue)
	}
	for _, q := range queues {
		if q.Name == "" {
			return errors.New("one of its queues has no name")
		}
		mayOmitType := q.Type == "" && m.Convention == topology.Custom && q.Name != m.WorkQueue.Name
		if q.Type != Classic && q.Type != Quorum && !mayOmitType {
			return fmt.Errorf("queue %q: type %q is not known: use %q or %q", q.Name, q.Type, Classic, Quorum)
		}
		if q.Arguments == nil {
			return fmt.Errorf("queue %q: its arguments are missing; was it edited by hand?", q.Name)
		}
		if q.URL != "" || q.ARN != "" || q.Attributes != nil {
			return fmt.Errorf("queue %q: on RabbitMQ it has no url, arn or attributes", q.Name)
		}
	}
	return nil
}

func validateManifestSequence(m topology.Manifest) error {
	if m.Sequence == nil {
		return nil
	}
	shards := m.Sequence.Shards
	switch {
	case m.Retry.Strategy != topology.InPlace:
		return fmt.Errorf("sequence: a sequenced topic must retry in place, not with the strategy %q", m.Retry.Strategy)
	case (m.Sequence.Exchange == "") != (len(shards) == 0):
		return fmt.Errorf("sequence: exchange %q spreads messages over %d shards", m.Sequence.Exchange, len(shards))
	case len(shards) > 0 && shards[0].Name != m.WorkQueue.Name:
		return fmt.Errorf("sequence: the work queue is %q and not the first shard, %q", m.WorkQueue.Name, shards[0].Name)
	}
	for _, q := range m.WorkQueues() {
		if q.Arguments[ArgSingleActiveConsumer] != true {
			return fmt.Errorf("queue %q: a sequenced topic needs a single active consumer, but the queue lacks %s", q.Name, ArgSingleActiveConsumer)
		}
	}
	return nil
}
