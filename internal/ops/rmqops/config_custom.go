package rmqops

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclwrite"
	"github.com/zclconf/go-cty/cty"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops/importconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/adopt"
)

var customTypes = map[topology.Role]string{
	topology.RoleWork: typeTopic, topology.RoleHold: typeLadder, topology.RoleDeadLetter: typeDeadLetter, topology.RoleParked: typeParked,
}

// leftOut returns the reason why no resource can manage a queue, or "".
func (w *configWriter) leftOut(name string) string {
	if why := w.custom.Unmanageable(name); why != "" {
		return why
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

// customQueues writes queues under the custom convention, with their exchanges and bindings.
func (w *configWriter) customQueues(names []string) {
	w.exchanges(names)
	for _, name := range names {
		w.owned[destination{name: name}] = true
		w.addresses[destination{name: name}] = address{customTypes[w.custom.Role(name)], w.Label(name)}
	}
	separate := w.separateBindings()
	for _, name := range names {
		w.Adopted = append(w.Adopted, name)
		q := w.custom.Queue(w.custom.Role(name), name)
		at := w.addresses[destination{name: name}]
		body := w.Import(at.kind, at.label, importIDOf(rmqtopology.Identity{Topic: name, VHost: q.VHost, Convention: topology.Custom}, ""))
		body.SetAttributeValue("name", importconfig.Text(name))
		body.SetAttributeValue("vhost", importconfig.Text(q.VHost))
		w.Scheme(body, topology.Custom, "")
		if q.Type == rmqtopology.Quorum {
			body.SetAttributeValue("queue_type", importconfig.Text(string(q.Type)))
		}
		switch q.Role {
		case topology.RoleWork:
			w.Topics = append(w.Topics, name)
			w.customTopic(body, w.custom.Topic(name))
		case topology.RoleHold:
			body.SetAttributeValue("delays", importconfig.Durations([]time.Duration{q.Delay}))
		}
		if len(q.Ignore) > 0 {
			body.SetAttributeValue("ignore_arguments", cty.TupleVal([]cty.Value{importconfig.Text(q.Ignore[0])}))
		}
		w.arguments(body, "extra_arguments", q.Arguments)
		w.bindings(body, q.Bindings)
		var bindings []hclwrite.Tokens
		if q.Role == topology.RoleWork {
			bindings = w.routeBindings(w.custom.Topic(name), separate)
		}
		w.dependsOn(body, []rmqtopology.Queue{{Name: name, Type: q.Type}}, bindings...)
	}
	for _, b := range separate {
		w.binding(b)
	}
}

func (w *configWriter) customTopic(body *hclwrite.Body, t adopt.Topic) {
	route, routed := w.custom.Route(t.Topic)
	switch loops := t.Retry.Strategy == topology.DeadLetterLoop; {
	case loops && t.DeadLetterQueue == "":
		w.Note(t.Topic, "its retry loop has no dead-letter queue, so this library's consumers discard a message after retry.max_retries; add one")
	case loops || !routed:
	case w.custom.Cycles(t.Topic):
		w.Note(t.Topic, "its dead letters can return to it by a route other than one queue with a "+
			"message TTL; no retry strategy describes that, so review retry")
	case t.DeadLetterQueue == "" || t.DeadLetterVia != "":
		w.Note(t.Topic, "it dead-letters to %s, and no dead-letter queue was found there; see redeliver audit", route)
	}
	if t.DeadLetterQueue != "" {
		body.SetAttributeRaw("dead_letter_queue", w.sideQueue(t.DeadLetterQueue))
	}
	if t.AllowMessageLoss {
		body.SetAttributeValue("allow_message_loss", cty.True)
	}
	if t.DeadLetterVia != "" {
		body.SetAttributeValue("dead_letter_via", importconfig.Text(string(t.DeadLetterVia)))
		w.Note(t.Topic, "queue %q was chosen as its dead-letter queue by name alone; check that this is correct", t.DeadLetterQueue)
	}
	if t.ParkedQueue != "" {
		body.SetAttributeRaw("parked_queue", w.sideQueue(t.ParkedQueue))
		body.SetAttributeValue("park", importconfig.Text(string(t.Park)))
	}
	retry := map[string]cty.Value{"max_retries": cty.NumberIntVal(int64(t.Retry.MaxRetries))}
	if len(t.Retry.Delays) > 0 {
		retry["delays"] = importconfig.Durations(t.Retry.Delays)
	}
	if len(t.Holds) > 0 {
		var holds []hclwrite.Tokens
		for _, ref := range t.Holds {
			holds = append(holds, w.holdRef(ref))
		}
		body.SetAttributeRaw("hold_queues", list(holds))
		retry["strategy"] = importconfig.Text(string(t.Retry.Strategy))
	}
	body.SetAttributeValue("retry", cty.ObjectVal(retry))
}

// sideQueue returns the expression for a dead-letter or parked queue's name. If that queue is a topic's work queue, it
// returns a literal, because references between topics could form a cycle.
func (w *configWriter) sideQueue(name string) hclwrite.Tokens {
	if w.addresses[destination{name: name}].kind == typeTopic {
		return text(name)
	}
	return w.reference(destination{name: name})
}

// holdRef is an element of hold_queues.
func (w *configWriter) holdRef(ref rmqtopology.HoldRef) hclwrite.Tokens {
	first := hcl.TraverseIndex{Key: cty.NumberIntVal(0)}
	at, written := w.addresses[destination{name: ref.Name}]
	if written && ref.Route == nil {
		return hclwrite.TokensForTraversal(append(importconfig.Traversal(at.kind, at.label, "queues"), first))
	}
	delay := text(topology.FormatDuration(ref.Delay))
	if written {
		delay = hclwrite.TokensForTraversal(append(importconfig.Traversal(at.kind, at.label, "delays"), first))
	}
	fields := []hclwrite.ObjectAttrTokens{field("name", w.reference(destination{name: ref.Name})), field("delay", delay), field("shard", hclwrite.TokensForValue(cty.Zero))}
	if ref.Route != nil {
		fields = append(fields, field("exchange", w.reference(destination{ref.Route.Exchange, true})), field("routing_key", text(ref.Route.RoutingKey)))
	}
	return hclwrite.TokensForObject(fields)
}

// arguments writes a table. A dead-letter exchange refers to its resource, if there is one.
func (w *configWriter) arguments(body *hclwrite.Body, attribute string, arguments topology.Arguments) {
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

// reference is an object's name: its resource's attribute if the configuration has one.
func (w *configWriter) reference(to destination) hclwrite.Tokens {
	if at, ok := w.addresses[to]; ok {
		return hclwrite.TokensForTraversal(importconfig.Traversal(at.kind, at.label, "name"))
	}
	return text(to.name)
}
