package loss_test

import (
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

// boundByKey binds a topic, so that a plan need not assume publishers that use the queue's name.
const boundByKey = `{"bindings":[{"exchange":"amq.direct","routing_key":"NAME"}]}`

var rabbitMQGuards = brokerGuards{
	cases: guardCases{
		"length-limit": refusedEdit{
			before: boundByKey, safe: maxLength(100), lossy: maxLength(1),
			reason: "cannot be migrated", override: deleteNonEmpty, fill: fillThroughExchange,
		}.check,
		"replace": refusedEdit{
			before: boundByKey, safe: `{"delivery_limit":77}`,
			lossy:  `{"delivery_limit":77,"on_argument_change":"replace"}`,
			reason: "3 messages", override: deleteNonEmpty, fill: fillThroughExchange,
		}.check,
		"by-name": refusedEdit{
			before: `{"acknowledge_warnings":null}`, safe: `{"paused":true}`, lossy: `{"delivery_limit":77}`,
			reason: "allow_default_exchange_loss", override: `{"allow_default_exchange_loss":true}`,
		}.check,
		"exchange-repair":  repairedExchangeKeepsItsBindings,
		"exchange-edit":    exchangeInUseNeedsDeleteInUse,
		"exchange-destroy": destroyKeepsAnExchangeInUse,
		"adopt-routes":     createRefusesExistingRoutes,
		"policy-discards":  policyThatDiscardsNeedsAllowMessageLoss,
		"policy-deletes":   policyThatDeletesNeedsDeleteNonEmpty,
		"lossy-target":     transfersRefuseQueuesThatDrop,
		"no-route":         topicNeedsARouteForDeadLetters,
		"vhost":            destroyKeepsAVHostWithMessages,
		"delivery-limit":   scanRefusesALowDeliveryLimit,
	},
	// The cases share a vhost, and its statistics show any case's publishes by name after some seconds.
	topicConfig: `{"dead_letter_via":"publish","acknowledge_warnings":["unused_queue_name"]}`,
	addHazard: func(s *site) string {
		ch := s.channel()
		for _, queue := range []string{s.work.Name, s.dead.Name} {
			testkit.Must(s.t, ch.QueueBind(queue, s.name, "amq.direct", false, nil))
		}
		return "duplicate_route"
	},
	addDrift: func(s *site) {
		_, err := s.channel().QueueDelete(s.dead.Name, false, false, false)
		testkit.Must(s.t, err)
	},
}

func maxLength(n int) string {
	return fmt.Sprintf(`{"extra_arguments":%s}`, dynamicObject("x-max-length", fmt.Sprint(n)))
}

func (s *site) vhost() vhost { return s.driver.(*rabbitMQDriver).vhost }

func (s *site) channel() *amqp091.Channel {
	s.t.Helper()
	ch, err := s.vhost().conn.Channel()
	testkit.Must(s.t, err)
	return ch
}

// send publishes with the case's name as the routing key.
func (s *site) send(exchange string, bodies ...string) {
	s.t.Helper()
	v := s.vhost()
	for _, body := range bodies {
		message := amqp091.Publishing{Body: []byte(body), DeliveryMode: amqp091.Persistent}
		rmqtest.Publish(s.t, v.broker, v.name, exchange, s.name, message)
	}
}

func fillThroughExchange(s *site) { s.send("amq.direct", "ack 1", "ack 2", "ack 3") }

// putPolicy sets a policy on one queue, behind Terraform's back.
func (s *site) putPolicy(queue, definition string) {
	s.t.Helper()
	v := s.vhost()
	policy := fmt.Sprintf(`{"pattern":"^%s$","apply-to":"queues","definition":%s}`, queue, definition)
	path := "/api/policies/" + v.name + "/" + queue

	status, body := rmqtest.Request(s.t, v.broker, http.MethodPut, path, json.RawMessage(policy))
	if status != http.StatusCreated {
		s.t.Fatalf("setting a policy on queue %q: %d %s", queue, status, body)
	}
}

// bindForeignQueue binds another team's queue to an exchange, and returns the queue's name.
func (s *site) bindForeignQueue(exchange string) string {
	s.t.Helper()
	queue := s.name + "-foreign"
	ch := s.channel()
	_, err := ch.QueueDeclare(queue, true, false, false, false, amqp091.Table{"x-queue-type": "classic"})
	testkit.Must(s.t, err)
	testkit.Must(s.t, ch.QueueBind(queue, s.name, exchange, false, nil))
	return queue
}

func repairedExchangeKeepsItsBindings(s *site) {
	work, _ := s.createTopic()
	exchange := s.name + "-retry"
	wantType := s.vhost().read(s.t)[exchange+" type"]

	ch := s.channel()
	testkit.Must(s.t, ch.ExchangeDelete(exchange, false, false))
	testkit.Must(s.t, ch.ExchangeDeclare(exchange, "fanout", true, false, false, false, nil))
	testkit.Must(s.t, ch.QueueBind(s.dead.Name, s.dead.Name, exchange, false, nil))
	foreign := s.bindForeignQueue(exchange)

	work.mustApply()
	s.vhost().read(s.t).expect(s.t, settings{
		exchange + " type": wantType,
		exchange + " -> " + s.dead.Name + " " + s.dead.Name: "{}",
		exchange + " -> " + foreign + " " + s.name:          "{}",
	})
}

const exchangeConfig = `{"name":"NAME","type":"direct"}`

func exchangeInUseNeedsDeleteInUse(s *site) {
	const otherType = `{"type":"topic"}`
	exchange := s.create("exchange", exchangeConfig)
	earlyPlan, err := exchange.planIn(exchange.newProvider(), otherType)
	testkit.Must(s.t, err)

	foreign := s.bindForeignQueue(s.name)
	s.expectRefusal(exchange.tryPlan(otherType), "delete_in_use")
	err = exchange.apply(exchange.newProvider(), s.merge(exchange.config, otherType), earlyPlan)
	s.expectRefusal(err, "delete_in_use")

	exchange.mustApply(otherType, `{"delete_in_use":true}`)
	s.vhost().read(s.t).expect(s.t, settings{s.name + " type": "topic", s.name + " -> " + foreign + " " + s.name: "{}"})
}

func destroyKeepsAnExchangeInUse(s *site) {
	exchange := s.create("exchange", exchangeConfig)
	testkit.Must(s.t, exchange.planDestroy())

	s.bindForeignQueue(s.name)
	planErr, applyErr := exchange.destroy()
	s.expectRefusal(planErr, "delete_in_use")
	s.expectRefusal(applyErr, "delete_in_use")

	exchange.mustApply(`{"delete_in_use":true}`)
	exchange.mustDestroy()
}

func createRefusesExistingRoutes(s *site) {
	neighbour := s.create("exchange", exchangeConfig, `{"name":"NAME-other"}`)
	for _, r := range []struct{ kind, config string }{
		{"exchange", exchangeConfig},
		{"binding", `{"source":"NAME","destination":"amq.fanout","destination_type":"exchange"}`},
	} {
		s.create(r.kind, r.config)

		second := s.declare(r.kind, r.config)
		s.expectRefusal(second.tryPlanBeside(neighbour), "already exists")
		second.mustApply(`{"adopt_existing":true}`)
	}
}

// lengthPolicy returns the change of a policy to a length limit.
func lengthPolicy(limit int) string {
	return fmt.Sprintf(`{"definition":{"type":["object",{"max-length":"number"}],"value":{"max-length":%d}}}`, limit)
}

func policyThatDiscardsNeedsAllowMessageLoss(s *site) {
	s.create("dead_letter_queue", failureQueueConfig)
	policy := s.declare("policy", `{"name":"NAME","pattern":"^NAME-dlq$"}`, lengthPolicy(100))

	s.expectRefusal(policy.tryPlan(), "allow_message_loss")
	policy.mustPlan(`{"pattern":"^NAME-other$"}`)
	policy.mustPlan(allowMessageLoss)
}

func policyThatDeletesNeedsDeleteNonEmpty(s *site) {
	s.bindForeignQueue("amq.direct")
	fillThroughExchange(s)
	policy := s.declare("policy", `{"name":"NAME","pattern":"^NAME-foreign$"}`, allowMessageLoss)

	s.expectRefusal(policy.tryPlan(lengthPolicy(2)), "delete_non_empty")
	policy.mustPlan(lengthPolicy(100))
	policy.mustPlan(lengthPolicy(2), deleteNonEmpty)
}

// awaitRequeuedDeadLetter follows a scan, because a quorum queue requeues after the channel has closed.
func (s *site) awaitRequeuedDeadLetter() {
	s.t.Helper()
	v := s.vhost()
	rmqtest.WaitDepth(s.t, v.broker, v.name, s.dead.Name, 1)
}

// A scan requeues each message, which counts against a quorum queue's delivery limit.
func scanRefusesALowDeliveryLimit(s *site) {
	s.createTopic()
	s.deadLetter("reject 1")
	c := s.command()
	c.expectExit(0, "dlq inspect manifest.json", "reject 1")
	s.awaitRequeuedDeadLetter()

	// The limit in bytes keeps the scan from copying the message instead.
	s.putPolicy(s.dead.Name, `{"delivery-limit":2,"max-length-bytes":1000000}`)
	c.expectExit(2, "dlq inspect manifest.json", "--accept-loss")
}

func transfersRefuseQueuesThatDrop(s *site) {
	s.createTopic()
	s.deadLetter("reject 1")
	c := s.command()
	c.expectExit(0, "dlq export manifest.json export.jsonl")
	c.expectExit(0, "dlq import manifest.json export.jsonl --replay")
	s.awaitRequeuedDeadLetter()

	s.putPolicy(s.dead.Name, `{"max-length":1}`)
	c.expectExit(2, "dlq import manifest.json export.jsonl", "max-length")

	target := s.name + "-expiring"
	_, err := s.channel().QueueDeclare(target, true, false, false, false, amqp091.Table{"x-message-ttl": 600000})
	testkit.Must(s.t, err)
	c.expectExit(2, "dlq move manifest.json --to "+target, "--accept-loss")
	s.awaitRequeuedDeadLetter()
	c.expectExit(0, "dlq move manifest.json --accept-loss --to "+target, "1 moved")
}

func topicNeedsARouteForDeadLetters(s *site) {
	s.bindForeignQueue("amq.fanout")
	route := func(exchange string) string {
		return `{"extra_arguments":` + dynamicObject("x-dead-letter-exchange", exchange) + `}`
	}
	neighbour := s.create("exchange", exchangeConfig)
	const config = `{"name":"NAME","convention":"custom","dead_letter_queue":"NAME-foreign"}`

	testkit.Must(s.t, s.declare("topic", config, route("amq.fanout")).tryPlanBeside(neighbour))
	s.expectRefusal(s.declare("topic", config, route("NAME")).tryPlanBeside(neighbour), "allow_message_loss")
	testkit.Must(s.t, s.declare("topic", config, route("NAME"), allowMessageLoss).tryPlanBeside(neighbour))
}

func destroyKeepsAVHostWithMessages(s *site) {
	// The test kit creates the vhost, because it retries if a busy broker times out.
	server := s.vhost().broker
	name := rmqtest.VHost(s.t, server)
	own := s.declare("vhost", fmt.Sprintf(`{"name":%q}`, name))
	own.state = jsonValue(fmt.Sprintf(`{"id":%q,"name":%[1]q}`, name))
	testkit.Must(s.t, own.refresh(own.newProvider()))
	testkit.Must(s.t, own.planDestroy())

	_, err := rmqtest.Channel(s.t, server, name).QueueDeclare("foreign", true, false, false, false, nil)
	testkit.Must(s.t, err)
	rmqtest.Publish(s.t, server, name, "", "foreign", amqp091.Publishing{Body: []byte("kept")})
	planErr, applyErr := own.destroy()
	s.expectRefusal(planErr, "delete_non_empty")
	s.expectRefusal(applyErr, "delete_non_empty")

	own.mustApply(deleteNonEmpty)
	own.mustDestroy()
}
