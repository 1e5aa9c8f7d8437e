package topology

// BrokerRabbitMQ is the manifest's broker kind for RabbitMQ.
const BrokerRabbitMQ = "rabbitmq"

// Manifest computes the topic's manifest. It refuses what [Spec.Validate] refuses.
func (s Spec) Manifest() (Manifest, error) {
	objects, err := s.Build()
	if err != nil {
		return Manifest{}, err
	}
	scheme := schemeOf(s.Convention)
	m := Manifest{
		Version: ManifestVersion, Broker: BrokerRabbitMQ, VHost: s.vhost(), Topic: s.Topic,
		Convention: s.Convention.OrDefault(), ConsumerGroup: s.ConsumerGroup,
		HoldQueues: []ManifestHoldQueue{}, Bindings: []ManifestBinding{},
		Retry: ManifestRetry{
			Strategy: s.Retry.StrategyOrDefault(), MaxRetries: s.Retry.MaxRetries, Delays: []Duration{},
			DelayMin: Duration(s.Retry.DelayMin), DelayMax: Duration(s.Retry.DelayMax),
			GiveUpAfter: Duration(s.Retry.GiveUpAfter), Jitter: s.Retry.Jitter, ConsumerTimeout: Duration(s.ConsumerTimeout()),
		},
		Final: FinalBroker, Park: s.parkMode(), Headers: s.Convention.Headers(),
	}
	if m.Retry.Strategy == Hybrid {
		m.Retry.HoldFrom = Duration(s.Retry.HoldFromOrDefault())
	}
	for _, delay := range s.delays() {
		m.Retry.Delays = append(m.Retry.Delays, Duration(delay))
	}
	if scheme.holdRoutedBy != nil && len(s.HoldDelays) > 0 {
		m.RetryExchange = scheme.holdRoutedBy(s.base())
	}
	if s.DeadLetterQueue != "" && (scheme.deadExchange == nil || m.Retry.Strategy == Republish) {
		m.Final = FinalPublish
	}
	if s.Sequenced {
		m.Sequence = &ManifestSequence{Shards: []ManifestQueue{}}
		if s.SequenceShards > 0 {
			m.Sequence.Exchange = s.SequenceExchangeName()
		}
	}
	deadExchange := ""
	if scheme.deadRoutedBy != nil {
		deadExchange = scheme.deadRoutedBy(s.base())
	}
	for _, q := range objects.Queues {
		queue := ManifestQueue{Name: q.Name, Type: q.Type, Arguments: q.Arguments}
		target := &ManifestTarget{ManifestQueue: queue, Exchange: deadExchange, RoutingKey: q.Name}
		switch q.Role {
		case RoleWork:
			if q.Shard == 0 {
				m.WorkQueue = queue
			}
			if s.SequenceShards > 0 {
				m.Sequence.Shards = append(m.Sequence.Shards, queue)
			}
		case RoleHold:
			m.HoldQueues = append(m.HoldQueues, ManifestHoldQueue{ManifestQueue: queue, Delay: Duration(q.Delay), Tier: q.Tier, Shard: q.Shard})
		case RoleDeadLetter:
			m.DeadLetter = target
		case RoleParked:
			m.Parked = target
		}
	}
	for _, b := range s.bindings() {
		m.Bindings = append(m.Bindings, ManifestBinding{Exchange: b.Source, RoutingKey: b.RoutingKey, Arguments: b.Arguments})
	}
	m.Fingerprint = m.Digest()
	return m, nil
}

// parkMode says how Park is carried out. Republishing consumers write to the
// topic's queues anyway, so they park wherever there is a parked queue.
func (s Spec) parkMode() ParkMode {
	if s.Retry.StrategyOrDefault() == Republish && s.ParkedQueue != "" {
		return ParkPublish
	}
	if s.Park == "" {
		return ParkReject
	}
	return s.Park
}
