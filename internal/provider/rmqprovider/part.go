package rmqprovider

import (
	"context"
	"maps"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// partModel has the attributes that all parts of a topic share. The parts are four resources: the topic itself, its
// ladder of hold queues, its dead-letter queue and its parked queue.
type partModel struct {
	ID              types.String  `tfsdk:"id"`
	VHost           types.String  `tfsdk:"vhost"`
	Convention      types.String  `tfsdk:"convention"`
	ConsumerGroup   types.String  `tfsdk:"consumer_group"`
	ExtraArguments  types.Dynamic `tfsdk:"extra_arguments"`
	IgnoreArguments types.Set     `tfsdk:"ignore_arguments"`
	DeleteNonEmpty  types.Bool    `tfsdk:"delete_non_empty"`
	AdoptExisting   types.Bool    `tfsdk:"adopt_existing"`
	SettingsVia     types.String  `tfsdk:"settings_via"`
	MergePolicy     types.Bool    `tfsdk:"merge_policy"`
	Exchanges       types.Set     `tfsdk:"exchanges"`
}

var bindingType = types.ObjectType{AttrTypes: map[string]attr.Type{
	"exchange": types.StringType, "routing_key": types.StringType,
}}

// partAttributes adds the attributes of [partModel] to resourceAttrs. The parameter object is the phrase for the
// resource's queues in the documentation, such as "the hold queues".
func partAttributes(
	object, importSyntax string, resourceAttrs map[string]schema.Attribute,
) map[string]schema.Attribute {
	attributes := map[string]schema.Attribute{
		"id": schema.StringAttribute{
			Computed:            true,
			MarkdownDescription: "The import id: `" + importSyntax + "`, percent-encoded.",
		},
		"vhost": schema.StringAttribute{
			Optional: true, Computed: true, Validators: tfutil.VHostValidators(),
			MarkdownDescription: "The virtual host. Defaults to the provider's `rabbitmq.vhost`. Changing it replaces the resource.",
		},
		"convention": schema.StringAttribute{
			Optional: true, Computed: true, Validators: tfutil.OneOf(topology.ConventionsAndCustom()),
			MarkdownDescription: "The naming and argument scheme: `redeliver`, `shove`, `acemq`, `rabbitkit`, `queuey`, or `custom`, which implies no names, arguments or exchanges. " +
				"Defaults to the provider's. Changing it renames or recreates the queues whose names or arguments differ.",
		},
		"consumer_group": schema.StringAttribute{
			Optional: true, Computed: true, Validators: tfutil.NameValidators("consumer group"),
			MarkdownDescription: "The consumer group, which goes between the topic's name and the suffix of derived names (`shove` only). " +
				"Defaults to the provider's. Changing it renames the queues.",
		},
		"extra_arguments": schema.DynamicAttribute{
			Optional: true,
			MarkdownDescription: "Additional arguments of " + object + " that the provider does not compute, " +
				"such as `{ \"x-queue-leader-locator\" = \"balanced\" }` or, under `custom`, the dead-letter exchange. " +
				"Numbers and booleans may be text, " +
				"and limits such as `x-max-length` or `x-message-ttl` can make the broker drop messages. " +
				"Changing one recreates the queue, so prefer an attribute if the resource has one for that limit.",
		},
		"ignore_arguments": schema.SetAttribute{
			Optional: true, ElementType: types.StringType,
			MarkdownDescription: "The names of arguments whose drift is ignored and does not recreate the queue. " +
				"A queue that is recreated for another reason keeps their values.",
		},
		"delete_non_empty": tfutil.FlagAttribute("Allow deleting " + object + " despite remaining messages or queues that " +
			"dead-letter there, and allow an edit that cannot keep all messages. The affected messages are lost. Defaults to " +
			"`false`; before a destroy, apply the setting first."),
		"adopt_existing": tfutil.FlagAttribute("On create, adopt " + object + " instead of failing if the name exists " +
			"with the same arguments. During import, allow recreating a queue whose arguments differ. Defaults to `false`."),
		"exchanges": schema.SetAttribute{
			Computed: true, ElementType: types.StringType,
			MarkdownDescription: "The exchanges that the resource declares. A missing exchange shows as drift.",
		},
	}
	maps.Copy(attributes, settingsViaAttributes(object))
	maps.Copy(attributes, resourceAttrs)
	return attributes
}

func argumentsAttribute(object string) schema.Attribute {
	return schema.MapAttribute{
		Computed: true, ElementType: types.StringType,
		MarkdownDescription: "All arguments of " + object + " as canonical JSON, by name. " +
			"A difference between the broker and the configuration recreates the queue. With `settings_via = \"policy\"`, " +
			"it has only the arguments that a policy cannot set.",
	}
}

// resolveDefaults fills in the provider's defaults for the vhost, convention and consumer group. The result known is
// false if any is unknown.
func (m *partModel) resolveDefaults(rt *Runtime, state *partModel) (known bool) {
	m.VHost, m.Convention, m.ConsumerGroup = resolveIdentity(rt, m, state)
	return tfutil.AllKnown([]attr.Value{m.VHost, m.Convention, m.ConsumerGroup})
}

// identityOf returns the topic's identity. m must be a state or a plan whose defaults are resolved.
func (m *partModel) identityOf(topic types.String) rmqtopology.Identity {
	return rmqtopology.Identity{
		Topic: topic.ValueString(), VHost: m.VHost.ValueString(),
		Convention: topology.Convention(m.Convention.ValueString()), ConsumerGroup: m.ConsumerGroup.ValueString(),
	}
}

// idOf returns the import id of the resource with this topic, or with this name under the custom convention.
func (m *partModel) idOf(topic string) tfutil.ImportID {
	params := tfutil.NamesParams(m.Convention, m.ConsumerGroup)
	return tfutil.ImportID{Segments: []string{m.VHost.ValueString(), topic}, Params: params}
}

// extraArguments reads extra_arguments. The result known is false if extra_arguments or ignore_arguments is unknown.
func (m *partModel) extraArguments(diags *diag.Diagnostics) (args topology.Arguments, known bool) {
	args, known, err := tfutil.DynamicArguments(m.ExtraArguments)
	if err != nil {
		diags.AddAttributeError(path.Root("extra_arguments"), "Invalid extra arguments", topology.Sentence(err))
	}
	return rmqtopology.TypedArguments(args), known && tfutil.FullyKnown(m.IgnoreArguments)
}

// importExtraArguments fills in extra_arguments during an import. The parameter liveArgs holds each queue's arguments,
// and the settings of the policy that settings_via = "policy" creates for it. Values that the convention computes are
// left out. So are the values in mergedSettings, which were copied from another policy.
func (m *partModel) importExtraArguments(
	queues []rmqtopology.Queue, liveArgs map[string]map[string]string, mergedSettings topology.Arguments,
) {
	extra := rmqplan.ExtraArguments(queues, liveArgs)
	maps.DeleteFunc(extra, func(key string, value any) bool {
		mergedValue, ok := mergedSettings[key]
		return ok && topology.CanonicalJSON(mergedValue) == topology.CanonicalJSON(value)
	})
	if len(extra) > 0 {
		m.ExtraArguments = types.DynamicValue(tfutil.AttrValue(map[string]any(extra)))
	}
}

// importPart reads an import id into the attributes of the identity.
func (m *partModel) importPart(text string, params ...string) (id tfutil.ImportID, topic types.String, err error) {
	id, err = tfutil.ParseImportID(text, "VHOST/TOPIC", append([]string{"convention", "consumer_group"}, params...)...)
	if err != nil {
		return id, topic, err
	}
	convention, err := topology.ParseConvention(id.Params["convention"])
	if err != nil {
		return id, topic, err
	}
	identity := rmqtopology.Identity{Topic: id.Segments[1], VHost: id.Segments[0], Convention: convention, ConsumerGroup: id.Params["consumer_group"]}
	if err := identity.Validate(); err != nil {
		return id, topic, err
	}
	m.VHost, m.Convention = types.StringValue(identity.VHost), types.StringValue(string(convention))
	m.ConsumerGroup = tfutil.OptionalText(identity.ConsumerGroup)
	return id, types.StringValue(identity.Topic), nil
}

// nullPart returns a model without configured attributes. Its null values have the types that the framework requires.
func nullPart() partModel {
	return partModel{
		IgnoreArguments: types.SetNull(types.StringType), Exchanges: types.SetNull(types.StringType),
		DeleteNonEmpty: types.BoolValue(false), AdoptExisting: types.BoolValue(false), ExtraArguments: types.DynamicNull(),
	}
}

func bindingSet(bindings []rmqtopology.Binding) types.Set {
	elements := make([]attr.Value, len(bindings))
	for i, b := range bindings {
		elements[i] = types.ObjectValueMust(bindingType.AttrTypes, map[string]attr.Value{
			"exchange": types.StringValue(b.Source), "routing_key": types.StringValue(b.RoutingKey),
		})
	}
	return types.SetValueMust(bindingType, elements)
}

// queueArgumentsType is the type of one queue's arguments in a map by queue name.
var queueArgumentsType = types.MapType{ElemType: types.StringType}

// argumentsByQueue is the inverse of [tfutil.NestedMap]. A null or unknown value gives an empty map.
func argumentsByQueue(ctx context.Context, arguments types.Map) map[string]map[string]string {
	out := map[string]map[string]string{}
	for name, element := range arguments.Elements() {
		if args, ok := element.(types.Map); ok {
			out[name] = tfutil.MapOf(ctx, args)
		}
	}
	return out
}

// resolveIdentity returns the vhost, convention and consumer group from m, or else from the provider's defaults. If a
// default is unknown, it keeps the state's value. Planning an unknown value instead would replace every queue.
func resolveIdentity(rt *Runtime, m, state *partModel) (vhost, convention, group types.String) {
	if state == nil {
		state = &partModel{
			VHost: types.StringUnknown(), Convention: types.StringUnknown(), ConsumerGroup: types.StringUnknown(),
		}
	}
	vhost = tfutil.ValueOrDefault(m.VHost, rt.DefaultVHost, state.VHost)
	convention, group = rt.Names(m.Convention, m.ConsumerGroup, state.Convention, state.ConsumerGroup)
	return vhost, convention, group
}
