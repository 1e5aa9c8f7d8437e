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
)

// exchanges writes the exchanges that route to the queues or take their dead letters, directly or through other exchanges.
func (w *configWriter) exchanges(queues []string) {
	var next []string
	for _, name := range queues {
		for _, b := range w.v.Inbound(name) {
			next = append(next, b.Source)
		}
		if route, routed := w.custom.Route(name); routed {
			next = append(next, route.Exchange)
		}
	}
	linked := map[string][]string{}
	for _, b := range w.v.Bindings {
		if destinationOf(b).exchange {
			linked[b.Source], linked[b.Destination] = append(linked[b.Source], b.Destination), append(linked[b.Destination], b.Source)
		}
	}
	used := map[string]bool{}
	for i := 0; i < len(next); i++ {
		if name := next[i]; !used[name] {
			used[name], next = true, append(next, linked[name]...)
		}
	}
	for _, e := range w.v.Exchanges {
		switch at := (destination{e.Name, true}); {
		case !used[e.Name] || w.owned[at] || strings.HasPrefix(e.Name, "amq."):
		case !e.Durable || e.AutoDelete:
			w.Notes = append(w.Notes, fmt.Sprintf("exchange %q is skipped: it is transient or auto-delete, so the broker deletes it automatically", e.Name))
		default:
			w.addresses[at] = address{typeExchange, w.LabelOf("exchange", e.Name)}
			body := w.Import(typeExchange, w.addresses[at].label, importconfig.Encoded(w.v.VHost)+"/"+importconfig.Encoded(e.Name))
			body.SetAttributeValue("name", importconfig.Text(e.Name))
			body.SetAttributeValue("vhost", importconfig.Text(w.v.VHost))
			body.SetAttributeValue("type", importconfig.Text(e.Type))
			if e.Internal {
				body.SetAttributeValue("internal", cty.True)
			}
			w.arguments(body, "extra_arguments", e.Arguments)
		}
	}
}

// bindings writes a queue's bindings attribute.
func (w *configWriter) bindings(body *hclwrite.Body, bindings []rmqtopology.Binding) {
	var elements []hclwrite.Tokens
	for _, b := range bindings {
		elements = append(elements, line(field("exchange", w.reference(destination{b.Source, true})), field("routing_key", text(b.RoutingKey))))
	}
	if len(elements) > 0 {
		body.SetAttributeRaw("bindings", list(elements))
	}
}

// separateBinding is a binding that needs a resource of its own.
type separateBinding struct {
	rmqtopology.Binding
	label string
}

// separateBindings are the bindings with arguments to the configuration's queues, and those to its exchanges.
func (w *configWriter) separateBindings() []separateBinding {
	var out []separateBinding
	for _, b := range w.v.Bindings {
		to := destinationOf(b)
		if _, written := w.addresses[to]; to.exchange && written || w.owned[to] && len(b.Arguments) > 0 {
			out = append(out, separateBinding{b, w.LabelOf("binding", b.Source+"_to_"+b.Destination)})
		}
	}
	return out
}

func (w *configWriter) binding(b separateBinding) {
	to, kind := destinationOf(b.Binding), rmqtopology.BindingToQueue
	if to.exchange {
		kind = rmqtopology.BindingToExchange
	}
	id := []string{w.v.VHost, b.Source, kind, b.Destination}
	for i := range id {
		id[i] = importconfig.Encoded(id[i])
	}
	params := "?routing_key=" + importconfig.Encoded(b.RoutingKey)
	if len(b.Arguments) > 0 {
		params += "&arguments=" + importconfig.Encoded(topology.CanonicalJSON(b.Arguments))
	}
	body := w.Import(typeBinding, b.label, strings.Join(id, "/")+params)
	body.SetAttributeValue("vhost", importconfig.Text(w.v.VHost))
	body.SetAttributeRaw("source", w.reference(destination{b.Source, true}))
	body.SetAttributeRaw("destination", w.reference(to))
	body.SetAttributeValue("destination_type", importconfig.Text(kind))
	body.SetAttributeValue("routing_key", importconfig.Text(b.RoutingKey))
	w.arguments(body, "arguments", b.Arguments)
}

// routeBindings returns the binding resources through which a topic's dead letters can be routed.
func (w *configWriter) routeBindings(t adopt.Topic, bindings []separateBinding) []hclwrite.Tokens {
	route, routed := w.custom.Route(t.Topic)
	var needed []hclwrite.Tokens
	for _, b := range bindings {
		to := destinationOf(b.Binding)
		own := b.Destination == t.DeadLetterQueue || slices.ContainsFunc(t.Holds, func(ref rmqtopology.HoldRef) bool { return ref.Name == b.Destination })
		if routed && w.addresses[to].kind != typeTopic && (to.exchange && b.Source == route.Exchange || !to.exchange && own) {
			needed = append(needed, hclwrite.TokensForTraversal(importconfig.Traversal(typeBinding, b.label)))
		}
	}
	return needed
}
