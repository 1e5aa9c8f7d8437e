package rabbitmq

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// style is a way to configure a topic. It has attributes for all resources, and for two of them.
type style struct{ name, all, topic, deadLetter string }

const acceptsClassic = `acknowledge_warnings = ["in_place_on_classic"]` + "\n"

var (
	standard  = style{}
	viaPolicy = style{name: "settings_via policy", all: `settings_via = "policy"`}
	limited   = style{name: "limits", topic: "max_length = 5000\nmessage_ttl = \"1d\"", deadLetter: `retention = "14d"`}
	aceMQ     = style{name: "acemq", all: `convention = "acemq"`}
	shove     = style{name: "shove", all: `convention = "shove"`, topic: acceptsClassic}
	queuey    = style{name: "queuey", all: `convention = "queuey"`, topic: acceptsClassic}
	rabbitKit = style{
		name: "rabbitkit", all: `convention = "rabbitkit"`,
		topic: acceptsClassic + `queue_type = "classic"`, deadLetter: `work_queue_type = "classic"`,
	}
)

// with returns a topic with a dead-letter queue, and with the queues of these roles. Retries wait longer than the test.
func (s style) with(needed ...topology.Role) string {
	resources := s.resource("dead_letter_queue", "topic = \"NAME\"\n"+s.deadLetter)
	attributes := s.topic + `
name              = "NAME"
dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.NAME.name
bindings          = [{ exchange = "amq.direct", routing_key = "NAME" }]
`

	if slices.Contains(needed, parked) {
		resources += s.resource("parked_queue", `topic = "NAME"`)
		attributes += "parked_queue = redeliver_rabbitmq_parked_queue.NAME.name\npark = \"publish\"\n"
	}
	if slices.Contains(needed, hold) {
		resources += s.resource("hold_ladder", "topic = \"NAME\"\ndelays = [\"1h\"]")
		attributes += "hold_queues = redeliver_rabbitmq_hold_ladder.NAME.queues\n"
		attributes += `retry = { strategy = "republish", max_retries = 1 }`
	} else {
		attributes += `retry = { delays = ["5s", "30s", "2m"], max_retries = 3 }`
	}
	return resources + s.resource("topic", attributes)
}

// resource has a timeout, so that a repair that hangs fails its change and not the whole search.
func (s style) resource(kind, attributes string) string {
	const format = "resource \"redeliver_rabbitmq_%s\" \"NAME\" {\n%s\n%s\ntimeouts = { update = \"4m\" }\n}\n"
	return fmt.Sprintf(format, kind, s.all, attributes)
}

func (s style) of(role topology.Role, c change) change {
	c.Name = s.name + ": " + c.Name
	c.Resources = s.with(role)
	return c
}

// commonChanges has one change of each kind, for the topics that are not standard.
func commonChanges() []change {
	return []change{
		argument{key: "x-max-length", value: 500, effect: "at most 500 messages"}.on(work),
		policy{definition: table{"message-ttl": 1000}, effect: "after 1s", prove: expires}.on(dead, operatorPolicy),
		managed(dead, "deleted", "are lost", queue.remove, stores(0)),
		managed(work, "binding deleted", "do not reach", removeRoute, stores(0)),
		duplicating(dead, work),
	}
}

func conventionChanges() (changes []change) {
	for _, s := range []style{viaPolicy, aceMQ, shove, queuey, rabbitKit} {
		for _, c := range commonChanges() {
			changes = append(changes, s.of(work, c))
		}
	}

	shorter := argument{key: "x-message-ttl", value: 1000, effect: "wait 1s instead of 1h", prove: expires}
	for _, s := range []style{aceMQ, shove, rabbitKit} {
		changes = append(changes, s.of(hold, shorter.on(hold)), s.of(hold, duplicating(hold, work)))
	}

	removeOwnPolicy := func(q queue) { q.v.request(q.t, http.MethodDelete, "policies", "redeliver:"+q.name, nil) }
	removeReturnRoute := func(q queue) {
		for _, b := range q.next().bindings() {
			if b != q.next().route() {
				q.unbind(b)
			}
		}
	}

	setOwnPolicy := func(definition table) func(queue) {
		return func(q queue) {
			q.v.request(q.t, http.MethodPut, "policies", "redeliver:"+q.name, table{
				"pattern": "^" + regexp.QuoteMeta(q.name) + "$", "apply-to": "queues", "priority": 1000, "definition": definition,
			})
		}
	}
	lowerLimit := setOwnPolicy(table{"max-length": 2, "message-ttl": day})

	// The manifest does not state the retention, so verify cannot tell its drift from an edit.
	shorterRetention := managed(dead, "retention lowered", "after 1s", setOwnPolicy(table{"message-ttl": 1000}), expires)
	shorterRetention.Verify = passes

	return append(changes,
		limited.of(work, managed(work, "own policy deleted", "without bound", removeOwnPolicy, nil)),
		limited.of(work, managed(work, "limit lowered", "at most 2 messages", lowerLimit, nil)),
		limited.of(dead, shorterRetention),
		limited.of(work, managed(dead, "deleted", "are lost", queue.remove, stores(0))),
		viaPolicy.of(work, managed(work, "own policy deleted", "discarded", removeOwnPolicy, missesNext)),
		viaPolicy.of(hold, managed(hold, "own policy deleted", "stay in the queue", removeOwnPolicy, nil)),
		aceMQ.of(hold, managed(hold, "return route deleted", "retries are lost", removeReturnRoute, missesNext)))
}
