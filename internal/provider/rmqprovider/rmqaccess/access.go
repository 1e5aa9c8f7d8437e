package rmqaccess

import (
	"context"
	"errors"
	"regexp"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework-validators/setvalidator"
	"github.com/hashicorp/terraform-plugin-framework-validators/stringvalidator"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema/setdefault"
	"github.com/hashicorp/terraform-plugin-framework/schema/validator"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
)

// accessResource is the common part of the vhost, user, permissions and policy resources.
type accessResource struct {
	rmqconfig.Resource
	// noun names the resource in errors.
	noun string
}

// newAccessResource returns the base of a resource that a rename replaces. The segments are the parts of its import id.
func newAccessResource(noun string, segments ...tfutil.IdentityPart) accessResource {
	r := rmqconfig.NewResource(tfutil.TypeName+"_rabbitmq_"+noun, tfutil.IdentityForm{Segments: segments})
	r.HasFixedIdentity = true
	return accessResource{r, noun}
}

const administratorNote = " The provider's user needs the tag `administrator`."

// ImportState sets the id and the attributes in it. Read sets the rest.
func (r *accessResource) ImportState(ctx context.Context, req resource.ImportStateRequest, resp *resource.ImportStateResponse) {
	defer r.Identity.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	id, ok := r.ImportID(ctx, req, &resp.Diagnostics)
	if !ok {
		return
	}
	resp.Diagnostics.Append(resp.State.SetAttribute(ctx, path.Root("id"), id.String())...)
	for i, part := range r.Identity.Segments {
		resp.Diagnostics.Append(resp.State.SetAttribute(ctx, path.Root(part.Name), id.Segments[i])...)
	}
}

// accessID returns the import id that consists of these names. It is unknown if any name is unknown.
func accessID(names ...types.String) types.String {
	var id tfutil.ImportID
	for _, name := range names {
		if name.IsUnknown() {
			return types.StringUnknown()
		}
		id.Segments = append(id.Segments, name.ValueString())
	}
	return types.StringValue(id.String())
}

// clientForApply returns the client for an apply, and the name of the provider's user.
func (r *accessResource) clientForApply(ctx context.Context) (admin *rmqadmin.Client, providerUser string, err error) {
	if admin, err = r.Runtime.ClientForWrite(); err == nil {
		providerUser, err = admin.Administrator(ctx)
	}
	return admin, providerUser, err
}

func (r *accessResource) importBlock(id types.String) string {
	return tfutil.ImportBlock(r.TypeName, id.ValueString())
}

// tagsAttribute returns the schema of a set of tags. The management API takes them as one comma-separated string.
func tagsAttribute(description string) schema.Attribute {
	return schema.SetAttribute{
		Optional: true, Computed: true, ElementType: types.StringType, Default: setdefault.StaticValue(tfutil.StringSet(nil)),
		Validators: []validator.Set{setvalidator.NoNullValues(), setvalidator.ValueStringsAre(
			stringvalidator.RegexMatches(regexp.MustCompile(`^[^,\s]([^,]*[^,\s])?$`), "must be one tag, without commas or surrounding spaces"),
		)},
		MarkdownDescription: description,
	}
}

// addressableName accepts the names that the management API can address.
func addressableName() []validator.String {
	return []validator.String{stringvalidator.LengthAtLeast(1), stringvalidator.NoneOf(".", "..")}
}

// tagSet converts the broker's list of tags, which may contain duplicates, to a Terraform set.
func tagSet(tags []string) types.Set {
	return tfutil.StringSet(slices.Compact(slices.Sorted(slices.Values(tags))))
}

// isRefreshable reports whether a Read has found its object. Otherwise it reports err, or removes the resource from the
// state. If the provider's user is not an administrator, it only warns and keeps the old state, which an import lacks.
func (r *accessResource) isRefreshable(
	ctx context.Context, found bool, err error, isImport bool, resp *resource.ReadResponse,
) bool {
	switch {
	case !isImport && errors.Is(err, rmqadmin.ErrPermission):
		r.Runtime.Write(&resp.Diagnostics, rmqplan.Gaps{Denied: manageAccessAction}.Check())
	case err != nil:
		rmqchange.AddBrokerError(&resp.Diagnostics, "Could not read the "+r.noun, err)
	case !found:
		resp.State.RemoveResource(ctx)
	}
	return err == nil && found
}

const manageAccessAction = "manage vhosts, users and permissions"

// edit has the models of a plan. plan is nil for a destroy, and state is nil for a create.
type edit[Model any] struct {
	config, plan, state *Model
	isReplaced          bool
}

func readEdit[Model any](
	ctx context.Context, rt *rmqconfig.Runtime, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse,
) (e edit[Model]) {
	e.config, e.plan, e.state = tfutil.PlanModels[Model](ctx, req, &resp.Diagnostics)
	rt.RefuseUnconfigured(&resp.Diagnostics)
	if e.plan != nil {
		rt.Claims.KeepsAny.Store(true)
	}
	return e
}

// save makes the resolved model the plan.
func (e edit[Model]) save(ctx context.Context, resp *resource.ModifyPlanResponse) edit[Model] {
	resp.Diagnostics.Append(resp.Plan.Set(ctx, e.plan)...)
	e.isReplaced = len(resp.RequiresReplace) > 0
	return e
}
