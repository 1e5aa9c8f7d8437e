package rmqaccess

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema/int64default"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema/stringdefault"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
)

// policyResource manages a policy that the configuration defines. The policies that settings_via = "policy" creates
// belong to the queue resources instead. The resource is never replaced: policy_plan.go checks a change, and
// policy_apply.go applies it.
type policyResource struct{ accessResource }

var (
	_ resource.ResourceWithModifyPlan     = (*policyResource)(nil)
	_ resource.ResourceWithValidateConfig = (*policyResource)(nil)
)

// NewPolicyResource returns the resource redeliver_rabbitmq_policy.
func NewPolicyResource() resource.Resource {
	name := tfutil.IdentityPart{Name: "name", Description: "The policy's name."}
	r := newAccessResource("policy", rmqconfig.VHostPart, name)
	r.HasFixedIdentity = false // a rename is an update
	return &policyResource{r}
}

type policyModel struct {
	ID               types.String  `tfsdk:"id"`
	VHost            types.String  `tfsdk:"vhost"`
	Name             types.String  `tfsdk:"name"`
	Pattern          types.String  `tfsdk:"pattern"`
	ApplyTo          types.String  `tfsdk:"apply_to"`
	Priority         types.Int64   `tfsdk:"priority"`
	Definition       types.Dynamic `tfsdk:"definition"`
	AllowMessageLoss types.Bool    `tfsdk:"allow_message_loss"`
	DeleteNonEmpty   types.Bool    `tfsdk:"delete_non_empty"`
}

func (m *policyModel) String() string {
	return fmt.Sprintf("policy %q in vhost %q", m.Name.ValueString(), m.VHost.ValueString())
}

func (m *policyModel) key() string {
	return tfutil.ObjectKey("policy", m.VHost.ValueString(), m.Name.ValueString())
}

// policy returns the policy, or nil if a part of it is unknown or invalid.
func (m *policyModel) policy() *rmqtopology.Policy {
	definition, known, err := tfutil.DynamicArguments(m.Definition)
	if !known || err != nil || m.ID.IsUnknown() || m.Pattern.IsUnknown() || m.ApplyTo.IsUnknown() ||
		m.Priority.IsUnknown() {
		return nil
	}
	return new(rmqtopology.Policy{
		Name: m.Name.ValueString(), Pattern: m.Pattern.ValueString(), ApplyTo: m.ApplyTo.ValueString(),
		Priority: int(m.Priority.ValueInt64()), Definition: rmqtopology.TypedDefinition(definition),
	}.Compiled(definitions.ReadPattern))
}

func findPolicy(policies []rmqtopology.Policy, name string) *rmqtopology.Policy {
	index := slices.IndexFunc(policies, func(p rmqtopology.Policy) bool { return p.Name == name && !p.Operator })
	if index < 0 {
		return nil
	}
	return &policies[index]
}

func (*policyResource) Schema(_ context.Context, _ resource.SchemaRequest, resp *resource.SchemaResponse) {
	resp.Schema = schema.Schema{
		MarkdownDescription: "A policy, which changes the settings of matching queues and exchanges in place. " +
			"The plan refuses a change that would lose messages. The provider's user needs the tag `policymaker`.",
		Attributes: map[string]schema.Attribute{
			"id": schema.StringAttribute{
				Computed: true, MarkdownDescription: "The import id: `VHOST/NAME`, percent-encoded.",
			},
			"vhost": schema.StringAttribute{
				Optional: true, Computed: true, Validators: tfutil.VHostValidators(),
				MarkdownDescription: "The virtual host. Defaults to the provider's `rabbitmq.vhost`.",
			},
			"name": schema.StringAttribute{
				Required: true, Validators: addressableName(),
				MarkdownDescription: "The policy's name. A rename writes the new policy before it deletes the old one.",
			},
			"pattern": schema.StringAttribute{
				Required: true,
				MarkdownDescription: "The regular expression that selects queues and exchanges by name. " +
					"It matches anywhere in a name unless it has `^` and `$`.",
			},
			"apply_to": schema.StringAttribute{
				Optional: true, Computed: true, Default: stringdefault.StaticString("all"),
				Validators: tfutil.OneOf([]string{
					"all", "queues", "exchanges", "classic_queues", "quorum_queues", "streams",
				}),
				MarkdownDescription: "The kind of objects to match: `all` (the default), `queues`, `exchanges`, or " +
					"since RabbitMQ 3.12 `classic_queues`, `quorum_queues` or `streams`.",
			},
			"priority": schema.Int64Attribute{
				Optional: true, Computed: true, Default: int64default.StaticInt64(0),
				MarkdownDescription: "Of the policies that match an object, only the one with the highest priority " +
					"applies. Defaults to `0`.",
			},
			"definition": schema.DynamicAttribute{
				Required: true,
				MarkdownDescription: "The settings, such as `{ \"dead-letter-exchange\" = \"dlx\", \"max-length\" = " +
					"10000 }`. Numbers may be text. A plan shows drift in each key.",
			},
			"allow_message_loss": tfutil.FlagAttribute("Allows a change after which the broker discards messages, such as " +
				"removing a dead-letter route, or setting a limit on a queue without one. Before you remove the resource, set " +
				"it in an apply of its own. Defaults to `false`."),
			"delete_non_empty": tfutil.FlagAttribute("Allows a change that removes stored messages, such as a length limit " +
				"below a queue's depth. Before a destroy, set it in an apply of its own. Defaults to `false`."),
		},
	}
}

func (*policyResource) ValidateConfig(
	ctx context.Context,
	req resource.ValidateConfigRequest,
	resp *resource.ValidateConfigResponse,
) {
	var config policyModel
	resp.Diagnostics.Append(req.Config.Get(ctx, &config)...)
	if resp.Diagnostics.HasError() {
		return
	}
	if prefix := rmqtopology.OwnPolicyName(""); strings.HasPrefix(config.Name.ValueString(), prefix) {
		resp.Diagnostics.AddAttributeError(path.Root("name"), "Invalid name", fmt.Sprintf("Policy %s starts with %q, "+
			"which is reserved for queues with settings_via = \"policy\". Choose another name.", config.Name, prefix))
	}
	definition, known, err := tfutil.DynamicArguments(config.Definition)
	if err == nil && known && len(definition) == 0 {
		err = errors.New(`RabbitMQ refuses a policy without settings. Add one, such as { "max-length" = 10000 }`)
	}
	for key := range definition {
		if setting, isArgument := strings.CutPrefix(key, "x-"); isArgument {
			err = fmt.Errorf("the key %q is a queue argument. In a policy, write %q", key, setting)
		}
	}
	if err != nil {
		resp.Diagnostics.AddAttributeError(path.Root("definition"), "Invalid definition", topology.Sentence(err))
	}
}

func (r *policyResource) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	defer r.Identity.SetIdentity(ctx, &req.State, resp.Identity, &resp.Diagnostics)
	state, view, ok := rmqconfig.BeginRead[policyModel](ctx, r.Runtime, req, &resp.Diagnostics)
	if !ok {
		return
	}
	policies, err := view.Policies(ctx, state.VHost.ValueString())
	rmqchange.AddBrokerError(&resp.Diagnostics, "Could not read the policy", err)
	if err != nil {
		return
	}
	live := findPolicy(policies, state.Name.ValueString())
	r.warnOfDrift(ctx, view, &state, live, &resp.Diagnostics)
	if live == nil {
		resp.State.RemoveResource(ctx)
		return
	}
	// Overwrite the definition only if it differs, so that it otherwise keeps its Terraform type (object or map).
	stateDefinition, _, _ := tfutil.DynamicArguments(state.Definition)
	if topology.CanonicalJSON(rmqtopology.TypedDefinition(stateDefinition)) != topology.CanonicalJSON(live.Definition) {
		state.Definition = tfutil.DynamicLike(state.Definition, live.Definition, rmqtopology.TypedDefinition)
	}
	state.Pattern, state.ApplyTo = types.StringValue(live.Pattern), types.StringValue(live.ApplyTo)
	state.Priority = types.Int64Value(int64(live.Priority))
	state.AllowMessageLoss = types.BoolValue(state.AllowMessageLoss.ValueBool()) // null on import
	state.DeleteNonEmpty = types.BoolValue(state.DeleteNonEmpty.ValueBool())
	resp.Diagnostics.Append(resp.State.Set(ctx, &state)...)
}
