package plansummary

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

var rabbitMQLayouts = map[string]layout{
	"topic":             rabbitMQQueues,
	"hold_ladder":       rabbitMQQueues,
	"dead_letter_queue": rabbitMQQueues,
	"parked_queue":      rabbitMQQueues,

	"exchange":    {computed: []string{"arguments"}, parts: []part{exchangePart}},
	"binding":     {parts: []part{bindingPart}},
	"policy":      {parts: []part{policyPart}},
	"permissions": {computed: permissionKinds, parts: []part{permissionsPart}},
	"user":        {parts: []part{userPart}},
	"vhost":       {parts: []part{vhostPart}},
}

var rabbitMQQueues = layout{
	computed: []string{
		"arguments", "shard_arguments", "policy", "policies", "shard_policies", "exchanges", "home_bindings",
		"unmanaged_bindings",
	},
	parts: []part{
		{
			kind: "queue", from: []string{"name", "arguments", "shard_arguments"}, read: queueArguments, diff: diffQueue,
			edit: editArguments, isMain: true, isMirror: true, needsRecreate: hasBreakingArguments,
			deleted: missingQueue, removed: movedBacklog, recreated: movedBacklog, successor: holdSuccessor,
			destroyed: destroyedQueue("RabbitMQ drops new messages that no other queue is bound for"),
		},
		{
			kind: "policy of queue", from: []string{"name", "arguments", "policy", "policies", "shard_policies"},
			read: ownPolicies, diff: diffOwnPolicy, edit: editOwnPolicy, isMirror: true, isImplied: alwaysImplied,
		},
		{
			kind: "exchange", from: []string{"exchanges"}, read: declaredExchanges,
			isMirror: true, isImplied: alwaysImplied, omitsChanged: true, deleted: missingExchange,
		},
		{
			kind: "binding", from: []string{"bindings"}, read: bindingsIn("bindings"),
			isImplied: hasConventionalBindings, deleted: missingQueueBinding, removed: removedBinding,
		},
		{
			kind: "binding", from: []string{"home_bindings"}, read: bindingsIn("home_bindings"),
			isMirror: true, isImplied: alwaysImplied, deleted: missingQueueBinding,
		},
		{
			kind: "unmanaged binding", from: []string{"unmanaged_bindings"}, read: bindingsIn("unmanaged_bindings"),
			added: "It routes further messages to the work queue.", removed: removedBinding,
		},
	},
	editEffects: map[string]effect{
		"acknowledge_warnings":        acknowledgedName,
		"allow_default_exchange_loss": acceptedLossByName,
	},
	setLive: setLiveQueue,
}

func (r *resource) convention() topology.Convention {
	return topology.Convention(cmp.Or(r.applied.get("convention").text, string(topology.Custom)))
}

func isLadder(v value) bool { return !v.get("delays").isNull() }

// holdSuccessor returns the hold queue to which the apply moves the retries of a removed one. It returns "" if the
// resource is not a ladder.
func holdSuccessor(r *resource, removed string) string {
	change := rmqplan.Change{LiveArguments: map[string]map[string]string{removed: {}}}
	change.Before.Queues = holdQueues(r.live)
	change.After.Queues = holdQueues(r.planned)
	if !isLadder(r.planned) || len(change.After.Queues) == 0 {
		return ""
	}

	steps := change.MoveSteps(nil)
	if len(steps) == 0 { // the queue stays
		return ""
	}
	return steps[0].To
}

func holdQueues(ladder value) (queues []rmqtopology.Queue) {
	for _, item := range ladder.get("queues").items {
		delay, _ := topology.ParseDuration(item.get("delay").text) // the provider has computed both
		shard, _ := strconv.Atoi(item.get("shard").text)
		queues = append(queues, rmqtopology.Queue{Name: item.get("name").text, Delay: delay, Shard: shard})
	}
	return queues
}

func queueArguments(v value) objects {
	switch {
	case isLadder(v):
		return byName(v.get("arguments"))
	case !v.get("shard_arguments").isNull():
		return byName(v.get("shard_arguments"))
	case v.get("arguments").isNull():
		return nil
	}
	return objects{queueName(v): v.get("arguments").settings()}
}

// queueName returns the name of a resource's only queue. A consumer group is part of a work queue's name.
func queueName(v value) string {
	manifest := decodeValue([]byte(v.get("manifest").text))
	return cmp.Or(manifest.get("work_queue").get("name").text, v.get("name").text)
}

// ownPolicies gives a queue without a policy no settings, so that a deleted policy shows the effect of each setting.
func ownPolicies(v value) objects {
	found := objects{}
	for name := range queueArguments(v) {
		found[name] = v.get("policy").settings()
		maps.Copy(found[name], v.get("policies").get(name).settings())
		maps.Copy(found[name], v.get("shard_policies").get(name).settings())
	}
	return found
}

func hasBreakingArguments(r *resource, differences []topology.Difference) bool {
	return topology.Breaking(differences, each.Map(r.planned.get("ignore_arguments").items, value.name)...)
}

func missingQueue(r *resource, _ string) topology.Finding {
	return rmqtopology.MissingQueueEffect(r.convention(), r.role)
}

func declaredExchanges(v value) objects {
	found := objects{}
	for _, name := range v.get("exchanges").items {
		found[name.text] = settings{}
	}
	return found
}

func missingExchange(r *resource, _ string) topology.Finding {
	return rmqtopology.MissingExchangeEffect(r.convention())
}

func hasConventionalBindings(r *resource) bool {
	return r.role != topology.RoleWork && r.get("convention").name() != string(topology.Custom)
}

func bindingName(binding value) string {
	return fmt.Sprintf("%s (%s)", binding.get("exchange").text, binding.get("routing_key").text)
}

func bindingsIn(attribute string) func(value) objects {
	return func(v value) objects {
		found := objects{}
		for _, b := range v.get(attribute).items {
			found[bindingName(b)] = settings{}
		}
		return found
	}
}

var removedBinding = alwaysLoses(topology.LossPossible,
	"Messages that only this binding routes will no longer be delivered.")

func missingQueueBinding(r *resource, name string) topology.Finding {
	queues := sortedKeys(queueArguments(r.applied))
	binding := rmqtopology.Binding{Destination: queueName(r.applied)}
	if len(queues) == 1 {
		binding.Destination = queues[0]
	}

	for _, b := range slices.Concat(r.applied.get("bindings").items, r.applied.get("home_bindings").items) {
		if bindingName(b) == name {
			binding.Source = b.get("exchange").text
			binding.RoutingKey = b.get("routing_key").text
		}
	}
	if slices.Contains(queues, binding.RoutingKey) {
		binding.Destination = binding.RoutingKey
	}

	own := rmqtopology.Objects{Queues: []rmqtopology.Queue{{Name: binding.Destination, Role: r.role}}}
	return own.MissingBindingEffect(r.convention(), binding)
}
