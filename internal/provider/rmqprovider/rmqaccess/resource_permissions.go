package rmqaccess

import (
	"context"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework-validators/listvalidator"
	"github.com/hashicorp/terraform-plugin-framework-validators/setvalidator"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/schema/validator"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// permissionsResource is the access of one user to one vhost.
type permissionsResource struct{ accessResource }

var _ resource.ResourceWithModifyPlan = (*permissionsResource)(nil)

// NewPermissionsResource returns the resource redeliver_rabbitmq_permissions.
func NewPermissionsResource() resource.Resource {
	user := tfutil.IdentityPart{Name: "user", Description: "The user's name."}
	return &permissionsResource{newAccessResource("permissions", rmqconfig.VHostPart, user)}
}

type permissionsModel struct {
	ID        types.String `tfsdk:"id"`
	VHost     types.String `tfsdk:"vhost"`
	User      types.String `tfsdk:"user"`
	Grants    types.List   `tfsdk:"grants"`
	Configure types.String `tfsdk:"configure"`
	Write     types.String `tfsdk:"write"`
	Read      types.String `tfsdk:"read"`
}

type grantModel struct {
	Manifest string                `tfsdk:"manifest"`
	Roles    []topology.AccessRole `tfsdk:"roles"`
}

func (m *permissionsModel) String() string {
	return fmt.Sprintf("permissions for user %q in vhost %q", m.User.ValueString(), m.VHost.ValueString())
}

func (m *permissionsModel) userInVHost() rmqadmin.UserInVHost {
	return rmqadmin.UserInVHost{User: m.User.ValueString(), VHost: m.VHost.ValueString()}
}

func (m *permissionsModel) key() string {
	return tfutil.ObjectKey("permissions", m.VHost.ValueString(), m.User.ValueString())
}

func (m *permissionsModel) setPatterns(configure, write, read string) {
	m.Configure, m.Write, m.Read = types.StringValue(configure), types.StringValue(write), types.StringValue(read)
}

func (m *permissionsModel) patterns() rmqadmin.Permissions {
	return rmqadmin.Permissions{
		Configure: m.Configure.ValueString(), Write: m.Write.ValueString(), Read: m.Read.ValueString(),
	}
}

func patternsOf(set topology.PermissionSet) rmqadmin.Permissions {
	return rmqadmin.Permissions{Configure: set.Configure, Write: set.Write, Read: set.Read}
}

func (*permissionsResource) Schema(_ context.Context, _ resource.SchemaRequest, resp *resource.SchemaResponse) {
	resp.Schema = schema.Schema{
		MarkdownDescription: "The minimum permissions that a user needs for its topics in one vhost, computed from their manifests. " +
			"RabbitMQ keeps one set per user and vhost, so list all of the user's topics in one resource." + administratorNote,
		Attributes: map[string]schema.Attribute{
			"id": schema.StringAttribute{Computed: true, MarkdownDescription: "The import id: `VHOST/USER`, percent-encoded."},
			"vhost": schema.StringAttribute{
				Optional: true, Computed: true, Validators: tfutil.VHostValidators(),
				MarkdownDescription: "The virtual host of the topics. Defaults to the provider's `rabbitmq.vhost`. Changing it replaces the permissions.",
			},
			"user": schema.StringAttribute{
				Required: true, Validators: addressableName(),
				MarkdownDescription: "The user's name. It cannot be the provider's own user. Changing it replaces the permissions.",
			},
			"grants": schema.ListNestedAttribute{
				Required: true, Validators: []validator.List{listvalidator.NoNullValues()},
				MarkdownDescription: "The user's topics and its roles on each. With `[]`, it can only see the vhost's objects.",
				NestedObject: schema.NestedAttributeObject{Attributes: map[string]schema.Attribute{
					"manifest": schema.StringAttribute{Required: true, MarkdownDescription: "The topic's `manifest`."},
					"roles": schema.SetAttribute{
						Required: true, ElementType: types.StringType,
						Validators: []validator.Set{
							setvalidator.SizeAtLeast(1), setvalidator.NoNullValues(), setvalidator.ValueStringsAre(tfutil.OneOf(topology.AccessRoles())...),
						},
						MarkdownDescription: "One or more of `consumer`, `confirming_consumer`, `publisher`, `delayed_publisher` " +
							"and `operator`. See [Least privilege](../guides/least_privilege.md).",
					},
				}},
			},
			"configure": schema.StringAttribute{Computed: true, MarkdownDescription: "The pattern of what the user may declare and delete. No role needs any."},
			"write":     schema.StringAttribute{Computed: true, MarkdownDescription: "The pattern of the exchanges that the user may publish to."},
			"read":      schema.StringAttribute{Computed: true, MarkdownDescription: "The pattern of the queues that the user may consume from."},
		},
	}
}

// computePatterns sets the patterns from the grants. The state may be nil.
func (m *permissionsModel) computePatterns(ctx context.Context, state *permissionsModel, diags *diag.Diagnostics) {
	m.Configure, m.Write, m.Read = types.StringUnknown(), types.StringUnknown(), types.StringUnknown()
	if !tfutil.FullyKnown(m.Grants) {
		return
	}
	var grants []grantModel
	diags.Append(m.Grants.ElementsAs(ctx, &grants, false)...)
	var sets []topology.PermissionSet
	for i, grant := range grants {
		grantSets, err := grant.permissions(m.VHost)
		if err != nil {
			diags.AddAttributeError(path.Root("grants").AtListIndex(i).AtName("manifest"), "Invalid grant",
				topology.Sentence(err))
		}
		sets = append(sets, grantSets...)
	}
	union := rmqtopology.UnitePermissions(sets)
	// Keep long patterns that the broker already has, until the resource changes.
	if state == nil || !state.ID.Equal(m.ID) || !state.Grants.Equal(m.Grants) || state.patterns() != patternsOf(union) {
		union = rmqtopology.FitPermissions(union)
	}
	m.setPatterns(union.Configure, union.Write, union.Read)
}

// permissions returns one set for each role.
func (g grantModel) permissions(vhost types.String) ([]topology.PermissionSet, error) {
	manifest, err := tfutil.DecodeManifest(g.Manifest, rmqtopology.Name)
	if err != nil {
		return nil, err
	}
	if !vhost.IsUnknown() && manifest.VHost != vhost.ValueString() {
		return nil, fmt.Errorf("topic %q is in vhost %q, but these permissions are for vhost %q. Set vhost to the topic's, and use one resource for each vhost",
			manifest.Topic, manifest.VHost, vhost.ValueString())
	}
	sets := make([]topology.PermissionSet, len(g.Roles))
	for i, role := range g.Roles {
		if sets[i], err = rmqtopology.Permissions(manifest, role); err != nil {
			return nil, err
		}
	}
	return sets, nil
}

func (r *permissionsResource) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	defer r.Identity.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan permissionsModel
	resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...)
	if resp.Diagnostics.HasError() {
		return
	}
	if err := r.write(ctx, &plan, true); err != nil {
		r.Runtime.AddFailure(&resp.Diagnostics, "Could not create the permissions", err)
		return
	}
	resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
}

func (r *permissionsResource) Update(ctx context.Context, req resource.UpdateRequest, resp *resource.UpdateResponse) {
	defer r.Identity.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan, state permissionsModel
	resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...)
	resp.Diagnostics.Append(req.State.Get(ctx, &state)...)
	if resp.Diagnostics.HasError() {
		return
	}

	// Most edits of a manifest leave the patterns as they are, and a write can close the user's connections.
	if plan.patterns() != state.patterns() {
		if err := r.write(ctx, &plan, false); err != nil {
			r.Runtime.AddFailure(&resp.Diagnostics, "Could not update the permissions", err)
			return
		}
	}
	resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
}

func (r *permissionsResource) write(ctx context.Context, plan *permissionsModel, isCreate bool) error {
	admin, providerUser, err := r.clientForApply(ctx)
	if err != nil {
		return err
	}
	if err := plan.lockout(providerUser).Refuse(); err != nil {
		return err
	}
	defer r.Runtime.Locks.Lock(plan.key())()
	if isCreate {
		livePermissions, err := admin.Permissions(ctx)
		if err != nil {
			return err
		}
		if _, exists := livePermissions[plan.userInVHost()]; exists {
			return rmqplan.ExistsError(plan.String(), r.importBlock(plan.ID))
		}
	}
	return admin.PutPermissions(ctx, plan.userInVHost(), plan.patterns())
}

func (r *permissionsResource) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	defer r.Identity.SetIdentity(ctx, &req.State, resp.Identity, &resp.Diagnostics)
	state, view, ok := rmqconfig.BeginRead[permissionsModel](ctx, r.Runtime, req, &resp.Diagnostics)
	if !ok {
		return
	}
	livePermissions, err := view.Permissions(ctx)
	live, found := livePermissions[state.userInVHost()]
	if !r.isRefreshable(ctx, found, err, state.Read.IsNull(), resp) {
		return
	}
	state.setPatterns(live.Configure, live.Write, live.Read)
	resp.Diagnostics.Append(resp.State.Set(ctx, &state)...)
}

func (r *permissionsResource) Delete(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	var state permissionsModel
	resp.Diagnostics.Append(req.State.Get(ctx, &state)...)
	if resp.Diagnostics.HasError() {
		return
	}
	admin, providerUser, err := r.clientForApply(ctx)
	if err == nil {
		err = state.lockout(providerUser).Refuse()
	}
	if err == nil {
		err = admin.DeletePermissions(ctx, state.userInVHost())
	}
	r.Runtime.AddFailure(&resp.Diagnostics, "Could not delete the permissions", err)
}
