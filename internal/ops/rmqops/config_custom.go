package rmqops

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclwrite"
	"github.com/zclconf/go-cty/cty"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/importconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/adopt"
)

var customTypes = map[topology.Role]string{
	topology.RoleWork: typeTopic, topology.RoleHold: typeLadder, topology.RoleDeadLetter: typeDeadLetter, topology.RoleParked: typeParked,
}

// queueSkipReason returns the reason why no resource can manage a queue, or "".
func (w *configWriter) queueSkipReason(name string) string {
	if reason := w.custom.Unmanageable(name); reason != "" {
		return reason
	}
	if importconfig.Text(name).AsString() != name {
		return "Terraform would change its name to Unicode form NFC"
	}
	var err error
	if role := w.custom.Role(name); role == topology.RoleWork {
		_, err = w.custom.Topic(name).Manifest()
	} else {
		_, err = w.custom.Queue(role, name).Build()
	}
	if err != nil {
		return strings.ReplaceAll(err.Error(), "\n", "; ")
	}
	return ""
}

// writeCustomQueues writes queues under the custom convention, which keeps their existing names and arguments, with
// their exchanges and bindings.
func (w *configWriter) writeCustomQueues(names []string) {
	w.writeExchanges(names)
	for _, name := range names {
		w.isManaged[destination{name: name}] = true
		w.addresses[destination{name: name}] = address{customTypes[w.custom.Role(name)], w.Label(name)}
	}
	bindingResources := w.separateBindings()
	for _, name := range names {
		w.Adopted = append(w.Adopted, name)
		q := w.custom.Queue(w.custom.Role(name), name)
		addr := w.addresses[destination{name: name}]
		body := w.Import(addr.kind, addr.label, importIDOf(rmqtopology.Identity{
			Topic: name, VHost: q.VHost, Convention: topology.Custom,
		}, ""))
		body.SetAttributeValue("name", importconfig.Text(name))
		body.SetAttributeValue("vhost", importconfig.Text(q.VHost))
		w.SetConvention(body, topology.Custom, "")
		if q.Type == rmqtopology.Quorum {
			body.SetAttributeValue("queue_type", importconfig.Text(string(q.Type)))
		}
		var acknowledged []string
		switch q.Role {
		case topology.RoleWork:
			t := w.custom.Topic(name)
			w.Topics = append(w.Topics, name)
			w.writeCustomTopic(body, t)
			acknowledged = rmqplan.ImportedWarnings(t.Spec)
		case topology.RoleHold:
			body.SetAttributeValue("delays", importconfig.Durations([]time.Duration{q.Delay}))
		}
		if len(q.Ignore) > 0 {
			body.SetAttributeValue("ignore_arguments", cty.TupleVal([]cty.Value{importconfig.Text(q.Ignore[0])}))
		}
		w.writeAcknowledged(body, acknowledged, q.Hazards)
		w.writeArguments(body, "extra_arguments", q.Arguments)
		writeLimits(body, q.Role, q.Limits)
		w.writeBindings(body, q.Bindings)
		var bindings []hclwrite.Tokens
		if q.Role == topology.RoleWork {
			bindings = w.routeBindings(w.custom.Topic(name), bindingResources)
		}
		w.writeDependsOn(body, []rmqtopology.Queue{{Name: name, Type: q.Type}}, bindings...)
	}
	for _, b := range bindingResources {
		w.writeBinding(b)
	}
}

// writeAcknowledged accepts warnings about the guessed retries, and the hazards that a queue already has. Each hazard
// gets its value and a note.
func (w *configWriter) writeAcknowledged(body *hclwrite.Body, ids []string, hazards []topology.Finding) {
	if slices.Contains(ids, rmqplan.WarningClassicInPlace) {
		importconfig.Comment(body, "A classic queue counts no deliveries, so a consumer's restart resets the retries.")
	}

	for _, h := range hazards {
		ids = append(ids, h.ID())
		w.Notes = append(w.Notes, h.Problem()+" The configuration accepts this in acknowledge_warnings")
	}
	importconfig.SetTexts(body, "acknowledge_warnings", ids)
}

func (w *configWriter) writeCustomTopic(body *hclwrite.Body, t adopt.Topic) {
	route, hasRoute := w.custom.Route(t.Topic)
	switch hasRetryLoop := t.Retry.Strategy == topology.DeadLetterLoop; {
	case hasRetryLoop && t.DeadLetterQueue == "":
		w.Note(t.Topic, "its retry loop has no dead-letter queue, so this library's consumers discard a message after retry.max_retries; add one")
	case hasRetryLoop || !hasRoute:
	case w.custom.Cycles(t.Topic):
		w.Note(t.Topic, "its dead letters can return to it by a route other than one queue with a "+
			"message TTL; no retry strategy describes that, so review retry")
	case t.DeadLetterQueue == "" || t.DeadLetterVia != "":
		w.Note(t.Topic, "it dead-letters to %s, and no dead-letter queue was found there; see redeliver audit", route)
	}
	if t.DeadLetterQueue != "" {
		body.SetAttributeRaw("dead_letter_queue", w.failureQueueRef(t.DeadLetterQueue))
	}
	if t.AllowMessageLoss {
		body.SetAttributeValue("allow_message_loss", cty.True)
	}
	if t.DeadLetterVia != "" {
		body.SetAttributeValue("dead_letter_via", importconfig.Text(string(t.DeadLetterVia)))
		w.Note(t.Topic, "queue %q was chosen as its dead-letter queue by name alone; check that this is correct", t.DeadLetterQueue)
	}
	if t.ParkedQueue != "" {
		body.SetAttributeRaw("parked_queue", w.failureQueueRef(t.ParkedQueue))
		body.SetAttributeValue("park", importconfig.Text(string(t.Park)))
	}
	if len(t.Holds) > 0 {
		var holds []hclwrite.Tokens
		for _, ref := range t.Holds {
			holds = append(holds, w.holdRef(ref))
		}
		body.SetAttributeRaw("hold_queues", multilineList(holds))
	}
	writeGuessedRetry(body, t.Spec)
}

// failureQueueRef returns the expression for a dead-letter or parked queue's name. If that queue is a topic's work
// queue, it returns a literal, because references between topics could form a cycle.
func (w *configWriter) failureQueueRef(name string) hclwrite.Tokens {
	if w.addresses[destination{name: name}].kind == typeTopic {
		return text(name)
	}
	return w.reference(destination{name: name})
}

// holdRef returns an element of hold_queues.
func (w *configWriter) holdRef(ref rmqtopology.HoldRef) hclwrite.Tokens {
	firstIndex := hcl.TraverseIndex{Key: cty.NumberIntVal(0)}
	addr, hasResource := w.addresses[destination{name: ref.Name}]
	if hasResource && ref.Route == nil {
		return hclwrite.TokensForTraversal(append(importconfig.Traversal(addr.kind, addr.label, "queues"), firstIndex))
	}
	delay := text(topology.FormatDuration(ref.Delay))
	if hasResource {
		delay = hclwrite.TokensForTraversal(append(importconfig.Traversal(addr.kind, addr.label, "delays"), firstIndex))
	}
	fields := []hclwrite.ObjectAttrTokens{field("name", w.reference(destination{name: ref.Name})), field("delay", delay), field("shard", hclwrite.TokensForValue(cty.Zero))}
	if ref.Route != nil {
		fields = append(fields, field("exchange", w.reference(destination{ref.Route.Exchange, true})), field("routing_key", text(ref.Route.RoutingKey)))
	}
	return hclwrite.TokensForObject(fields)
}

// writeArguments writes an argument table. A dead-letter exchange refers to its resource, if there is one.
func (w *configWriter) writeArguments(body *hclwrite.Body, attribute string, arguments topology.Arguments) {
	var fields []hclwrite.ObjectAttrTokens
	for _, key := range slices.Sorted(maps.Keys(arguments)) {
		value := hclwrite.TokensForValue(importconfig.Value(arguments[key]))
		if name, ok := arguments[key].(string); ok && strings.TrimPrefix(key, "x-") == "dead-letter-exchange" {
			value = w.reference(destination{name, true})
		}
		fields = append(fields, hclwrite.ObjectAttrTokens{Name: text(key), Value: value})
	}
	if len(fields) > 0 {
		body.SetAttributeRaw(attribute, hclwrite.TokensForObject(fields))
	}
}

// reference returns the expression for a queue's or exchange's name: its resource's name attribute, or a literal if it
// has no resource.
func (w *configWriter) reference(to destination) hclwrite.Tokens {
	if addr, ok := w.addresses[to]; ok {
		return hclwrite.TokensForTraversal(importconfig.Traversal(addr.kind, addr.label, "name"))
	}
	return text(to.name)
}
