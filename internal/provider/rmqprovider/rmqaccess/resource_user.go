package rmqaccess

import (
	"context"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework-validators/int64validator"
	"github.com/hashicorp/terraform-plugin-framework-validators/stringvalidator"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/schema/validator"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
)

// userResource is a user in RabbitMQ's internal database.
type userResource struct{ accessResource }

var _ resource.ResourceWithModifyPlan = (*userResource)(nil)

// NewUserResource returns the resource redeliver_rabbitmq_user.
func NewUserResource() resource.Resource {
	return &userResource{newAccessResource("user", tfutil.IdentityPart{Name: "name", Description: "The user's name."})}
}

type userModel struct {
	ID   types.String `tfsdk:"id"`
	Name types.String `tfsdk:"name"`
	Tags types.Set    `tfsdk:"tags"`
	// Password is null except in the configuration.
	Password        types.String `tfsdk:"password_wo"`
	PasswordVersion types.Int64  `tfsdk:"password_wo_version"`
	HasPassword     types.Bool   `tfsdk:"has_password"`
}

func (m *userModel) String() string { return fmt.Sprintf("user %q", m.Name.ValueString()) }

func (m *userModel) key() string { return userKey(m.Name.ValueString()) }

func userKey(name string) string { return tfutil.ObjectKey("user", "", name) }

// setsPassword reports whether the change from state to m writes the configured password.
func (m *userModel) setsPassword(state *userModel, password types.String) bool {
	return !password.IsNull() &&
		(state == nil || !state.HasPassword.ValueBool() || !m.PasswordVersion.IsNull() && !m.PasswordVersion.Equal(state.PasswordVersion))
}

func (*userResource) Schema(_ context.Context, _ resource.SchemaRequest, resp *resource.SchemaResponse) {
	resp.Schema = schema.Schema{
		MarkdownDescription: "A RabbitMQ user. Its password is write-only and never stored in the state." + administratorNote,
		Attributes: map[string]schema.Attribute{
			"id": schema.StringAttribute{Computed: true, MarkdownDescription: "The import id: the name, percent-encoded."},
			"name": schema.StringAttribute{
				Required: true, Validators: addressableName(),
				MarkdownDescription: "The user's name. Changing it replaces the user.",
			},
			"tags": tagsAttribute("The user's tags, such as `management` or `monitoring`. Consumers and publishers need none, which is the default."),
			"password_wo": schema.StringAttribute{
				Optional: true, Sensitive: true, WriteOnly: true, Validators: []validator.String{stringvalidator.LengthAtLeast(1)},
				MarkdownDescription: "The password; needs Terraform or OpenTofu 1.11. It is sent if the user is new, has no password, or `password_wo_version` changes. " +
					"If it is left out, an existing user keeps its password and a new user has none.",
			},
			"password_wo_version": schema.Int64Attribute{
				Optional: true, Validators: []validator.Int64{int64validator.AlsoRequires(path.MatchRoot("password_wo"))},
				MarkdownDescription: "Set or change this number to send `password_wo` again. Open connections stay open. " +
					"Leave it out on import to keep the current password.",
			},
			"has_password": schema.BoolAttribute{
				Computed:            true,
				MarkdownDescription: "Whether the user has a password. A password that was cleared on the broker shows as drift; one that was changed does not.",
			},
		},
	}
}

func (r *userResource) ModifyPlan(ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse) {
	diags := &resp.Diagnostics
	config, plan, state := tfutil.PlanModels[userModel](ctx, req, diags)
	if diags.HasError() {
		return
	}
	if plan != nil {
		r.Runtime.Claims.KeepsAny.Store(true)
		plan.ID = accessID(plan.Name)
		plan.HasPassword = types.BoolValue(!config.Password.IsNull() || state != nil && state.HasPassword.ValueBool())
		if config.Password.IsUnknown() && (state == nil || !state.HasPassword.ValueBool()) {
			// The unknown password may turn out to be null.
			plan.HasPassword = types.BoolUnknown()
		}
		diags.Append(resp.Plan.Set(ctx, plan)...)
	}
	if plan != nil && state != nil {
		r.Runtime.ReplaceChanged(resp, "name", state.Name, plan.Name)
	}
	const lockoutSummary = "The provider would lock itself out"
	view, providerUser := r.viewForPlan(ctx, diags)
	switch {
	case view == nil:
	case plan == nil || len(resp.RequiresReplace) > 0:
		rmqchange.AddBrokerError(diags, lockoutSummary, state.refuseSelfDelete(providerUser))
		r.claimRemoval(state.key(), state.String(), diags)
		if plan != nil && !diags.HasError() {
			r.checkRename(ctx, config, state, diags)
		}
	case state != nil:
		rmqchange.AddBrokerError(diags, lockoutSummary,
			plan.refuseSelfUpdate(ctx, providerUser, plan.setsPassword(state, config.Password)))
	case !plan.Name.IsUnknown():
		users, err := view.Users(ctx)
		_, exists := users[plan.Name.ValueString()]
		r.checkCreate(plan.key(), plan.String(), plan.ID, exists, err, diags)
	}
}

// checkRename refuses a rename that locks applications out. RabbitMQ cannot rename a user, so it is replaced.
func (r *userResource) checkRename(ctx context.Context, config, state *userModel, diags *diag.Diagnostics) {
	r.refuseDisconnect(ctx, state.Name.ValueString(), "", "replaces "+state.String(), diags)
	if state.HasPassword.ValueBool() && config.Password.IsNull() {
		diags.AddAttributeError(path.Root("password_wo"), "The renamed user would have no password",
			fmt.Sprintf("This plan replaces %s, and the new user does not get its password. Set password_wo.", state))
	}
}

func (m *userModel) refuseSelfDelete(providerUser string) error {
	if m.Name.ValueString() != providerUser {
		return nil
	}
	return fmt.Errorf("the provider logs in as %s and cannot delete it. Run as another administrator, or keep the user with terraform state rm ADDRESS", m)
}

func (m *userModel) refuseSelfUpdate(ctx context.Context, providerUser string, setsPassword bool) error {
	switch {
	case m.Name.ValueString() != providerUser:
	case setsPassword:
		return fmt.Errorf("the provider logs in as %s and cannot change its password. Run as another administrator, or leave password_wo out", m)
	case tfutil.FullyKnown(m.Tags) && !(rmqadmin.User{Tags: tfutil.StringsOf(ctx, m.Tags)}).IsAdministrator():
		return fmt.Errorf(`the provider logs in as %s, which needs the tag "administrator". Add it to tags, or run as another administrator`, m)
	}
	return nil
}

func (r *userResource) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	defer r.Identity.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var config, plan userModel
	resp.Diagnostics.Append(req.Config.Get(ctx, &config)...)
	resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...)
	if resp.Diagnostics.HasError() {
		return
	}
	if err := r.write(ctx, &plan, nil, config.Password); err != nil {
		r.Runtime.AddFailure(&resp.Diagnostics, "Could not create the user", err)
		return
	}
	resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
}

func (r *userResource) Update(ctx context.Context, req resource.UpdateRequest, resp *resource.UpdateResponse) {
	defer r.Identity.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var config, plan, state userModel
	resp.Diagnostics.Append(req.Config.Get(ctx, &config)...)
	resp.Diagnostics.Append(req.State.Get(ctx, &state)...)
	resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...)
	if resp.Diagnostics.HasError() {
		return
	}
	if err := r.write(ctx, &plan, &state, config.Password); err != nil {
		r.Runtime.AddFailure(&resp.Diagnostics, "Could not update the user", err)
		return
	}
	resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
}

// write creates the user if state is nil, and updates it otherwise.
func (r *userResource) write(ctx context.Context, plan, state *userModel, password types.String) error {
	admin, providerUser, err := r.clientForApply(ctx)
	if err != nil {
		return err
	}
	defer r.Runtime.Locks.Lock(plan.key())()
	users, err := admin.Users(ctx)
	user, exists := users[plan.Name.ValueString()]
	switch {
	case err != nil:
		return err
	case state == nil && exists:
		return rmqplan.ExistsError(plan.String(), r.importBlock(plan.ID))
	case state == nil:
		user = rmqadmin.User{Name: plan.Name.ValueString(), PasswordHash: new(string)}
	case !exists:
		return fmt.Errorf("%s was deleted after the plan was made. Plan again to recreate it", plan)
	}
	if !plan.setsPassword(state, password) {
		password = types.StringNull()
	}
	if err := plan.refuseSelfUpdate(ctx, providerUser, !password.IsNull()); err != nil {
		return err
	}
	user.Tags = tfutil.StringsOf(ctx, plan.Tags)
	return admin.PutUser(ctx, user, password.ValueString())
}

func (r *userResource) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	defer r.Identity.SetIdentity(ctx, &req.State, resp.Identity, &resp.Diagnostics)
	state, view, ok := rmqconfig.BeginRead[userModel](ctx, r.Runtime, req, &resp.Diagnostics)
	if !ok {
		return
	}
	users, err := view.Users(ctx)
	live, found := users[state.Name.ValueString()]
	if !r.isRefreshable(ctx, found, err, state.Tags.IsNull(), resp) {
		return
	}
	state.Tags, state.HasPassword = tagSet(live.Tags), types.BoolValue(live.HasPassword())
	resp.Diagnostics.Append(resp.State.Set(ctx, &state)...)
}

func (r *userResource) Delete(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	var state userModel
	resp.Diagnostics.Append(req.State.Get(ctx, &state)...)
	if resp.Diagnostics.HasError() {
		return
	}
	admin, providerUser, err := r.clientForApply(ctx)
	if err == nil {
		err = state.refuseSelfDelete(providerUser)
	}
	if err == nil {
		err = admin.DeleteUser(ctx, state.Name.ValueString())
	}
	r.Runtime.AddFailure(&resp.Diagnostics, "Could not delete the user", err)
}
