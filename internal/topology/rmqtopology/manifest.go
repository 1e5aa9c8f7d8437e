package rmqtopology

import (
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Name is the manifest's broker kind for RabbitMQ.
const Name = "rabbitmq"

// Manifest validates the spec, and computes the topic's manifest.
func (s Spec) Manifest() (topology.Manifest, error) {
	objects, err := s.Build()
	if err != nil {
		return topology.Manifest{}, err
	}
	scheme := schemeOf(s.Convention)
	m := topology.Manifest{
		Version: topology.ManifestVersion, Broker: Name, VHost: s.vhost(), Topic: s.Topic,
		Convention: s.Convention.OrDefault(), ConsumerGroup: s.ConsumerGroup,
		HoldQueues: []topology.ManifestHoldQueue{}, Bindings: []topology.ManifestBinding{},
		Retry: topology.ManifestRetry{
			Strategy: s.Retry.StrategyOrDefault(), MaxRetries: s.Retry.MaxRetries, Delays: []topology.Duration{},
			DelayMin: topology.Duration(s.Retry.DelayMin), DelayMax: topology.Duration(s.Retry.DelayMax),
			GiveUpAfter: topology.Duration(s.Retry.GiveUpAfter), Jitter: s.Retry.Jitter, ConsumerTimeout: topology.Duration(s.ConsumerTimeout()),
		},
		Final: s.finalMode(), Park: s.parkMode(), Headers: s.Convention.Headers(),
	}
	if m.Retry.Strategy == topology.Hybrid {
		m.Retry.HoldFrom = topology.Duration(s.Retry.HoldFromOrDefault())
	}
	for _, delay := range s.delays() {
		m.Retry.Delays = append(m.Retry.Delays, topology.Duration(delay))
	}
	if scheme.holdExchange != nil && len(s.HoldDelays) > 0 {
		m.RetryExchange = scheme.holdExchange(s.base())
	}
	if s.Sequenced {
		m.Sequence = &topology.ManifestSequence{Shards: []topology.ManifestQueue{}}
		if s.SequenceShards > 0 {
			m.Sequence.Exchange = s.SequenceExchangeName()
		}
	}
	deadExchange := ""
	if scheme.failureExchange != nil {
		deadExchange = scheme.failureExchange(s.base())
	}
	for _, q := range objects.Queues {
		queue := topology.ManifestQueue{Name: q.Name, Type: q.Type, Arguments: q.Arguments}
		target := &topology.ManifestTarget{ManifestQueue: queue, Exchange: deadExchange, RoutingKey: q.Name}
		switch q.Role {
		case topology.RoleWork:
			if q.Shard == 0 {
				m.WorkQueue = queue
			}
			if s.SequenceShards > 0 {
				m.Sequence.Shards = append(m.Sequence.Shards, queue)
			}
		case topology.RoleHold:
			hold := topology.ManifestHoldQueue{ManifestQueue: queue, Delay: topology.Duration(q.Delay), Tier: q.Tier, Shard: q.Shard}
			if s.isCustom() {
				hold.Route = s.customHolds[q.Tier].Route
			}
			m.HoldQueues = append(m.HoldQueues, hold)
		case topology.RoleDeadLetter:
			m.DeadLetter = target
		case topology.RoleParked:
			m.Parked = target
		}
	}
	for _, b := range s.bindings() {
		m.Bindings = append(m.Bindings, topology.ManifestBinding{Exchange: b.Source, RoutingKey: b.RoutingKey, Arguments: b.Arguments})
	}
	m.Fingerprint = m.Digest()
	return m, nil
}
