package rmqplan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// These checks find settings that RabbitMQ accepts, and that do not do what they seem to.

// checkSlips checks the resource's argument names, and the length of a new topic's name.
func (r Resource) checkSlips() Findings {
	q := r.Objects.Queues[0]
	found := checkSpelling(q.Name, slices.DeleteFunc(rmqtopology.QueueMisspellings(r.Extra),
		func(m rmqtopology.Misspelling) bool { return slices.Contains(r.Ignore, m.Key) }))
	const queueySuffix = ".deferred.2147483647"
	excess := len(q.Name+queueySuffix) - rmqtopology.MaxNameBytes
	if r.Convention == topology.Queuey && r.Spec != nil && r.isNew(q) && excess > 0 {
		found = append(found, newRefusal("Invalid topic", fmt.Sprintf("The queuey library adds up to %q to the topic's "+
			"name for a hold queue, and RabbitMQ allows %d bytes. Shorten the name by %d.",
			queueySuffix, rmqtopology.MaxNameBytes, excess)).At("name"))
	}
	return found
}

// checkSpelling warns of the misspelled arguments of a queue or an exchange.
func checkSpelling(name string, misspellings []rmqtopology.Misspelling) (found Findings) {
	for _, m := range misspellings {
		found = append(found, newWarning(fmt.Sprintf("Argument %q has no effect", m.Key),
			fmt.Sprintf("RabbitMQ stores it on %q, and ignores it. Did you mean %q?", name, m.Known)).At("extra_arguments"))
	}
	return found
}

// BindingKey is a new binding, and what decides whether its key works.
type BindingKey struct {
	Binding rmqtopology.Binding
	// Attribute is "bindings" for an element of that attribute, and "routing_key" for a binding resource.
	Attribute string
	// ExchangeType and Version are "" if they are not known.
	ExchangeType, Version string
}

// From hashLimitSince, a key on a topic exchange may have at most maxHashes words that are "#".
const (
	hashLimitSince = "4.3.5"
	maxHashes      = 2
)

// check refuses a key that RabbitMQ refuses. It warns if the exchange routes by arguments that the binding cannot have.
func (k BindingKey) check() Findings {
	b := k.Binding
	if k.ExchangeType == "headers" {
		return newWarning(fmt.Sprintf("Queue %q gets every message of a headers exchange", b.Destination), fmt.Sprintf(
			"Exchange %q routes by a binding's arguments. An element of bindings has none, because Terraform drops an "+
				"arguments key there. To select messages by their headers, use a redeliver_rabbitmq_binding with arguments.",
			b.Source),
		).At(k.Attribute).When(k.Attribute == "bindings")
	}

	hashes := slices.DeleteFunc(strings.Split(b.RoutingKey, "."), func(word string) bool { return word != "#" })
	isLimited := k.ExchangeType == "topic" && rmqtopology.AtLeast(k.Version, hashLimitSince)
	return newRefusal("RabbitMQ refuses the routing key", fmt.Sprintf("The key %q on topic exchange %q has %d wildcards "+
		`"#", and RabbitMQ %s allows %d. Remove one, or use several bindings with "*".`,
		b.RoutingKey, b.Source, len(hashes), k.Version, maxHashes)).At(k.Attribute).When(isLimited && len(hashes) > maxHashes)
}
