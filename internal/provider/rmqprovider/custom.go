package rmqprovider

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// isCustom reports whether the resource has convention = "custom". The configuration then states the names, arguments
// and bindings, which other conventions derive from the topic.
func (m *partModel) isCustom() bool { return m.Convention.ValueString() == string(topology.Custom) }

// sideQueueModel has the attributes that dead-letter, parked and hold queues have in common.
type sideQueueModel struct {
	Topic     types.String `tfsdk:"topic"`
	Name      types.String `tfsdk:"name"`
	QueueType types.String `tfsdk:"queue_type"`
	Bindings  types.Set    `tfsdk:"bindings"`
}

// sideQueueAttributes adds the attributes of [sideQueueModel], except the name, to a resource's schema attributes.
func sideQueueAttributes(attributes map[string]schema.Attribute) map[string]schema.Attribute {
	attributes["topic"] = schema.StringAttribute{
		Optional: true, Validators: tfutil.NameValidators("topic"),
		MarkdownDescription: "The topic's name. Changing it renames the queues. Required, except under `custom`, where it has no effect and topics can share the queue.",
	}
	attributes["queue_type"] = tfutil.ChoiceAttribute(rmqtopology.QueueTypes(topology.Custom),
		"The queue's type under `custom`: `classic` (the default) or `quorum`.")
	attributes["bindings"] = schema.SetNestedAttribute{
		Optional: true, Computed: true,
		NestedObject: schema.NestedAttributeObject{Attributes: map[string]schema.Attribute{
			"exchange":    schema.StringAttribute{Optional: true, Computed: true, MarkdownDescription: "The exchange. Required in a configured binding."},
			"routing_key": schema.StringAttribute{Optional: true, Computed: true, MarkdownDescription: "The routing key; `\"\"` for a fanout exchange. Required in a configured binding."},
		}},
		MarkdownDescription: "The bindings that route messages to the queue. Set them under `custom`; other conventions compute them. " +
			"A missing binding shows as drift, and bindings created elsewhere are kept.",
	}
	return attributes
}

// isKnown reports whether the attributes are known.
func (m *sideQueueModel) isKnown() bool {
	return tfutil.AllKnown([]attr.Value{m.Topic, m.Name, m.QueueType}) && tfutil.FullyKnown(m.Bindings)
}

// markBindingsUnknown marks the bindings as unknown unless the configuration states them.
func (m *sideQueueModel) markBindingsUnknown() {
	if m.Bindings.IsNull() {
		m.Bindings = types.SetUnknown(bindingType)
	}
}

// idName returns the name in the resource's import id. That is the topic's name, or the queue's name under the custom
// convention.
func (m *sideQueueModel) idName(part *partModel) string {
	if part.isCustom() {
		return m.Name.ValueString()
	}
	return m.Topic.ValueString()
}

func (m *sideQueueModel) customQueue(part *partModel, role topology.Role, extra topology.Arguments) rmqtopology.CustomQueue {
	return rmqtopology.CustomQueue{
		Role: role, VHost: part.VHost.ValueString(), Name: m.Name.ValueString(), Type: topology.QueueType(m.QueueType.ValueString()),
		Arguments: extra, Bindings: bindingsOf(m.Bindings, m.Name.ValueString(), rmqtopology.BindingToQueue),
	}
}

// refuseUnsupported refuses attributes that the resource's convention does not use. The map customOnly holds the
// attributes that only the custom convention uses. The map derivedOnly holds the attributes of the other conventions,
// which derive names from the topic.
func (m *sideQueueModel) refuseUnsupported(
	part *partModel, customOnly, derivedOnly map[string]attr.Value, diags *diag.Diagnostics,
) {
	var bindings []bindingModel
	m.Bindings.ElementsAs(context.Background(), &bindings, false)
	if slices.ContainsFunc(bindings, func(b bindingModel) bool { return b.Exchange.IsNull() || b.RoutingKey.IsNull() }) {
		diags.AddAttributeError(path.Root("bindings"), "Invalid binding", `Each binding needs exchange and routing_key. Use routing_key = "" for a fanout exchange.`)
	}
	if part.Convention.IsUnknown() {
		return
	}
	unsupportedAttrs, fix := derivedOnly, "Leave it out."
	if !part.isCustom() {
		unsupportedAttrs, fix = map[string]attr.Value{"queue_type": m.QueueType},
			fmt.Sprintf("Leave it out, or set convention = %q.", topology.Custom)
		maps.Copy(unsupportedAttrs, customOnly)
		if m.Topic.IsNull() {
			diags.AddAttributeError(path.Root("topic"), "Missing topic",
				fmt.Sprintf("The %s convention derives names from the topic. Set topic, or set convention = %q and name.", part.Convention.ValueString(), topology.Custom))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(unsupportedAttrs)) {
		if value := unsupportedAttrs[name]; !value.IsNull() && !value.IsUnknown() {
			diags.AddAttributeError(path.Root(name), "Unsupported attribute", fmt.Sprintf("The %s convention does not use %s. %s", part.Convention.ValueString(), name, fix))
		}
	}
}

// planBindings sets the computed bindings, and refuses configured bindings that differ from the convention's.
func (m *sideQueueModel) planBindings(part *partModel, objects rmqtopology.Objects, diags *diag.Diagnostics) {
	computedBindings := bindingSet(objects.Bindings)
	if !m.Bindings.IsNull() && !m.Bindings.IsUnknown() && !m.Bindings.Equal(computedBindings) {
		diags.AddAttributeError(path.Root("bindings"), "Unsupported attribute", fmt.Sprintf("The %s convention computes the bindings. Leave them out, use a %s, or set convention = %q.",
			part.Convention.ValueString(), bindingTypeName, topology.Custom))
	}
	m.Bindings = computedBindings
}

// bindingsOf reads a bindings attribute.
func bindingsOf(set types.Set, destination, kind string) []rmqtopology.Binding {
	var models []bindingModel
	set.ElementsAs(context.Background(), &models, false)
	bindings := make([]rmqtopology.Binding, len(models))
	for i, b := range models {
		bindings[i] = rmqtopology.Binding{Source: b.Exchange.ValueString(), RoutingKey: b.RoutingKey.ValueString(), Destination: destination, DestinationType: kind}
	}
	return bindings
}
