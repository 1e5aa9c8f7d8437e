package rabbitmq

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/suites/driftsearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
)

const day = 24 * 60 * 60 * 1000

// argument is a change of one argument. The configuration owns all arguments, so one with an effect is managed.
type argument struct {
	key string
	// value is nil for an argument that is removed.
	value  any
	roles  roles
	effect string
	prove  func(queue)
	// unstated is the verdict on a queue other than the work queue, if the manifest cannot know its argument.
	unstated driftsearch.Verdict
	// isClassic selects a convention with classic queues.
	isClassic bool
}

const (
	warns  = driftsearch.Warns
	passes = driftsearch.Passes
)

var arguments = []argument{
	{key: "x-message-ttl", value: 1000, roles: roles{work}, effect: "dead-letters messages after 1s", prove: expires},
	{
		key: "x-message-ttl", value: 1000, roles: roles{dead}, effect: "deletes dead letters after 1s",
		prove: expires, unstated: warns,
	},
	{
		key: "x-message-ttl", value: 1000, roles: roles{parked}, effect: "deletes parked messages after 1s",
		prove: expires, unstated: warns,
	},
	{key: "x-message-ttl", value: 7 * day, roles: roles{dead}, effect: "deletes dead letters after 7d", unstated: passes},
	{key: "x-message-ttl", value: 1000, roles: roles{hold}, effect: "wait 1s instead of 1h", prove: expires},
	{key: "x-message-ttl", roles: roles{hold}, effect: "stay in the queue"},
	{key: "x-expires", value: day, roles: allRoles, effect: "with its messages after it is unused", prove: vanishesUnused},
	{key: "x-max-length", value: 2, roles: allRoles, effect: "at most 2 messages", prove: overflows, unstated: warns},
	{key: "x-max-length-bytes", value: 20, roles: allRoles, effect: "at most 20 bytes", prove: overflows, unstated: warns},
	{key: "x-overflow", value: "drop-head", roles: roles{work, hold}, effect: "at-most-once"},
	{key: "x-overflow", value: "reject-publish-dlx", roles: roles{work}, effect: "removes its oldest", prove: dropsHead},
	{key: "x-overflow", roles: roles{work, hold}, effect: "at-most-once"},
	{key: "x-overflow", value: "reject-publish", roles: failureRoles, effect: "a full queue", unstated: passes},
	{key: "x-dead-letter-exchange", value: "amq.topic", roles: roles{work, hold}, effect: `go to exchange "amq.topic"`},
	{key: "x-dead-letter-exchange", value: "amq.topic", roles: failureRoles, effect: "go to exchange", unstated: passes},
	{key: "x-dead-letter-routing-key", value: "wrong", roles: roles{work, hold}, effect: `routed by "wrong"`},
	{key: "x-dead-letter-routing-key", roles: roles{work, hold}, effect: "their own routing key"},
	{key: "x-dead-letter-strategy", value: "at-most-once", roles: roles{work, hold}, effect: "message is lost"},
	{key: "x-dead-letter-strategy", roles: roles{work, hold}, effect: "a message is lost"},
	{
		key: "x-delivery-limit", value: 1, roles: roles{work, dead, parked}, effect: "after 1 redeliver",
		prove: leavesAfterOneRedelivery,
	},
	{key: "x-delivery-limit", roles: roles{work, dead}, effect: "redeliver"},
	{key: "x-single-active-consumer", value: true, roles: allRoles, effect: "one consumer", unstated: passes},
	{key: "x-max-priority", value: 5, roles: roles{work}, effect: "overtake", prove: overtakes, isClassic: true},
	{key: "x-quorum-initial-group-size", value: 1, roles: roles{work, dead}, effect: "replica", unstated: passes},
	{key: "x-quorum-target-group-size", value: 1, roles: roles{work}, effect: "replica"},
	{key: "x-consumer-timeout", value: 600_000, roles: roles{work}, effect: "unacknowledged message after 10m"},
	{key: "x-consumer-disconnected-timeout", value: 1000, roles: roles{work}, effect: "requeues"},
	{key: "x-delayed-retry-type", value: "all", roles: roles{work}, effect: "returned message"},
	{key: "x-delayed-retry-min", value: 1000, roles: roles{work}, effect: "delayed retry"},
	{key: "x-delayed-retry-max", value: 1000, roles: roles{work}, effect: "delayed retry"},
	{key: "x-of-a-plugin", value: "on", roles: roles{work, dead}, effect: "unknown", unstated: passes},
	{key: "x-queue-leader-locator", value: "balanced", roles: allRoles},
	{key: "x-queue-master-locator", value: "client-local", roles: roles{work}, isClassic: true},
	{key: "x-queue-mode", value: "lazy", roles: roles{work, dead}, isClassic: true},
	{key: "x-queue-version", value: 2, roles: roles{work}, isClassic: true},
}

func argumentChanges(broker *rmqtest.Broker, offered []string) (changes []change) {
	notInForms := map[string]bool{"x-of-a-plugin": true, "x-consumer-timeout": rmqtest.HasVersion(broker, "3.12")}

	for _, a := range arguments {
		if notInForms[a.key] || slices.Contains(offered, "argument "+a.key) {
			for _, role := range a.roles {
				changes = append(changes, a.on(role))
			}
		}
	}
	return changes
}

func (a argument) on(role topology.Role) change {
	name := fmt.Sprint(a.key, "=", a.value)
	if a.value == nil {
		name = "without " + a.key
	}

	c := managed(role, name, a.effect, recreate(set(table{a.key: a.value})), a.prove)
	c.Settings = []string{"argument " + a.key}
	if role != work {
		c.Verify = a.unstated
	}
	if a.effect == "" {
		c.Kind = drift.KindTolerated
	}
	if a.isClassic {
		c.Resources = rabbitKit.with(role)
	}
	return c
}

// managed returns a change after whose repair the queue's route must deliver each message once.
func managed(role topology.Role, name, effect string, act, prove func(queue)) change {
	return change{
		Name: string(role) + " " + name, Kind: drift.KindManaged, Resources: standard.with(role), Effect: effect,
		Make: on(role, act), Prove: on(role, prove), Check: on(role, stores(1)),
	}
}

var (
	asClassic       = set(table{"x-queue-type": "classic", "x-delivery-limit": nil, "x-dead-letter-strategy": nil})
	withoutRoute    = set(table{"x-dead-letter-exchange": nil, "x-dead-letter-routing-key": nil})
	streamArguments = table{
		"x-queue-type": "stream", "x-max-age": "1D", "x-initial-cluster-size": 1,
		"x-stream-max-segment-size-bytes": 1_000_000, "x-stream-filter-size-bytes": 32,
	}
)

func asStream(d *declaration) { d.Arguments = streamArguments }

func autoDelete(d *declaration) { d.AutoDelete = true }

func transient(d *declaration) { d.Durable = false }

// typeChanges gives each queue another type, or other properties.
func typeChanges(broker *rmqtest.Broker) (changes []change) {
	for _, role := range allRoles {
		classic := managed(role, "classic", "classic queue", recreate(asClassic), countsNoDeliveries)
		classic.Check = on(role, stores(1), wasNotTold("20 redeliveries"))

		deleting := managed(role, "auto-delete", "last consumer", nil, vanishesWithItsConsumer)
		deleting.Make = on(role, recreate(asClassic, autoDelete), func(q queue) {
			rmqtest.Publish(q.t, q.v.broker, q.v.name, "", q.name, slices.Repeat([]amqp091.Publishing{order}, 95)...)
		})

		stream := managed(role, "stream", "stream", recreate(asStream), func(q queue) { q.awaitDepth(backlog) })
		for key := range maps.Keys(streamArguments) {
			stream.Settings = append(stream.Settings, "argument "+key)
		}

		changes = append(changes, classic, deleting, stream)
		if !rmqtest.HasVersion(broker, "4.3") { // which refuses transient queues
			changes = append(changes, managed(role, "transient", "restart", recreate(asClassic, transient), nil))
		}
	}

	exclusive := managed(work, "exclusive", "one connection", func(q queue) {
		q.remove()
		_, err := q.connect().QueueDeclare(q.name, false, false, true, false, nil)
		testkit.Must(q.t, err)
		q.fill()
	}, nil)
	exclusive.Refusal = "exclusive"
	exclusive.Follow = on(work, queue.disconnect, queue.awaitDeletion)

	return append(changes, exclusive,
		managed(work, "without a dead-letter route", "discarded", recreate(withoutRoute), missesNext),
		managed(hold, "without a dead-letter route", "discarded", recreate(withoutRoute), missesNext))
}

func wasNotTold(falsehood string) func(queue) {
	return func(q queue) {
		if strings.Contains(q.topic.Said, falsehood) {
			q.t.Errorf("D2: the plan says %q:\n%s", falsehood, q.topic.Said)
		}
	}
}

// wrongKeyChanges lets messages take a key without a route. Their queue keeps them, where no consumer can reach them.
func wrongKeyChanges() (changes []change) {
	for _, role := range (roles{work, hold}) {
		c := managed(role, "wrong key that messages took", "routed by", func(q queue) {
			recreate(set(table{"x-dead-letter-routing-key": q.topic.Name + "-wrong"}))(q)
		}, missesNext)

		c.Check = on(role, func(q queue) { q.next().awaitDepth(2 * backlog) }, reachesNext)
		changes = append(changes, c)
	}
	return changes
}

func deletions() (changes []change) {
	for _, role := range allRoles {
		changes = append(changes, managed(role, "deleted", "are lost", queue.remove, stores(0)))
	}
	return changes
}

// consumerChanges subscribes another application. On a hold queue, it takes the retries.
func consumerChanges() []change {
	subscribe := func(q queue) {
		_, err := q.connect().Consume(q.name, "", true, false, false, false, nil)
		testkit.Must(q.t, err)
		q.awaitConsumers(1)
	}
	isEmptied := func(q queue) { q.awaitDepth(0) }

	return []change{
		{
			Name: "hold consumer", Kind: drift.KindHazard, Resources: standard.with(hold), Effect: "consumer",
			Verify: driftsearch.Fails, // as in earlier releases
			Make:   on(hold, subscribe), Prove: on(hold, isEmptied),
			Follow: on(hold, queue.disconnect, func(q queue) { q.awaitConsumers(0) }),
		},
		{Name: "work consumer", Kind: drift.KindTolerated, Make: on(work, subscribe, isEmptied)},
		{Name: "dead_letter consumer", Kind: drift.KindTolerated, Make: on(dead, subscribe, isEmptied)},
	}
}

// awaitConsumers waits for the statistics of the management API.
func (q queue) awaitConsumers(n int) {
	testkit.WaitFor(q.t, func() (bool, string) {
		var shown struct {
			Consumers int        `json:"consumers"`
			Details   []struct{} `json:"consumer_details"`
		}
		testkit.Must(q.t, json.Unmarshal(q.v.request(q.t, http.MethodGet, "queues", q.name, nil), &shown))
		return shown.Consumers == n && len(shown.Details) == n, fmt.Sprint(shown.Consumers, " consumers")
	})
}
