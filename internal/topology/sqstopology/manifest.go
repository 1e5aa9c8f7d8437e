package sqstopology

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Manifest computes the topic's manifest. It fails if [Spec.Validate] fails, or if the region or account is unknown,
// because a manifest contains URLs and ARNs.
func (s Spec) Manifest() (topology.Manifest, error) {
	attributes, err := s.Attributes()
	if err != nil {
		return topology.Manifest{}, err
	}
	if !s.HasLocation() {
		return topology.Manifest{}, fmt.Errorf("topic %q: its region or its account id is not known, and a manifest has URLs and ARNs; configure both", s.Topic)
	}
	m := topology.Manifest{
		Version: topology.ManifestVersion, Broker: Name, Topic: s.Topic, Convention: s.Convention.OrDefault(), ConsumerGroup: s.ConsumerGroup,
		WorkQueue: s.manifestQueue(s.WorkQueueName()), HoldQueues: []topology.ManifestHoldQueue{}, Bindings: []topology.ManifestBinding{},
		Retry: s.Retry.InPlaceManifest(MaxVisibility),
		Final: topology.FinalBroker, Park: s.parkMode(), Headers: s.Convention.Headers(),
	}
	m.WorkQueue.Attributes = topology.SQSAttributes(attributes.NonEmpty())
	delete(m.WorkQueue.Attributes, AttrPolicy) // consumers do not need the access policy
	if s.FIFO {
		m.Sequence = &topology.ManifestSequence{Shards: []topology.ManifestQueue{}}
	}
	if s.DeadLetterQueue != "" {
		m.DeadLetter = s.manifestTarget(s.DeadLetterQueue, s.DeadLetterKMSKey)
		if s.DeadLetterVia == ViaSend {
			m.Final = topology.FinalPublish
		}
	}
	if s.ParkedQueue != "" {
		m.Parked = s.manifestTarget(s.ParkedQueue, s.ParkedKMSKey)
	}
	m.Fingerprint = m.Digest()
	return m, nil
}

func (s Spec) manifestQueue(name string) topology.ManifestQueue {
	return topology.ManifestQueue{Name: name, Type: s.queueType(), URL: s.URL(name, s.Endpoint), ARN: s.ARN(name)}
}

func (s Spec) manifestTarget(name, key string) *topology.ManifestTarget {
	target := &topology.ManifestTarget{ManifestQueue: s.manifestQueue(name), RoutingKey: name}
	if key != "" {
		target.Attributes = topology.SQSAttributes{AttrKMSKey: key}
	}
	return target
}

// MaxReceiveCount returns how many times SQS delivers a message before moving it to the dead-letter queue, or 0 if
// there is no redrive policy.
func MaxReceiveCount(m topology.Manifest) int {
	_, count, _ := Attributes(m.WorkQueue.Attributes).RedriveTarget()
	return count
}

// validateManifest refuses a manifest of Amazon SQS that a consumer could not act on.
func validateManifest(m topology.Manifest) error {
	switch {
	case m.VHost != "" || m.RetryExchange != "" || len(m.HoldQueues) > 0 || len(m.Bindings) > 0:
		return errors.New("a topic on SQS has no vhost, hold queues, exchanges or bindings")
	case m.Retry.Strategy != topology.InPlace:
		return fmt.Errorf("retry.strategy %q: on SQS a message waits in the queue itself, so the strategy must be %q", m.Retry.Strategy, topology.InPlace)
	case m.Retry.ConsumerTimeout != topology.Duration(MaxVisibility):
		return fmt.Errorf("retry.consumer_timeout %s: on SQS it must be %s", m.Retry.ConsumerTimeout, topology.FormatDuration(MaxVisibility))
	case m.Sequence != nil && (m.Sequence.Exchange != "" || len(m.Sequence.Shards) > 0):
		return errors.New("sequence: a FIFO queue needs no exchange and no shards")
	case (m.Sequence != nil) != (m.WorkQueue.Type == FIFO):
		return fmt.Errorf("work queue %q is of type %q: a topic must be sequenced if and only if its type is %q", m.WorkQueue.Name, m.WorkQueue.Type, FIFO)
	}
	queues := []topology.ManifestQueue{m.WorkQueue}
	for _, target := range m.FailureTargets() {
		if target.Exchange != "" || target.RoutingKey != target.Name {
			return fmt.Errorf("queue %q: exchange %q and routing_key %q do not route to a queue on SQS", target.Name, target.Exchange, target.RoutingKey)
		}
		queues = append(queues, target.ManifestQueue)
	}
	for _, q := range queues {
		if err := validateQueue(q, m.WorkQueue.Type); err != nil {
			return err
		}
	}
	return errors.Join(validateRedrive(m), validateWaits(m.Retry))
}

func validateQueue(q topology.ManifestQueue, kind topology.QueueType) error {
	if q.Type != Standard && q.Type != FIFO {
		return fmt.Errorf("queue %q: type %q is not known: use %q or %q", q.Name, q.Type, Standard, FIFO)
	}
	id, name, err := ParseARN(q.ARN)
	switch {
	case err != nil:
		return fmt.Errorf("queue %q: arn: %w", q.Name, err)
	case q.Type != kind || id.FIFO != (kind == FIFO):
		return fmt.Errorf("queue %q is of type %q: its type and name must match the work queue's type, %q", q.Name, q.Type, kind)
	case name != q.Name:
		return fmt.Errorf("queue %q: its arn names queue %q", q.Name, name)
	case q.URL == "":
		return fmt.Errorf("queue %q: it has no url", q.Name)
	case q.Arguments != nil:
		return fmt.Errorf("queue %q: a queue on SQS has attributes and no arguments", q.Name)
	}
	return nil
}

// validateRedrive rejects a topic whose messages SQS would dead-letter before their last retry, or not at all.
func validateRedrive(m topology.Manifest) error {
	attributes := Attributes(m.WorkQueue.Attributes)
	if attributes.VisibilityTimeout() == 0 && (m.Convention != topology.Custom || attributes[AttrVisibilityTimeout] != "0") {
		return fmt.Errorf("work queue %q: attribute %s is %q and must be a number of seconds", m.WorkQueue.Name, AttrVisibilityTimeout, attributes[AttrVisibilityTimeout])
	}
	target, count, ok := attributes.RedriveTarget()
	switch {
	case m.DeadLetter == nil && attributes[AttrRedrivePolicy] != "":
		return fmt.Errorf("work queue %q has a redrive policy and no dead-letter queue", m.WorkQueue.Name)
	case m.DeadLetter == nil:
		return nil
	case !ok || target != m.DeadLetter.ARN:
		return fmt.Errorf("work queue %q: its redrive policy does not target %q", m.WorkQueue.Name, m.DeadLetter.ARN)
	case count <= m.Retry.MaxRetries:
		return fmt.Errorf("work queue %q: SQS dead-letters messages after %d receives, which is too few for %d retries", m.WorkQueue.Name, count, m.Retry.MaxRetries)
	}
	return nil
}

func validateWaits(r topology.ManifestRetry) error {
	delays := make([]time.Duration, len(r.Delays))
	for i, d := range r.Delays {
		delays[i] = time.Duration(d)
	}
	if err := validateVisibilityDelays(delays, r.Jitter); err != nil {
		return fmt.Errorf("retry.delays: %w", err)
	}
	return nil
}

// draw draws a topic on Amazon SQS.
func draw(g *topology.Graph, m topology.Manifest, _ []string) {
	work := g.Node(m.WorkQueue.Name, "work queue", topology.ShapeQueue, "work", attributeDetails(m.WorkQueue)...)
	publishers := g.Node("publishers", "", topology.ShapeRound, "client")
	consumer := g.Node("consumer", "", topology.ShapeRound, "client")
	g.Edge(publishers, work, "")
	g.Edge(work, consumer, "")
	if m.Retry.MaxRetries > 0 && m.Discovery == nil {
		resumeLabel := "then received again"
		if m.Sequence != nil {
			resumeLabel = "then handled again, its group waits"
		}
		g.Edge(consumer, work, fmt.Sprintf("retry, invisible for %s, %s, at most %d retries",
			topology.JoinDurations(m.Retry.Delays), resumeLabel, m.Retry.MaxRetries))
	}
	switch {
	case m.DeadLetter == nil && m.Discovery != nil:
		// Draw no "discarded" node: a discovered queue may redrive to another work queue.
	case m.DeadLetter == nil:
		g.Edge(consumer, g.Node("discarded", "", topology.ShapeRound, "gone"), "rejected or retries spent, deleted")
	default:
		dlq := g.Node(m.DeadLetter.Name, "dead-letter queue", topology.ShapeQueue, "dead", attributeDetails(m.DeadLetter.ManifestQueue)...)
		redrive := fmt.Sprintf("moved after %d receives", MaxReceiveCount(m))
		if m.Final == topology.FinalPublish {
			g.Edge(consumer, dlq, "rejected or retries spent, sent")
		} else {
			redrive = "rejected or retries spent, " + redrive
		}
		g.Edge(work, dlq, redrive)
	}
	if m.Parked != nil {
		parked := g.Node(m.Parked.Name, "parked queue", topology.ShapeQueue, "parked", attributeDetails(m.Parked.ManifestQueue)...)
		if m.Park == topology.ParkPublish {
			g.Edge(consumer, parked, "unreadable, sent")
		}
	}
}

// attributeDetails returns a queue's type and main attributes, one per line of a diagram.
func attributeDetails(q topology.ManifestQueue) []string {
	details := []string{string(q.Type)}
	for _, attribute := range []struct{ name, text string }{
		{AttrVisibilityTimeout, "visibility timeout"}, {AttrRetention, "retention"}, {AttrDelay, "delay"}, {AttrKMSKey, "key"},
	} {
		value := q.Attributes[attribute.name]
		if value == "" || value == "0" {
			continue
		}
		if !slices.Contains(encryptionAttributes, attribute.name) {
			value = showSeconds(value)
		}
		details = append(details, attribute.text+" "+value)
	}
	return details
}

// shoveReceives is the maxReceiveCount with which shove, a third-party messaging library, declares every work queue.
const shoveReceives = 10

// MayUseShove reports whether a topic's messages may carry shove's retry count. The redeliver and shove conventions
// give queues the same names. A topic that was discovered from live queues is therefore assumed to use shove if its
// maxReceiveCount is shoveReceives.
func MayUseShove(m topology.Manifest) bool {
	return m.Convention == topology.Shove || m.Discovery != nil && MaxReceiveCount(m) == shoveReceives
}

// SetLiveWorkQueue gives a manifest's work queue the attributes that it has on SQS.
func SetLiveWorkQueue(m *topology.Manifest, live Attributes) {
	m.WorkQueue.Attributes = topology.SQSAttributes(live)
	if live[AttrRedrivePolicy] == "" {
		m.DeadLetter = nil
	}
}
