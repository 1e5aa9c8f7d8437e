package sqstopology

import (
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Broker describes Amazon SQS to broker-independent code, which finds it in brokers.All.
var Broker = topology.Broker{
	Name: Name, Title: "Amazon SQS", Validate: validateManifest, Capabilities: capabilities, Route: route, Draw: draw,
	RetiresQueues:    true,
	QueuesAtOnce:     10, // each visit mostly waits for empty polls
	HasMessageGroups: true, HasUniqueHeaders: true, AssignsIDs: true, HasLateCounts: true,
	Schedule: WholeSeconds, Names: queueNames, Location: location, OwnRoles: []topology.AccessRole{AccessLambda},
	Sandbox: sandbox,
	Limits: func(m topology.Manifest) topology.Limits {
		receives := int64(MaxReceiveCount(m))
		return topology.Limits{Redeliveries: receives - 1, Limited: receives > 0, Lease: Attributes(m.WorkQueue.Attributes).VisibilityTimeout()}
	},
	AddGrants: topology.AddPolicies(addStatements),
	Grant: func(m topology.Manifest, role topology.AccessRole) (topology.Grant, error) {
		policy, notes, err := IAMPolicy(m, role)
		return topology.Grant{PermissionSet: topology.PermissionSet{Notes: notes}, Policy: policy}, err
	},
}

func queueNames(n topology.Names, o topology.NameOptions) (topology.QueueNames, error) {
	id := Identity{Topic: n.Topic, Convention: n.Convention, ConsumerGroup: n.ConsumerGroup, FIFO: o.Flag("fifo")}
	if err := id.Validate(topology.RoleWork); err != nil {
		return topology.QueueNames{}, err
	}
	return topology.QueueNames{Work: id.WorkQueueName(), DeadLetter: id.DeadLetterQueueName(), Parked: id.ParkedQueueName()}, nil
}

// capabilities returns the capabilities of Amazon SQS. A message that waits for its retry is invisible, and a message
// group is blocked while any of its messages is in flight.
func capabilities(m topology.Manifest, role topology.Role) topology.Capabilities {
	c := topology.Capabilities{
		Counts: topology.CountsDeliveries, DelayStep: time.Second, DiscardByAck: true, NativeOrderKey: true, StopKeepsOrder: true,
		ReceiveBatch: MaxReceiveBatch, MaxUnacked: MaxRetryDelay,
	}
	if role == topology.RoleWork {
		c.NativeDeadLetter, c.Retention = m.DeadLetter != nil, Attributes(m.WorkQueue.Attributes).Retention()
		c.RedriveLimit = int64(MaxReceiveCount(m))
	}
	return c
}

// sandbox renames a topic's queues, and rounds its delays up to whole seconds.
func sandbox(m *topology.Manifest, s topology.Sandbox) {
	rename := func(q *topology.ManifestQueue) {
		name := s.Rename(q.Name)
		arn := strings.TrimSuffix(q.ARN, q.Name) + name
		if policy, ok := m.WorkQueue.Attributes[AttrRedrivePolicy]; ok {
			m.WorkQueue.Attributes[AttrRedrivePolicy] = strings.Replace(policy, `"`+q.ARN+`"`, `"`+arn+`"`, 1)
		}
		q.Name, q.URL, q.ARN = name, strings.TrimSuffix(q.URL, q.Name)+name, arn
	}
	rename(&m.WorkQueue)
	for _, target := range m.FailureTargets() {
		rename(&target.ManifestQueue)
		target.RoutingKey = target.Name
	}
	for i, delay := range m.Retry.Delays {
		m.Retry.Delays[i] = topology.Duration(topology.RoundUp(time.Duration(delay), time.Second))
	}
}
