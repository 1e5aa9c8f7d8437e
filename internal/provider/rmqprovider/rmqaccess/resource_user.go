package rmqaccess

import (
	"context"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework-validators/int64validator"
	"github.com/hashicorp/terraform-plugin-framework-validators/stringvalidator"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/schema/validator"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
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

	lockout := plan.update(ctx, providerUser, plan.setsPassword(state, password))
	switch {
	case lockout.SetsPassword:
	case exists && tagSet(user.Tags).Equal(plan.Tags):
		return nil
	case user.HidesPassword():
		lockout.ResendsPassword = true
	default:
		password = types.StringNull()
	}
	if err := lockout.Refuse(); err != nil {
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
		err = state.deletion(providerUser).Refuse()
	}
	if err == nil {
		err = admin.DeleteUser(ctx, state.Name.ValueString())
	}
	r.Runtime.AddFailure(&resp.Diagnostics, "Could not delete the user", err)
}
