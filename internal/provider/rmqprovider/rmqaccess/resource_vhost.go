package rmqaccess

import (
	"cmp"
	"context"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema/stringdefault"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// vhostResource is a virtual host.
type vhostResource struct{ accessResource }

var _ resource.ResourceWithModifyPlan = (*vhostResource)(nil)

// NewVHostResource returns the resource redeliver_rabbitmq_vhost.
func NewVHostResource() resource.Resource {
	return &vhostResource{newAccessResource("vhost", tfutil.IdentityPart{Name: "name", Description: "The vhost's name."})}
}

type vhostModel struct {
	ID             types.String `tfsdk:"id"`
	Name           types.String `tfsdk:"name"`
	Description    types.String `tfsdk:"description"`
	Tags           types.Set    `tfsdk:"tags"`
	DeleteNonEmpty types.Bool   `tfsdk:"delete_non_empty"`
	// DefaultQueueType and DeletionProtection keep the broker's values if the configuration does not set them.
	DefaultQueueType   types.String `tfsdk:"default_queue_type"`
	DeletionProtection types.Bool   `tfsdk:"deletion_protection"`
}

// defaultType returns the type that the vhost gives to a queue that is declared without a type.
func defaultType(v rmqadmin.LiveVHost) types.String {
	return types.StringValue(cmp.Or(v.DefaultQueueType, string(rmqtopology.Classic)))
}

func (m *vhostModel) String() string { return fmt.Sprintf("vhost %q", m.Name.ValueString()) }

func (*vhostResource) Schema(_ context.Context, _ resource.SchemaRequest, resp *resource.SchemaResponse) {
	resp.Schema = schema.Schema{
		MarkdownDescription: "A virtual host. It is deleted only if its queues have neither messages nor consumers." +
			administratorNote,
		Attributes: map[string]schema.Attribute{
			"id": schema.StringAttribute{Computed: true, MarkdownDescription: "The import id: the name, percent-encoded."},
			"name": schema.StringAttribute{
				Required: true, Validators: tfutil.VHostValidators(),
				MarkdownDescription: "The vhost's name. Refer to it in the `vhost` of other resources, so that Terraform creates the vhost first and destroys it last. " +
					"Changing it replaces the vhost.",
			},
			"description": schema.StringAttribute{
				Optional: true, Computed: true, Default: stringdefault.StaticString(""),
				MarkdownDescription: "A description for the management UI. Defaults to none.",
			},
			"tags": tagsAttribute("The vhost's tags. Defaults to none."),
			"default_queue_type": schema.StringAttribute{
				Optional: true, Computed: true, Validators: tfutil.OneOf([]string{"classic", "quorum", "stream"}),
				MarkdownDescription: "The type of a queue that is declared without one: `classic`, or since RabbitMQ " +
					rmqplan.DefaultQueueTypeSince +
					" `quorum` or `stream`. This provider always states the type of its own " +
					"queues. Defaults to the broker's current value.",
			},
			"delete_non_empty": schema.BoolAttribute{
				Optional: true,
				MarkdownDescription: "Delete the vhost even if queues that applications declared have messages or consumers, " +
					"such as for a preview environment. Apply it before the destroy. Defaults to `false`.",
			},
			"deletion_protection": schema.BoolAttribute{
				Optional: true, Computed: true,
				MarkdownDescription: "Whether RabbitMQ refuses to delete the vhost; `true` needs RabbitMQ " +
					rmqplan.DeletionProtectionSince + ". Before a destroy or a rename, set it to `false` in an apply of its " +
					"own. Defaults to the broker's current value.",
			},
		},
	}
}

func (r *vhostResource) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	defer r.Identity.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var config, plan vhostModel
	resp.Diagnostics.Append(req.Config.Get(ctx, &config)...)
	resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...)
	if resp.Diagnostics.HasError() {
		return
	}
	if err := r.write(ctx, &config, &plan, true); err != nil {
		r.Runtime.AddFailure(&resp.Diagnostics, "Could not create the vhost", err)
		return
	}
	resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
}

func (r *vhostResource) Update(ctx context.Context, req resource.UpdateRequest, resp *resource.UpdateResponse) {
	defer r.Identity.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var config, plan vhostModel
	resp.Diagnostics.Append(req.Config.Get(ctx, &config)...)
	resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...)
	if resp.Diagnostics.HasError() {
		return
	}
	// Only the plan respects ignore_changes.
	if !plan.DefaultQueueType.Equal(config.DefaultQueueType) {
		config.DefaultQueueType = types.StringNull()
	}
	if !plan.DeletionProtection.Equal(config.DeletionProtection) {
		config.DeletionProtection = types.BoolNull()
	}
	if err := r.write(ctx, &config, &plan, false); err != nil {
		r.Runtime.AddFailure(&resp.Diagnostics, "Could not update the vhost", err)
		return
	}
	resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
}

// write creates or updates the vhost, and fills in the attributes that the plan left unknown.
func (r *vhostResource) write(ctx context.Context, config, plan *vhostModel, isCreate bool) error {
	admin, err := r.Runtime.ClientForWrite()
	if err != nil {
		return err
	}
	version, err := admin.View().Version(ctx)
	if err := cmp.Or(err, config.refuseUnsupported(version)); err != nil {
		return err
	}
	name := plan.Name.ValueString()
	defer r.Runtime.Locks.Lock(rmqchange.VHostKey(name))()
	vhosts, err := admin.LiveVHosts(ctx)
	vhost, exists := vhosts[name]
	vhost.Name, vhost.Description, vhost.Tags = name, plan.Description.ValueString(), tfutil.StringsOf(ctx, plan.Tags)
	vhost.DefaultQueueType = cmp.Or(config.DefaultQueueType.ValueString(), vhost.DefaultQueueType)
	switch {
	case err != nil:
	case !exists:
		err = admin.CreateVHost(ctx, vhost)
	case isCreate:
		err = rmqplan.ExistsError(plan.String(), r.importBlock(plan.ID))
	default:
		err = admin.PutVHost(ctx, vhost)
	}
	if protect := config.DeletionProtection; err == nil && !protect.IsNull() && protect.ValueBool() != vhost.Protected {
		err = admin.ProtectVHost(ctx, name, protect.ValueBool())
	}
	// If no default queue type was configured, read back the type that the broker chose.
	if err == nil && plan.DefaultQueueType.IsUnknown() {
		vhosts, err = admin.LiveVHosts(ctx)
		plan.DefaultQueueType = defaultType(vhosts[name])
	}
	if plan.DeletionProtection.IsUnknown() {
		plan.DeletionProtection = types.BoolValue(vhost.Protected)
	}
	return err
}

func (r *vhostResource) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	defer r.Identity.SetIdentity(ctx, &req.State, resp.Identity, &resp.Diagnostics)
	state, view, ok := rmqconfig.BeginRead[vhostModel](ctx, r.Runtime, req, &resp.Diagnostics)
	if !ok {
		return
	}
	vhosts, err := view.LiveVHosts(ctx)
	live, found := vhosts[state.Name.ValueString()]
	if !r.isRefreshable(ctx, found, err, state.Tags.IsNull(), resp) {
		return
	}
	state.Description, state.Tags = types.StringValue(live.Description), tagSet(live.Tags)
	state.DefaultQueueType, state.DeletionProtection = defaultType(live), types.BoolValue(live.Protected)
	resp.Diagnostics.Append(resp.State.Set(ctx, &state)...)
}

func (r *vhostResource) Delete(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	var state vhostModel
	resp.Diagnostics.Append(req.State.Get(ctx, &state)...)
	if resp.Diagnostics.HasError() {
		return
	}
	r.Runtime.AddFailure(&resp.Diagnostics, "Could not delete the vhost", r.delete(ctx, &state))
}

func (r *vhostResource) delete(ctx context.Context, state *vhostModel) error {
	admin, err := r.Runtime.ClientForWrite()
	if err != nil {
		return err
	}
	name := state.Name.ValueString()
	if state.DeleteNonEmpty.ValueBool() {
		return admin.DeleteVHost(ctx, name)
	}
	queues, err := admin.DeleteVHostIfIdle(ctx, name)
	if len(queues) > 0 {
		return fmt.Errorf("vhost %q still has %s in use. %s", name, rmqplan.NameQueues(queueNames(queues)),
			rmqplan.BusyVHostAdvice)
	}
	return err
}
