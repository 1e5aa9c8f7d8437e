package commandsearch

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/config"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

type rabbitMQ struct {
	directory
	t                     *testing.T
	broker                *rmqtest.Broker
	nodes                 rmqtest.Nodes
	ch                    *amqp091.Channel
	vhost, user, password string
	m                     topology.Manifest
}

// newRabbitMQ has a dead-letter queue with a high delivery limit, with the broker's default one, or a classic one.
func newRabbitMQ(t *testing.T, s scenario) world {
	t.Helper()
	return newRabbitMQOn(t, s, rmqtest.Shared(t))
}

func newRabbitMQOn(t *testing.T, s scenario, nodes ...*rmqtest.Broker) *rabbitMQ {
	t.Helper()
	w := &rabbitMQ{t: t, broker: nodes[len(nodes)-1], nodes: nodes}
	w.vhost = rmqtest.VHost(t, w.broker)
	w.user, w.password = rmqtest.User(t, w.broker, w.vhost, "^$", ".*", ".*", "management")
	w.ch = rmqtest.Channel(t, w.broker, w.vhost)
	for _, topic := range []string{review, mails, orders} {
		spec := rmqtopology.Spec{
			Identity: rmqtopology.Identity{Topic: topic, VHost: w.vhost}, DeadLetterQueue: w.queue(deadLetters),
			Retry: topology.RetryPolicy{MaxRetries: 3, Delays: []time.Duration{time.Minute}},
		}
		if s.Variant > 0 {
			spec.Convention = topology.Shove
		}
		if s.Fault == fullTarget {
			spec.Extra = map[topology.Role]topology.Arguments{topology.RoleWork: {rmqtopology.ArgMaxLength: int64(targetLimit)}}
		}
		objects, err := spec.Build()
		testkit.Must(t, err)
		w.declare(objects, s)
		w.m, err = spec.Manifest()
		testkit.Must(t, err)
		w.directory = append(w.directory, w.m)
	}
	return w
}

func (w *rabbitMQ) declare(objects rmqtopology.Objects, s scenario) {
	for _, e := range objects.Exchanges {
		testkit.Must(w.t, w.ch.ExchangeDeclare(e.Name, e.Type, true, false, false, false, nil))
	}
	for _, q := range objects.Queues {
		if q.Role == topology.RoleDeadLetter && s.Variant == 1 {
			q.Arguments[rmqtopology.ArgQueueType] = string(rmqtopology.Quorum)
		}
		_, err := w.ch.QueueDeclare(q.Name, true, false, false, false, amqp091.Table(q.Arguments))
		testkit.Must(w.t, err)
	}
	for _, b := range objects.Bindings {
		testkit.Must(w.t, w.ch.QueueBind(b.Destination, b.RoutingKey, b.Source, false, nil))
	}
}

func (w *rabbitMQ) manifest() topology.Manifest { return w.m }
func (w *rabbitMQ) byName() []string            { return []string{w.queue(deadLetters), "--vhost", w.vhost} }

func (w *rabbitMQ) queue(topic string) string {
	if topic == deadLetters {
		return "failed-dlq"
	}
	return topic
}

func (w *rabbitMQ) env() []string {
	var urls []string
	for _, node := range w.nodes {
		urls = append(urls, node.ManagementURL())
	}
	return []string{
		config.EnvName("endpoints") + "=" + strings.Join(urls, ","),
		config.EnvName("amqp_endpoints") + "=amqp://" + strings.Join(w.nodes.Addresses(), ",amqp://"),
		config.EnvName("username") + "=" + w.user, config.EnvName("password") + "=" + w.password,
	}
}

func (w *rabbitMQ) store(letters []letter) {
	msgs := make([]amqp091.Publishing, len(letters))
	for i, l := range letters {
		styles := []amqp091.Table{
			{topology.HeaderDeath: []any{amqp091.Table{"queue": l.topic, "reason": "rejected", "count": int64(1)}}},
			{topology.HeaderFailedIn: l.topic},
			{"NServiceBus.FailedQ": l.topic, "NServiceBus.ExceptionInfo.Message": "declined"},
			{"MT-Fault-InputAddress": "rabbitmq://localhost/" + l.topic, "MT-Fault-Message": "declined"},
		}
		msgs[i] = amqp091.Publishing{MessageId: l.ID, Body: []byte(l.body()), Headers: styles[l.style%len(styles)]}
	}
	rmqtest.Publish(w.t, w.broker, w.vhost, "", w.queue(deadLetters), msgs...)
}

func (w *rabbitMQ) depth(topic string) int {
	q, err := w.ch.QueueDeclarePassive(w.queue(topic), true, false, false, false, nil)
	testkit.Must(w.t, err)
	return q.Messages
}

func (w *rabbitMQ) bodies(topic string) (bodies []string) {
	for _, d := range rmqtest.Drain(w.t, w.broker, w.vhost, w.queue(topic)) {
		bodies = append(bodies, string(d.Body))
	}
	return bodies
}

func (w *rabbitMQ) cause(f fault) func() {
	permit := func(write string) {
		path := "/api/permissions/" + url.PathEscape(w.vhost) + "/" + url.PathEscape(w.user)
		status, answer := rmqtest.Request(w.t, w.broker, http.MethodPut, path,
			map[string]string{"configure": "^$", "write": write, "read": ".*"})
		if status >= http.StatusBadRequest {
			w.t.Fatalf("PUT %s: %s", path, answer)
		}
	}
	switch f {
	case deniedWrite:
		permit("^$")
		return func() { permit(".*") }
	case fullTarget: // it is an argument of the queues, and stays
		return func() {}
	default:
		return nil
	}
}
