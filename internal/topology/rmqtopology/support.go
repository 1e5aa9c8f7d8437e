package rmqtopology

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/go-version"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// supportRule says which queue types and RabbitMQ versions support an argument.
type supportRule struct {
	// types are the queue types that support it. Empty means classic and quorum.
	types []topology.QueueType
	// since is the first release series that supports it. "" means every supported version.
	since string
	// typesSince replaces types from the given release series on.
	typesSince map[string][]topology.QueueType
	// appliesTo selects the values that the rule applies to. Nil selects all.
	appliesTo func(value any) bool
	// consequence describes what happens without support.
	consequence string
}

const (
	brokerRefuses = "the broker refuses the queue"
	brokerIgnores = "the broker ignores it"
)

func isNegative(value any) bool {
	n, ok := value.(int64)
	return ok && n < 0
}

// CheckArguments refuses arguments that this RabbitMQ version would refuse or ignore on a queue of this type.
func (q Queue) CheckArguments(version string) error {
	var errs error
	settings := q.Settings()
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		for _, rule := range knownSettings[key].support {
			if rule.appliesTo != nil && !rule.appliesTo(settings[key]) {
				continue
			}
			if requirement := rule.unmetRequirement(q.Type, version); requirement != "" {
				errs = errors.Join(errs, fmt.Errorf("%s = %s of queue %q needs %s. This is a %s queue on RabbitMQ %s, where %s. "+
					"Remove the argument (and add it to ignore_arguments if the queue already has it), or change the queue type or broker version",
					key, topology.CanonicalJSON(settings[key]), q.Name, requirement, q.Type, version, rule.consequence))
				break
			}
		}
	}
	return errs
}

// unmetRequirement returns the queue type or version that the rule requires, or "" if it is met. A version that
// cannot be parsed meets every rule.
func (r supportRule) unmetRequirement(kind topology.QueueType, version string) string {
	if !AtLeast(version, "0") {
		return ""
	}
	types := r.types
	for since, laterTypes := range r.typesSince {
		if AtLeast(version, since) {
			types = laterTypes
		}
	}
	switch {
	case len(types) > 0 && !slices.Contains(types, kind):
		return fmt.Sprintf("a %s queue", types[0])
	case r.since != "" && !AtLeast(version, r.since):
		return "RabbitMQ " + r.since + " or later"
	}
	return ""
}

// policyTargetSize is the policy key for [ArgQuorumTargetSize].
const policyTargetSize = "target-group-size"

// CheckReplicas refuses a quorum queue with more replicas than the cluster has nodes, because the broker would silently
// create fewer. nodes is 0 if it is unknown.
func (q Queue) CheckReplicas(nodes int) error {
	for _, key := range []string{ArgQuorumGroupSize, ArgQuorumTargetSize} {
		if replicas, ok := q.Arguments[key].(int64); ok && q.Type == Quorum && exceedsNodes(replicas, nodes) {
			return fmt.Errorf("%s = %d of queue %q: %s; lower it, or add nodes first",
				key, replicas, q.Name, describeNodeShortage(nodes))
		}
	}
	return nil
}

// ReplicaHazards is [Queue.CheckReplicas] for the replicas that policies request. The parameter livePolicy names the
// policy that the broker reports as applied to the queue, or is "".
func (q Queue) ReplicaHazards(policies []Policy, livePolicy string, nodes int) (hazards []topology.Finding) {
	for _, p := range q.Policies(policies, livePolicy) {
		if replicas, ok := p.Definition[policyTargetSize].(int64); ok && q.Type == Quorum && exceedsNodes(replicas, nodes) {
			h := Effect{Key: policyTargetSize, Effective: topology.CanonicalJSON(replicas), Policy: p}.Hazard(q.Name)
			h.Effect = fmt.Sprintf("Queue %q gets fewer replicas than intended, because the cluster's size is %d.",
				q.Name, nodes)
			hazards = append(hazards, h)
		}
	}
	return hazards
}

func exceedsNodes(replicas int64, nodes int) bool { return nodes > 0 && replicas > int64(nodes) }

func describeNodeShortage(nodes int) string {
	return fmt.Sprintf("the cluster has %d %s, so RabbitMQ would silently create fewer replicas", nodes, map[bool]string{true: "node", false: "nodes"}[nodes == 1])
}

// DeclaresWithoutType reports whether the convention's applications declare classic queues without x-queue-type. The
// vhost's default queue type then applies.
func DeclaresWithoutType(c topology.Convention) bool {
	return c == topology.Shove || c == topology.AceMQ || c == topology.Queuey
}

// BrokerDelayedSince is the first RabbitMQ series that can delay requeued messages. Older versions accept the arguments
// and ignore them.
const BrokerDelayedSince = "4.3"

// CheckVersion refuses a topic that this RabbitMQ version does not support.
func (s Spec) CheckVersion(brokerVersion string) error {
	if s.Retry.StrategyOrDefault() != topology.BrokerDelayed || AtLeast(brokerVersion, BrokerDelayedSince) {
		return nil
	}
	return fmt.Errorf("retry strategy %q of topic %q needs RabbitMQ %s or later, "+
		"but this broker is %s and would redeliver retries immediately. "+
		"Upgrade the broker, or use %q (the consumer waits), or %q or %q with hold queues. "+
		"Those strategies need redeliver's consumer", topology.BrokerDelayed, s.Topic,
		BrokerDelayedSince, brokerVersion, topology.InPlace, topology.Republish, topology.Hybrid)
}

// CheckExchangeTypes refuses a topic that needs an exchange type which is not among the broker's types.
func (s Spec) CheckExchangeTypes(types []string) error {
	if s.SequenceShards == 0 || slices.Contains(types, ExchangeConsistentHash) {
		return nil
	}
	return fmt.Errorf("topic %q has %d shards and needs the exchange type %q, which this broker lacks. "+
		"Enable the bundled plugin %s on every node (rabbitmq-plugins enable %s), then plan again",
		s.Topic, s.SequenceShards, ExchangeConsistentHash, ConsistentHashPlugin, ConsistentHashPlugin)
}

// AtLeast reports whether a broker's version, such as "4.3.6", is minVersion or later. A release candidate counts
// as its release. A version that cannot be parsed counts as older than all others.
func AtLeast(brokerVersion, minVersion string) bool {
	v, err := version.NewVersion(brokerVersion)
	return err == nil && v.Core().GreaterThanOrEqual(version.Must(version.NewVersion(minVersion)))
}
