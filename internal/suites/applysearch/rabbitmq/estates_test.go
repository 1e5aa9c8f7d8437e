package rabbitmq_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"pgregory.net/rapid"

	search "github.com/redeliver/terraform-provider-redeliver/internal/suites/applysearch"
)

// The resource types.
const (
	topicType       = "redeliver_rabbitmq_topic"
	dlqType         = "redeliver_rabbitmq_dead_letter_queue"
	parkedType      = "redeliver_rabbitmq_parked_queue"
	ladderType      = "redeliver_rabbitmq_hold_ladder"
	exchangeType    = "redeliver_rabbitmq_exchange"
	bindingType     = "redeliver_rabbitmq_binding"
	policyType      = "redeliver_rabbitmq_policy"
	vhostType       = "redeliver_rabbitmq_vhost"
	userType        = "redeliver_rabbitmq_user"
	permissionsType = "redeliver_rabbitmq_permissions"
)

// Addresses with a fixed role. A topic's own resources have its label, such as "orders".
const (
	orders       = topicType + ".orders"
	events       = exchangeType + ".events"
	sharedDLX    = exchangeType + ".dlx"
	sharedDLQ    = dlqType + ".failed"
	extraBinding = bindingType + ".extra"
	managedVHost = vhostType + ".main"
	user         = userType + ".app"
)

// The keys of [search.Estate.Setup].
const (
	withoutAMQP = "without_amqp"
	// secondVHost creates a vhost to which the estate can move.
	secondVHost = "second_vhost"
	// partnerPublishes binds another team's exchange to the queue of orders.
	partnerPublishes = "partner_publishes"
	// partnerConsumes binds another team's queue to events.
	partnerConsumes = "partner_consumes"
	// partnerRetries is the key with which another team's hold queue dead-letters to events.
	partnerRetries = "partner_retries"
	// partnerPolicy adds another team's policy on the queue "orders".
	partnerPolicy = "partner_policy"
	// publishesByName adds publishers that use the default exchange.
	publishesByName = "publishes_by_name"
	// silentJob adds a rare job that publishes to the first name of the queue of orders.
	silentJob = "silent_job"
	// hostPolicy is "policies" or "operator-policies". It limits the length of every queue, as Amazon MQ does.
	hostPolicy = "host_policy"
	// foreignConsumers replaces the library with a client that does not release a waiting message for a migration.
	foreignConsumers = "foreign_consumers"
)

const (
	deadLetterExchange = "x-dead-letter-exchange"
	deadLetterKey      = "x-dead-letter-routing-key"
	custom             = `"custom"`
	shortDelays        = `["200ms", "400ms"]`
)

// estate builds a configuration. Every routing key is a literal with one destination, so that a message must arrive
// exactly once.
type estate struct{ search.Estate }

func newEstate() estate {
	return estate{search.Estate{
		Resources: map[string]search.Attributes{events: {"name": `"events"`, "type": `"topic"`}},
		Setup:     map[string]string{},
	}}
}

func (e estate) set(address, attribute, value string) estate {
	e.Estate = e.With(search.Change{Address: address, Attribute: attribute, Value: value})
	return e
}

func (e estate) with(key, value string) estate {
	e.Setup = maps.Clone(e.Setup)
	e.Setup[key] = value
	return e
}

func labelOf(address string) string { return address[strings.Index(address, ".")+1:] }

// family returns the addresses of the queues that have the same label as this resource.
func family(e search.Estate, address string) []string {
	return slices.DeleteFunc(e.Addresses(topicType, dlqType, parkedType, ladderType), func(other string) bool {
		return labelOf(other) != labelOf(address)
	})
}

// bindings returns a list of bindings from an exchange, which is an expression.
func bindings(exchange string, keys ...string) string {
	var list []string
	for _, key := range keys {
		list = append(list, fmt.Sprintf("{ exchange = %s, routing_key = %q }", exchange, key))
	}
	return "[" + strings.Join(list, ", ") + "]"
}

func deadLetterTo(exchange, key string) string {
	return fmt.Sprintf("{ %q = %s, %q = %q }", deadLetterExchange, exchange, deadLetterKey, key)
}

func (e estate) topic(label, convention string) search.Attributes {
	e.Resources[topicType+"."+label] = search.Attributes{
		"name": search.Quote(label), "convention": convention, "bindings": bindings(events+".name", "to."+label),
		"retry.delays": shortDelays,
	}
	return e.Resources[topicType+"."+label]
}

// named adds a topic and its dead-letter queue under a named convention.
func (e estate) named(label, convention string) estate {
	e.Resources[dlqType+"."+label] = search.Attributes{
		"topic": search.Quote(label), "convention": search.Quote(convention),
	}
	topic := e.topic(label, search.Quote(convention))
	topic["dead_letter_queue"] = dlqType + "." + label + ".name"
	if convention == "rabbitkit" {
		topic["retry.last_delay_repeats"] = "true"
	}
	return e
}

func (e estate) parked(label string) estate {
	topic, queue := e.Resources[topicType+"."+label], search.Attributes{}
	if queue["convention"] = topic["convention"]; topic["convention"] == custom {
		queue["name"] = search.Quote(label + ".unreadable")
	} else {
		queue["topic"] = topic["name"]
	}
	e.Resources[parkedType+"."+label], topic["parked_queue"] = queue, parkedType+"."+label+".name"
	return e
}

// ladder adds hold queues that consumers publish to.
func (e estate) ladder(label string) estate {
	topic := e.Resources[topicType+"."+label]
	ladder := search.Attributes{"convention": topic["convention"], "topic": topic["name"], "delays": shortDelays}
	if topic["convention"] == custom {
		ladder = search.Attributes{
			"convention": custom, "name": search.Quote(label + ".wait"), "delays": `["300ms"]`,
			"extra_arguments": deadLetterTo(`""`, label),
		}
	}
	e.Resources[ladderType+"."+label] = ladder
	topic["hold_queues"], topic["retry.strategy"] = ladderType+"."+label+".queues", `"republish"`
	delete(topic, "retry.delays")
	return e
}

// custom adds a topic that shares a dead-letter exchange and queue with the other custom topics.
func (e estate) custom(label string) estate {
	e.Resources[sharedDLX] = search.Attributes{"name": `"dlx"`, "type": `"direct"`}
	e.Resources[sharedDLQ] = search.Attributes{
		"convention": custom, "name": `"failed"`, "bindings": bindings(sharedDLX+".name", "dead.orders", "dead.mail"),
	}
	topic := e.topic(label, custom)
	topic["dead_letter_queue"] = sharedDLQ + ".name"
	topic["extra_arguments"] = deadLetterTo(sharedDLX+".name", "dead."+label)
	return e
}

// loop adds a custom topic that dead-letters to a hold queue, which dead-letters back.
func (e estate) loop(label string) estate {
	e.custom(label).ladder(label)
	exchange, topic := exchangeType+"."+label, e.Resources[topicType+"."+label]
	e.Resources[exchange] = search.Attributes{"name": search.Quote(label + ".retry"), "type": `"direct"`}
	e.Resources[ladderType+"."+label]["bindings"] = bindings(exchange+".name", "wait."+label)
	topic["extra_arguments"] = deadLetterTo(exchange+".name", "wait."+label)
	topic["retry.strategy"] = `"dead_letter_loop"`
	return e
}

// binding adds a binding resource from events to orders.
func (e estate) binding() estate {
	e.Resources[extraBinding] = search.Attributes{
		"source": events + ".name", "destination": orders + ".name", "routing_key": `"extra"`,
	}
	return e
}

func drawEstate(t *rapid.T) search.Estate {
	e := newEstate()
	convention := search.Pick(t, "redeliver", "redeliver", "redeliver", "redeliver", "custom", "custom", "custom",
		"custom", "custom", "shove", "shove", "acemq", "rabbitkit", "queuey")
	e.drawTopic(t, "orders", convention)
	if search.Chance(t, 35) {
		e.drawTopic(t, "mail", convention)
		if convention != "custom" && search.Chance(t, 20) {
			e.Resources[topicType+".mail"]["dead_letter_queue"] = dlqType + ".orders.name"
		}
	}
	topic := e.Resources[orders]
	if convention == "custom" && topic["retry.strategy"] != `"dead_letter_loop"` && topic["settings_via"] == "" &&
		search.Chance(t, 60) {
		e.policies()
	}
	for _, address := range e.Addresses() {
		if search.Chance(t, 4) {
			e.Resources[address]["lifecycle.create_before_destroy"] = "true"
		}
	}
	if search.Chance(t, 15) {
		e.Setup[withoutAMQP] = "true"
	}
	if e.Resources[orders]["sequence_shards"] == "" {
		e.drawSurroundings(t)
	}
	if search.Chance(t, 20) {
		e.Setup[publishesByName] = "true"
	}
	if e.Resources[managedVHost] == nil && search.Chance(t, 30) {
		e.Setup[hostPolicy] = search.Pick(t, "policies", "operator-policies")
		for _, attributes := range e.Resources {
			if attributes["settings_via"] != "" && e.Setup[hostPolicy] == "policies" {
				attributes["merge_policy"] = "true"
			}
		}
	}

	staysInOneVHost := e.Resources[managedVHost] == nil && e.Setup[secondVHost] == ""
	if staysInOneVHost && search.Chance(t, 30) {
		e = e.subscriber()
	}
	if staysInOneVHost && e.Resources[orders]["sequence_shards"] == "" && search.Chance(t, 10) {
		e.Setup[silentJob] = "true"
	}

	// Other edits must keep the limits.
	if search.Chance(t, 20) {
		e.Resources[orders]["max_length"] = "200000"
		for _, address := range e.Addresses(dlqType) {
			e.Resources[address]["retention"] = `"14d"`
		}
	}
	return e.Estate
}

func (e estate) drawTopic(t *rapid.T, label, convention string) {
	loops := convention == "custom" && search.Chance(t, 45)
	switch {
	case loops:
		e.loop(label)
	case convention == "custom":
		e.custom(label)
	default:
		e.named(label, convention)
	}
	topic := e.Resources[topicType+"."+label]
	switch {
	case loops, convention == "queuey":
	case search.Chance(t, 55):
		e.ladder(label)
	case search.Chance(t, 35):
		topic["sequenced"] = "true"
		if convention == "shove" {
			topic["sequence_shards"] = "2"
		}
	}
	if ladder := e.Resources[ladderType+"."+label]; convention == "custom" && ladder != nil && search.Chance(t, 50) {
		ladder["extra_arguments"] = deadLetterTo(events+".name", "to."+label)
	}
	if convention == "custom" && search.Chance(t, 40) {
		topic["queue_type"] = `"quorum"`
	}
	if slices.Contains([]string{"redeliver", "acemq", "custom"}, convention) && search.Chance(t, 30) {
		e.parked(label)
	}
	migrate, policy := search.Chance(t, 60), search.Chance(t, 20)
	for _, address := range append(family(e.Estate, topicType+"."+label), family(e.Estate, sharedDLQ)...) {
		if !migrate && search.TypeOf(address) != ladderType {
			e.Resources[address]["on_argument_change"] = `"replace"`
		}
		if policy {
			e.Resources[address]["settings_via"] = `"policy"`
		}
	}
}

// drawSurroundings adds bindings, a user, and either another team's objects or a choice of vhost.
func (e estate) drawSurroundings(t *rapid.T) {
	keys := []string{"to.orders"}
	if search.Chance(t, 45) {
		e.binding()
		keys = append(keys, "extra", "extra")
	}
	if search.Chance(t, 10) {
		e.Resources[user] = search.Attributes{"name": `"${local.vhost}-app"`}
		e.Resources[permissionsType+".app"] = search.Attributes{"user": user + ".name", "grants": grants(`"consumer"`)}
	}
	switch search.Pick(t, "second vhost", "managed vhost", "", "", "", "", "", "") {
	case "second vhost":
		e.Setup[secondVHost] = "true"
		return
	case "managed vhost":
		for _, address := range e.Addresses() {
			if address != user {
				e.Resources[address]["vhost"] = managedVHost + ".name"
			}
		}
		e.Resources[managedVHost] = search.Attributes{"name": "local.vhost"}
	default:
		if search.Chance(t, 10) {
			e.Setup[partnerPolicy], e.Resources[orders]["merge_policy"] = "true", "true"
			e.Resources[orders]["settings_via"] = `"policy"`
		}
	}
	for _, key := range []string{partnerPublishes, partnerConsumes} {
		if search.Chance(t, 55) {
			e.Setup[key] = "true"
		}
	}
	if search.Chance(t, 35) {
		e.Setup[partnerRetries] = search.Pick(t, keys...)
	}
}

func grants(roles string) string {
	return "[{ manifest = " + orders + ".manifest, roles = [" + roles + "] }]"
}
