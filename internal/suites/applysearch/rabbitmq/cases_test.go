package rabbitmq_test

import (
	"maps"

	search "github.com/redeliver/terraform-provider-redeliver/internal/suites/applysearch"
)

const (
	ordersDLQ    = dlqType + ".orders"
	ordersLadder = ladderType + ".orders"
)

func scenario(e estate, steps ...search.Step) search.Scenario {
	return search.Scenario{Estate: e.Estate, Steps: steps}
}

// mayRefuse is a step that either keeps the promises or is refused by the plan.
func mayRefuse(load search.Load, changes ...search.Change) search.Step {
	return search.Step{Changes: changes, Load: load}
}

func mustApply(load search.Load, changes ...search.Change) search.Step {
	return search.Step{Changes: changes, Load: load, MustApply: true}
}

func interrupted(step search.Step, signal search.Signal, afterWrite int, revert bool) search.Step {
	step.Interruption = search.Interruption{Signal: signal, After: afterWrite, Revert: revert}
	return step
}

// plainTopic is the README's topic.
func plainTopic() estate { return newEstate().named("orders", "redeliver") }

func cases() map[string]search.Scenario {
	all := queueCases()
	maps.Copy(all, counterexamples())
	maps.Copy(all, routeCases())
	maps.Copy(all, policyCases())
	maps.Copy(all, ordinaryCases())
	maps.Copy(all, lossyCases())
	maps.Copy(all, deletionCases())
	maps.Copy(all, subscriberCases())
	return all
}

// deletionCases delete a queue that clients may still use.
func deletionCases() map[string]search.Scenario {
	const mail = topicType + ".mail"
	replace := change(orders, search.Replace, "true")
	withPartner := plainTopic().with(partnerPublishes, "true")

	return map[string]search.Scenario{
		"remove a topic that gets messages": scenario(plainTopic().named("mail", "redeliver"),
			mustApply(search.Trickle, change(mail, search.Remove, "true"), change(dlqType+".mail", search.Remove, "true"))),
		"replace a topic, also with Ctrl-C": scenario(withPartner,
			mustApply(search.Empty, replace), interrupted(mustApply(search.Empty, replace), search.Interrupt, 10, false)),
		"limit and rename a topic with a silent job": scenario(plainTopic().with(silentJob, "true"),
			mayRefuse(search.Empty, change(orders, "extra_arguments", `{ "x-max-length" = 100000 }`)),
			mustApply(search.Empty, change(orders, "name", `"sales"`), change(ordersDLQ, "topic", `"sales"`))),
	}
}

// lossyCases opt out of the promises, so that the summary has a loss to claim.
func lossyCases() map[string]search.Scenario {
	loses := func(changes ...search.Change) search.Scenario {
		return scenario(plainTopic(), search.Step{Changes: changes, Load: search.Full, MustApply: true, Loses: true})
	}

	return map[string]search.Scenario{
		"expire dead letters": loses(change(ordersDLQ, "extra_arguments", `{ "x-message-ttl" = 1 }`)),
		"discard a backlog": loses(change(orders, "delivery_limit", "70"), change(orders, "delete_non_empty", "true"),
			change(orders, "on_argument_change", `"replace"`)),
	}
}

// ordinaryCases add a length limit on a busy or hosted broker.
func ordinaryCases() map[string]search.Scenario {
	limit := change(orders, "extra_arguments", `{ "x-max-length" = 100000 }`)
	migrating := plainTopic().set(orders, "on_argument_change", `"migrate"`)
	all := map[string]search.Scenario{
		"limit a busy topic with a waiting retry and revert": scenario(plainTopic(),
			mustApply(search.Live, limit), mustApply(search.Live, change(orders, "extra_arguments", ""))),
		"limit a topic that gets messages by name": scenario(
			plainTopic().ladder("orders").set(orders, "on_argument_change", `"migrate"`).with(publishesByName, "true"),
			mayRefuse(search.Live, limit)),
		"limit a topic under a host's policy": scenario(migrating.with(hostPolicy, "operator-policies"),
			mustApply(search.Live, limit)),
		"limit a sequenced topic": scenario(plainTopic().set(orders, "sequenced", "true"), mayRefuse(search.Live, limit)),
	}
	all["limit a topic whose foreign consumer keeps a message"] = scenario(migrating.with(foreignConsumers, "true"),
		mustApply(search.Live, limit))
	return all
}

func queueCases() map[string]search.Scenario {
	moreRetries := change(orders, "retry.max_retries", "50")
	withPartner := plainTopic().with(partnerPublishes, "true")
	shared := newEstate().custom("orders").custom("mail")
	withTTL := withArgument(shared.Resources[orders]["extra_arguments"], `"x-message-ttl" = 86400000`)
	sharedByName := plainTopic().named("mail", "redeliver")
	shareDLQ := change(topicType+".mail", "dead_letter_queue", ordersDLQ+".name")

	return map[string]search.Scenario{
		"rename only the topic": scenario(plainTopic(), mayRefuse(search.Empty, change(orders, "name", `"sales"`))),
		"rename a topic with its queues": scenario(plainTopic().ladder("orders").with(partnerPublishes, "true"),
			mustApply(search.Empty, change(orders, "name", `"sales"`), change(ordersDLQ, "topic", `"sales"`),
				change(ordersLadder, "topic", `"sales"`))),
		"change a shared dead-letter queue and one of its topics": scenario(shared,
			mustApply(search.Empty, change(sharedDLQ, "extra_arguments", `{ "x-max-length" = 100000 }`),
				change(orders, "extra_arguments", withTTL))),
		"Ctrl-C keeps another team's binding": scenario(withPartner,
			interrupted(mustApply(search.Empty, moreRetries), search.Interrupt, 2, false)),
		"Ctrl-C and a revert keep another team's binding": scenario(withPartner,
			interrupted(mustApply(search.Empty, moreRetries), search.Interrupt, 2, true)),
		"share a dead-letter queue under a named convention": scenario(sharedByName, mayRefuse(search.Empty, shareDLQ)),
		"create a shared dead-letter queue under a named convention": {
			Estate: sharedByName.With(shareDLQ), MayRefuseEstate: true,
		},
		"create_before_destroy": scenario(plainTopic().set(orders, "lifecycle.create_before_destroy", "true"),
			mustApply(search.Empty, moreRetries)),
	}
}

func routeCases() map[string]search.Scenario {
	loop := newEstate().loop("orders")
	longerDelay := change(ordersLadder, "delays", `["500ms"]`)
	secondQueue := secondHoldQueue(nil, search.Target{Estate: loop.Estate, Address: ordersLadder})
	renameEvents := func(name string) search.Step { return mustApply(search.Empty, change(events, "name", name)) }

	return map[string]search.Scenario{
		"change a binding resource through which another team's hold queue returns": scenario(
			plainTopic().binding().with(partnerRetries, "extra"),
			mayRefuse(search.Empty, change(extraBinding, "routing_key", `"extra2"`))),
		"change a topic's binding through which another team's hold queue returns": scenario(
			plainTopic().with(partnerRetries, "to.orders"),
			mayRefuse(search.Empty, change(orders, "bindings", bindings(events+".name", "to.sales")))),
		"rename an exchange and revert": scenario(plainTopic(),
			renameEvents(`"shop"`), renameEvents(`"events"`)),
		"change the delay of a loop":            scenario(loop, mustApply(search.Empty, longerDelay)),
		"change the delay of a loop under load": scenario(loop, mustApply(search.Live, longerDelay)),
		"add a second hold queue on the same key": scenario(loop,
			mayRefuse(search.Empty, secondQueue...)),
		"change the type of a dead-letter exchange": scenario(newEstate().custom("orders"),
			mayRefuse(search.Live, change(sharedDLX, "type", `"topic"`))),
	}
}

// counterexamples are faults that the search found.
func counterexamples() map[string]search.Scenario {
	withPartner := plainTopic().with(partnerConsumes, "true").with(partnerRetries, "to.orders")
	bindingArguments := mustApply(search.Empty, change(extraBinding, "arguments", `{ team = "billing" }`))
	queueType := func(load search.Load, name string) search.Step {
		return mustApply(load, change(orders, "queue_type", search.Quote(name)))
	}
	renameTopic := mustApply(search.LiveAfterPlan,
		change(orders, "name", `"sales"`), change(ordersDLQ, "topic", `"sales"`))

	return map[string]search.Scenario{
		"rename an exchange that another team uses": scenario(withPartner,
			mayRefuse(search.Live, change(events, "name", `"shop"`))),
		"rename a topic under load": scenario(plainTopic().with(partnerPublishes, "true"), renameTopic),
		"rename a shared dead-letter queue": scenario(newEstate().custom("orders").custom("mail"),
			mustApply(search.Empty, change(sharedDLQ, "name", `"errors"`))),
		"rename a hold queue that consumers publish to": scenario(newEstate().custom("orders").ladder("orders"),
			mayRefuse(search.Live, change(ordersLadder, "name", `"orders.later"`))),
		"kill a change of a binding's arguments": scenario(plainTopic().binding(),
			interrupted(bindingArguments, search.Kill, 1, false)),
		"kill a change of the queue type and revert": scenario(
			newEstate().custom("orders").with(partnerPublishes, "true"),
			interrupted(queueType(search.Empty, "quorum"), search.Kill, 4, true)),
		"rename a topic whose hold queues get messages by name": scenario(
			newEstate().named("orders", "rabbitkit").ladder("orders").set(ordersDLQ, "on_argument_change", `"migrate"`),
			mustApply(search.Live, change(orders, "name", `"sales"`), change(ordersDLQ, "topic", `"sales"`),
				change(ordersLadder, "topic", `"sales"`))),
		"share a dead-letter queue of another convention": scenario(
			plainTopic().named("mail", "rabbitkit"),
			mayRefuse(search.Empty, change(orders, "dead_letter_queue", dlqType+".mail.name"))),
		"limit the new tiers of a ladder that gets messages by name": scenario(
			newEstate().named("orders", "acemq").ladder("orders"),
			mustApply(search.Live, change(ordersLadder, "delays", `["300ms", "600ms"]`),
				change(ordersLadder, "extra_arguments", `{ "x-max-length" = 100000 }`))),
		"change the convention of only a dead-letter queue": scenario(newEstate().named("orders", "shove"),
			mayRefuse(search.Empty, change(ordersDLQ, "convention", `"redeliver"`))),
		"migrate to a quorum queue and back under load": scenario(
			newEstate().custom("orders").set(orders, "on_argument_change", `"migrate"`),
			queueType(search.Live, "quorum"), queueType(search.Live, "classic")),
	}
}
