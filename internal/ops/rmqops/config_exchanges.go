package rmqops

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2/hclwrite"
	"github.com/zclconf/go-cty/cty"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops/importconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/adopt"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
)

// writeExchanges writes Terraform resources for the exchanges that route to the queues or take their dead letters,
// directly or through other exchanges.
func (w *configWriter) writeExchanges(queues []string) {
	var worklist []string
	for _, name := range queues {
		for _, b := range w.index.Inbound(name) {
			worklist = append(worklist, b.Source)
		}
		if route, hasRoute := w.custom.Route(name); hasRoute {
			worklist = append(worklist, route.Exchange)
		}
	}
	neighbours := map[string][]string{}
	for _, b := range w.index.Bindings {
		if destinationOf(b).isExchange {
			neighbours[b.Source], neighbours[b.Destination] = append(neighbours[b.Source], b.Destination),
				append(neighbours[b.Destination], b.Source)
		}
	}
	isUsed := map[string]bool{}
	for i := 0; i < len(worklist); i++ {
		if name := worklist[i]; !isUsed[name] {
			isUsed[name], worklist = true, append(worklist, neighbours[name]...)
		}
	}
	for _, e := range w.index.Exchanges {
		key := destination{e.Name, true}
		if !isUsed[e.Name] || w.isManaged[key] || isBuiltIn(e) || isShortLived(e) {
			continue
		}

		w.addresses[key] = address{typeExchange, w.LabelOf("exchange", e.Name)}
		body := w.Import(typeExchange, w.addresses[key].label,
			importconfig.EscapeID(w.index.VHost)+"/"+importconfig.EscapeID(e.Name))
		body.SetAttributeValue("name", importconfig.Text(e.Name))
		body.SetAttributeValue("vhost", importconfig.Text(w.index.VHost))
		body.SetAttributeValue("type", importconfig.Text(e.Type))
		if e.Internal {
			body.SetAttributeValue("internal", cty.True)
		}
		w.writeArguments(body, "extra_arguments", e.Arguments)
	}
}

func isBuiltIn(e definitions.Exchange) bool { return strings.HasPrefix(e.Name, "amq.") }

func isShortLived(e definitions.Exchange) bool { return !e.Durable || e.AutoDelete }

// noteSkippedExchanges lists the exchanges that no resource manages, except those that every vhost has.
func (w *configWriter) noteSkippedExchanges() {
	for _, e := range w.index.Exchanges {
		key := destination{e.Name, true}
		if _, hasResource := w.addresses[key]; hasResource || w.isManaged[key] || isBuiltIn(e) {
			continue
		}

		reason := "it routes to no queue that is imported as custom; to manage it, import it as a " + typeExchange
		if isShortLived(e) {
			reason = "it is transient or auto-delete, so the broker deletes it automatically"
		}
		w.Notes = append(w.Notes, fmt.Sprintf("exchange %q is skipped: %s", e.Name, reason))
	}
}

// noteSkippedBindings lists the bindings that no resource manages, in one note for each destination.
func (w *configWriter) noteSkippedBindings() {
	_, skipped := rmqtopology.DiffBindings(w.bindings, w.index.Bindings)
	var destinations []destination
	sources := map[destination][]string{}
	for _, b := range skipped {
		to := destinationOf(b)
		if sources[to] == nil {
			destinations = append(destinations, to)
		}
		sources[to] = append(sources[to], fmt.Sprintf("%q with the key %q", b.Source, b.RoutingKey))
	}

	for _, to := range destinations {
		kind := rmqtopology.BindingToQueue
		if to.isExchange {
			kind = rmqtopology.BindingToExchange
		}
		reason := "the configuration does not have that " + kind
		if w.isManaged[to] {
			reason = "its convention does not have them; to manage one, import it as a " + typeBinding
		}
		w.Notes = append(w.Notes, fmt.Sprintf("the bindings to %s %q are skipped (from %s): %s",
			kind, to.name, strings.Join(sources[to], ", "), reason))
	}

	for _, b := range w.index.Dangling {
		w.Notes = append(w.Notes, fmt.Sprintf("the binding of %q to %q with the key %q is skipped: "+
			"the file does not define both of them", b.Source, b.Destination, b.RoutingKey))
	}
}

// writeBindings writes a queue's bindings attribute.
func (w *configWriter) writeBindings(body *hclwrite.Body, bindings []rmqtopology.Binding) {
	w.bindings = append(w.bindings, bindings...)

	var elements []hclwrite.Tokens
	for _, b := range bindings {
		elements = append(elements, inlineObject(field("exchange", w.reference(destination{b.Source, true})),
			field("routing_key", text(b.RoutingKey))))
	}
	if len(elements) > 0 {
		body.SetAttributeRaw("bindings", multilineList(elements))
	}
}

// separateBinding is a binding that needs a resource of its own.
type separateBinding struct {
	rmqtopology.Binding
	label string
}

// separateBindings returns the bindings that need their own resources: bindings with arguments to a managed queue, and
// all bindings to a managed exchange.
func (w *configWriter) separateBindings() []separateBinding {
	var out []separateBinding
	for _, b := range w.index.Bindings {
		to := destinationOf(b)
		if _, hasResource := w.addresses[to]; to.isExchange && hasResource || w.isManaged[to] && len(b.Arguments) > 0 {
			out = append(out, separateBinding{b, w.LabelOf("binding", b.Source+"_to_"+b.Destination)})
		}
	}
	return out
}

func (w *configWriter) writeBinding(b separateBinding) {
	w.bindings = append(w.bindings, b.Binding)

	to, kind := destinationOf(b.Binding), rmqtopology.BindingToQueue
	if to.isExchange {
		kind = rmqtopology.BindingToExchange
	}
	id := []string{w.index.VHost, b.Source, kind, b.Destination}
	for i := range id {
		id[i] = importconfig.EscapeID(id[i])
	}
	params := "?routing_key=" + importconfig.EscapeID(b.RoutingKey)
	if len(b.Arguments) > 0 {
		params += "&arguments=" + importconfig.EscapeID(topology.CanonicalJSON(b.Arguments))
	}
	body := w.Import(typeBinding, b.label, strings.Join(id, "/")+params)
	body.SetAttributeValue("vhost", importconfig.Text(w.index.VHost))
	body.SetAttributeRaw("source", w.reference(destination{b.Source, true}))
	body.SetAttributeRaw("destination", w.reference(to))
	body.SetAttributeValue("destination_type", importconfig.Text(kind))
	body.SetAttributeValue("routing_key", importconfig.Text(b.RoutingKey))
	w.writeArguments(body, "arguments", b.Arguments)
}

// routeBindings returns the binding resources through which a topic's dead letters can be routed.
func (w *configWriter) routeBindings(t adopt.Topic, bindings []separateBinding) []hclwrite.Tokens {
	route, hasRoute := w.custom.Route(t.Topic)
	var references []hclwrite.Tokens
	for _, b := range bindings {
		to := destinationOf(b.Binding)
		isTopicQueue := b.Destination == t.DeadLetterQueue ||
			slices.ContainsFunc(t.Holds, func(ref rmqtopology.HoldRef) bool { return ref.Name == b.Destination })
		if hasRoute && w.addresses[to].kind != typeTopic &&
			(to.isExchange && b.Source == route.Exchange || !to.isExchange && isTopicQueue) {
			references = append(references, hclwrite.TokensForTraversal(importconfig.Traversal(typeBinding, b.label)))
		}
	}
	return references
}
