package rabbitmq

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

const (
	work   = topology.RoleWork
	hold   = topology.RoleHold
	dead   = topology.RoleDeadLetter
	parked = topology.RoleParked
)

type roles = []topology.Role

var (
	allRoles     = roles{work, hold, dead, parked}
	failureRoles = roles{dead, parked}
)

// backlog is the number of messages in each queue.
const backlog = 5

// table is a JSON object of the management API.
type table = map[string]any

// vhost is the broker of one workspace.
type vhost struct {
	broker *rmqtest.Broker
	name   string
	// owner is the test that outlives the steps.
	owner *testing.T

	mu sync.Mutex
	// clients has the connection of another application, by topic.
	clients map[string]*amqp091.Connection
}

func openVHost(t *testing.T, broker *rmqtest.Broker) *vhost {
	return &vhost{broker: broker, name: rmqtest.VHost(t, broker), owner: t, clients: map[string]*amqp091.Connection{}}
}

func (v *vhost) Config() string {
	return fmt.Sprintf("provider \"redeliver\" {\nrabbitmq = { vhost = %q }\n}", v.name)
}

func (v *vhost) Env() []string {
	return []string{
		"REDELIVER_RABBITMQ_ENDPOINTS=" + v.broker.ManagementURL(),
		"REDELIVER_RABBITMQ_AMQP_ENDPOINTS=amqp://" + v.broker.Address(),
		"REDELIVER_RABBITMQ_USERNAME=" + v.broker.Username(),
		"REDELIVER_RABBITMQ_PASSWORD=" + v.broker.Password(),
	}
}

func (v *vhost) Fill(t *testing.T, tp *topic) {
	for _, q := range v.queues(t, tp) {
		q.fill()
	}
}

func (v *vhost) Count(t *testing.T, tp *topic) (count int) {
	for _, q := range v.queues(t, tp) {
		live, err := q.channel().QueueDeclarePassive(q.name, true, false, false, false, nil)
		if refusal, ok := errors.AsType[*amqp091.Error](err); ok && refusal.Code == amqp091.NotFound {
			continue
		}

		testkit.Must(t, err)
		count += live.Messages
	}
	return count
}

// request calls the management API for /api/COLLECTION/VHOST/REST.
func (v *vhost) request(t *testing.T, method, collection, rest string, body any) []byte {
	t.Helper()
	status, answer := rmqtest.Request(t, v.broker, method, "/api/"+collection+"/"+v.name+"/"+rest, body)
	if status >= http.StatusMultipleChoices {
		t.Fatalf("%s %s/%s: %d %s", method, collection, rest, status, answer)
	}
	return answer
}

// send publishes a backlog, and returns how many messages the broker confirmed, routed or not.
func (v *vhost) send(t *testing.T, exchange, key string, message amqp091.Publishing) (confirmed int) {
	ch := rmqtest.Channel(t, v.broker, v.name)
	testkit.Must(t, ch.Confirm(false))

	for range backlog {
		confirm, err := ch.PublishWithDeferredConfirm(exchange, key, false, false, message)
		if err == nil && confirm.Wait() {
			confirmed++
		}
	}
	return confirmed
}

var order = amqp091.Publishing{Body: []byte("0123456789"), DeliveryMode: amqp091.Persistent}

// queue is one queue of a topic, during one step.
type queue struct {
	t     *testing.T
	v     *vhost
	topic *topic
	role  topology.Role
	name  string
	// exchange and key are the route of the queue's publishers.
	exchange, key string
}

func (v *vhost) queues(t *testing.T, tp *topic) map[topology.Role]queue {
	var m topology.Manifest
	testkit.Must(t, json.Unmarshal([]byte(tp.Manifest), &m))

	// The manifest of a custom topic names the default exchange, but the broker's dead letters take this route.
	if m.Convention == topology.Custom {
		m.DeadLetter.Exchange, _ = m.WorkQueue.Arguments["x-dead-letter-exchange"].(string)
		m.DeadLetter.RoutingKey, _ = m.WorkQueue.Arguments["x-dead-letter-routing-key"].(string)
	}

	targets := map[topology.Role]*topology.ManifestTarget{
		work:   {ManifestQueue: m.WorkQueue, Exchange: "amq.direct", RoutingKey: tp.Name},
		dead:   m.DeadLetter,
		parked: m.Parked,
	}
	if len(m.HoldQueues) > 0 {
		targets[hold] = m.HoldTarget(m.HoldQueues[0])
	}

	queues := map[topology.Role]queue{}
	for role, target := range targets {
		if target != nil {
			queues[role] = queue{t, v, tp, role, target.Name, target.Exchange, target.RoutingKey}
		}
	}
	return queues
}

// on returns a step that acts on the queue of a role. Without an action, there is no step.
func on(role topology.Role, actions ...func(queue)) step {
	if actions[0] == nil {
		return nil
	}

	return func(t *testing.T, v *vhost, tp *topic) {
		for _, act := range actions {
			act(v.queues(t, tp)[role])
		}
	}
}

func (q queue) sibling(role topology.Role) queue { return q.v.queues(q.t, q.topic)[role] }

func (q queue) channel() *amqp091.Channel { return rmqtest.Channel(q.t, q.v.broker, q.v.name) }

func (q queue) depth() int { return rmqtest.Depth(q.t, q.v.broker, q.v.name, q.name) }

func (q queue) awaitDepth(n int) { rmqtest.WaitDepth(q.t, q.v.broker, q.v.name, q.name, n) }

func (q queue) fill() { q.v.send(q.t, "", q.name, order) }

func (q queue) purge() {
	_, err := q.channel().QueuePurge(q.name, false)
	testkit.Must(q.t, err)
}

func (q queue) remove() { q.v.request(q.t, http.MethodDelete, "queues", q.name, nil) }

// connect opens another application's channel, which stays open after the step.
func (q queue) connect() *amqp091.Channel {
	conn, err := amqp091.Dial(q.v.broker.AMQPURL(q.v.name))
	testkit.Must(q.t, err)
	q.v.owner.Cleanup(func() { _ = conn.Close() })

	q.v.mu.Lock()
	defer q.v.mu.Unlock()
	q.v.clients[q.topic.Name] = conn

	ch, err := conn.Channel()
	testkit.Must(q.t, err)
	return ch
}

func (q queue) disconnect() {
	q.v.mu.Lock()
	defer q.v.mu.Unlock()
	testkit.Must(q.t, q.v.clients[q.topic.Name].Close())
}

type binding struct {
	Source      string `json:"source"`
	Destination string `json:"destination"`
	Key         string `json:"routing_key"`
}

func (v *vhost) bindings(t *testing.T, collection, rest string) (bindings []binding) {
	testkit.Must(t, json.Unmarshal(v.request(t, http.MethodGet, collection, rest, nil), &bindings))
	return slices.DeleteFunc(bindings, func(b binding) bool { return b.Source == "" })
}

func (v *vhost) bind(t *testing.T, bindings ...binding) {
	for _, b := range bindings {
		v.request(t, http.MethodPost, "bindings", "e/"+b.Source+"/q/"+b.Destination, table{"routing_key": b.Key})
	}
}

func (q queue) bindings() []binding { return q.v.bindings(q.t, "queues", q.name+"/bindings") }

// declaration is a queue or an exchange in the management API.
type declaration struct {
	Type       string `json:"type,omitempty"`
	Durable    bool   `json:"durable"`
	AutoDelete bool   `json:"auto_delete"`
	Internal   bool   `json:"internal,omitempty"`
	Arguments  table  `json:"arguments"`
}

// redeclare deletes a queue or an exchange, and declares it with other settings.
func (v *vhost) redeclare(t *testing.T, collection, name string, edits ...func(*declaration)) {
	var d declaration
	testkit.Must(t, json.Unmarshal(v.request(t, http.MethodGet, collection, name, nil), &d))
	for _, edit := range edits {
		edit(&d)
	}

	v.request(t, http.MethodDelete, collection, name, nil)
	v.request(t, http.MethodPut, collection, name, d)
}

// recreate returns an action that redeclares a queue, with its bindings and a new backlog.
func recreate(edits ...func(*declaration)) func(queue) {
	return func(q queue) {
		bindings := q.bindings()
		q.v.redeclare(q.t, "queues", q.name, edits...)
		q.v.bind(q.t, bindings...)
		q.fill()
	}
}

// set returns an edit of arguments, in which nil removes an argument.
func set(arguments table) func(*declaration) {
	return func(d *declaration) {
		for key, value := range arguments {
			d.Arguments[key] = value
			if value == nil {
				delete(d.Arguments, key)
			}
		}
	}
}
