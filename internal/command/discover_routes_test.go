package command_test

import (
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

func TestTwoDeadLetterQueuesWithOneKey(t *testing.T) {
	b := byName(t, map[string]amqp091.Table{
		"mail":     {"x-dead-letter-exchange": "amq.topic", "x-dead-letter-routing-key": "dead"},
		"mail.dlq": nil,
		"ops.dlq":  nil,
	})
	ch := rmqtest.Channel(t, b.broker, b.vhost)
	bind := func(queue string) {
		if err := ch.QueueBind(queue, "dead", "amq.topic", false, nil); err != nil {
			t.Fatal(err)
		}
	}

	bind("mail.dlq")
	b.run("audit", "--vhost", b.vhost).exits(0)
	b.publish("mail.dlq", "a")
	b.change("replay", "mail.dlq", "--dry-run").exits(0).lacks("copies")

	bind("ops.dlq")
	b.run("audit", "--vhost", b.vhost).exits(1).says("duplicate-route:amq.topic", `"mail.dlq" and "ops.dlq"`)
	b.change("replay", "mail.dlq").exits(0).says("1 replayed", `queue "ops.dlq" receives copies`)
}

func TestReplyQueueIsNoTopic(t *testing.T) {
	b := byName(t, map[string]amqp091.Table{"mail": deadLettersTo("dead"), "jobs": nil, "dead": nil})
	ch := rmqtest.Channel(t, b.broker, b.vhost)
	reply := must(ch.QueueDeclare("", false, true, true, false, nil))(t)
	must(ch.QueueDeclare("", false, true, true, false, deadLettersTo("dead")))(t)

	b.run("status").says("2 topics").lacks("amq.gen-")
	b.run("status", reply.Name).says(reply.Name)
}
