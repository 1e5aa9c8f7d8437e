package rmqtopology

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"maps"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// ArgAlternateExchange names the exchange that receives the messages that an exchange cannot route.
const ArgAlternateExchange = "alternate-exchange"

// ArgConsumerPriority is the consumer argument that decides which of a queue's consumers is served first.
const ArgConsumerPriority = "x-priority"

// ArgStreamOffset is the consumer argument that says where to start reading a stream. It is also a header of a stream's
// deliveries.
const ArgStreamOffset = "x-stream-offset"

// Stream is a queue type that no convention declares. Reading a stream removes no message.
const Stream topology.QueueType = "stream"

// RabbitMQ stores unknown arguments and ignores them. These arguments record the progress of a change on the broker.
// [Migrating] describes the switch exchange and the lock queue.
const (
	argReplacing = "x-redeliver-replacing" // on a switch exchange: the queue's old arguments
	argSuccessor = "x-redeliver-successor" // on a switch exchange: the queue that takes over
	argHolder    = "x-redeliver-holder"    // on a lock queue: its owner
	argStep      = "x-redeliver-step"      // on a StepRecord exchange: the step that is pending
)

// Migrating holds the temporary objects that exist while a queue is migrated, that is, recreated without losing its
// messages. Their names are reserved under every convention.
type Migrating struct {
	// TempQueue stores the messages while the real queue is recreated.
	TempQueue Queue
	// Switch and Branch name two durable fanout exchanges. During the migration, the queue's bindings route through the
	// switch. The branch is the switch's alternate exchange, so it gets the messages while no queue is bound to the
	// switch.
	Switch, Branch string
	// Lock is an empty queue that is exclusive to the running migration. It has the branch's name, so it needs no
	// other permissions.
	Lock string
	// SpareLocks take the place of a lock that has outlived its node.
	SpareLocks [2]string
	// Spill names a fanout exchange for the messages that expire in the temporary queue or overflow it, and the queue
	// of [Migrating.SpillQueue].
	Spill string
}

// Migrating returns the objects for a migration to q. The temporary queue has q's type and dead-letter route, and none
// of its limits.
func (q Queue) Migrating() Migrating {
	settings := q.Settings()
	args := topology.Arguments{ArgQueueType: string(q.Type)}
	for _, key := range []string{ArgDeadLetterExchange, ArgDeadLetterKey, ArgDeadLetterStrategy, ArgQuorumGroupSize} {
		if value, ok := settings[key]; ok {
			args[key] = value
		}
	}
	if q.Type == Quorum {
		args[ArgDeliveryLimit] = int64(failureQueueDeliveryLimit)
	}
	if _, ok := args[ArgDeadLetterStrategy]; ok {
		args[ArgOverflow] = "reject-publish" // at-least-once requires it
	}
	name := q.Name + topology.MigratingSuffix
	if len(name+topology.MigratingSuffix) > MaxNameBytes {
		name = hashedName(q.Name, q.Name)
	}
	branch := name + topology.MigratingSuffix
	spill := branch + topology.MigratingSuffix
	if len(spill) > MaxNameBytes {
		spill = hashedName(q.Name, q.Name+" spill")
	}
	return Migrating{
		TempQueue: Queue{Name: name, Type: q.Type, Arguments: args}, Switch: name, Branch: branch, Lock: branch,
		SpareLocks: [2]string{hashedName(q.Name, q.Name+" lock 1"), hashedName(q.Name, q.Name+" lock 2")},
		Spill:      spill,
	}
}

// SpillingTempQueue returns the temporary queue with the spill as its dead-letter route.
func (m Migrating) SpillingTempQueue() Queue {
	q := m.TempQueue
	q.Arguments = q.Arguments.Clone()
	q.Arguments[ArgDeadLetterExchange] = m.Spill
	delete(q.Arguments, ArgDeadLetterKey)
	return q
}

// SpillQueue returns the queue that keeps spilled messages if no dead-letter queue does. It is classic, because only a
// classic queue can be deleted at once on the condition that it is empty.
func (m Migrating) SpillQueue() Queue {
	return Queue{Name: m.Spill, Type: Classic, Arguments: topology.Arguments{ArgQueueType: string(Classic)}}
}

// IsTempQueue reports whether a queue with a reserved name has the arguments of a temporary quorum queue.
func IsTempQueue(arguments topology.Arguments) bool {
	return arguments[ArgDeliveryLimit] == int64(failureQueueDeliveryLimit)
}

// OnOneNode returns q with a single replica, for a queue that only tests its arguments. It can then be deleted while
// another node is away. An invalid number of replicas stays, for the broker to refuse.
func (q Queue) OnOneNode() Queue {
	size, isSet := q.Arguments[ArgQuorumGroupSize]
	if n, _ := size.(int64); q.Type == Quorum && (!isSet || n > 1) {
		q.Arguments = maps.Clone(q.Arguments)
		q.Arguments[ArgQuorumGroupSize] = int64(1)
	}
	return q
}

// hashedName returns a reserved name that starts like prefix and is unique to content. It is short enough for a
// second [topology.MigratingSuffix].
func hashedName(prefix, content string) string {
	sum := sha256.Sum256([]byte(content))
	suffix := "-" + hex.EncodeToString(sum[:5]) + topology.MigratingSuffix
	limit := MaxNameBytes - len(suffix) - len(topology.MigratingSuffix)
	return strings.ToValidUTF8(prefix[:min(len(prefix), limit)], "") + suffix
}

// SwitchArguments returns the switch's arguments. They record the queue's old arguments and its successor, which is ""
// if the queue keeps its name.
func (m Migrating) SwitchArguments(oldArguments topology.Arguments, successor string) topology.Arguments {
	args := topology.Arguments{ArgAlternateExchange: m.Branch, argReplacing: topology.CanonicalJSON(oldArguments)}
	if successor != "" {
		args[argSuccessor] = successor
	}
	return args
}

// OldArguments returns the old arguments that a switch records. It returns false for any other exchange.
func OldArguments(switchArguments topology.Arguments) (topology.Arguments, bool) {
	text, ok := switchArguments[argReplacing].(string)
	var args topology.Arguments
	return args, ok && json.Unmarshal([]byte(text), &args) == nil
}

// Successor returns the successor that a switch records, or "".
func Successor(switchArguments topology.Arguments) string {
	name, _ := switchArguments[argSuccessor].(string)
	return name
}

// LockArguments returns the lock's arguments, which name its holder.
func (m Migrating) LockArguments(holder string) topology.Arguments {
	return topology.Arguments{ArgQueueType: string(Classic), argHolder: holder}
}

// Holder returns the holder that a lock's arguments name, or "".
func Holder(lockArguments topology.Arguments) string {
	holder, _ := lockArguments[argHolder].(string)
	return holder
}

// StepRecord returns the name and arguments of an exchange that only stores a step: a pending operation on the named
// broker object, encoded as JSON.
func StepRecord(object, step string) (name string, arguments topology.Arguments) {
	return hashedName(strings.TrimPrefix(object, "amq."), step), topology.Arguments{argStep: step}
}

// RecordedStep returns the step that an exchange records, or "".
func RecordedStep(arguments topology.Arguments) string {
	step, _ := arguments[argStep].(string)
	return step
}
