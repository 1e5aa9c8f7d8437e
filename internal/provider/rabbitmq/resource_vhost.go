package rabbitmq

import (
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema/stringdefault"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	rabbitmqadmin "github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/admin"
)

// vhostResource is a virtual host.
type vhostResource struct{ accessResource }

var _ resource.ResourceWithModifyPlan = (*vhostResource)(nil)

func newVHostResource() resource.Resource {
	return &vhostResource{accessResource{
		typeName: tfutil.TypeName + "_rabbitmq_vhost", importForm: "NAME",
		form: tfutil.IdentityForm{Segments: []tfutil.IdentityPart{{Name: "name", Description: "The vhost's name."}}},
	}}
}

type vhostModel struct {
	ID          types.String `tfsdk:"id"`
	Name        types.String `tfsdk:"name"`
	Description types.String `tfsdk:"description"`
	Tags        types.Set    `tfsdk:"tags"`
}

func (m *vhostModel) String() string { return fmt.Sprintf("vhost %q", m.Name.ValueString()) }

func vhostKey(name string) string { return tfutil.ObjectKey("vhost", name, "") }

func (*vhostResource) Schema(_ context.Context, _ resource.SchemaRequest, resp *resource.SchemaResponse) {
	resp.Schema = schema.Schema{
		MarkdownDescription: "A virtual host. It is deleted only if it has no queues." + needsAdministrator,
		Attributes: map[string]schema.Attribute{
			"id": schema.StringAttribute{Computed: true, MarkdownDescription: "The import id: the name, percent-encoded."},
			"name": schema.StringAttribute{
				Required: true, Validators: tfutil.VhostName(),
				MarkdownDescription: "The vhost's name. Refer to it in the `vhost` of other resources, so that Terraform creates the vhost first and destroys it last. " +
					"Changing it replaces the vhost.",
			},
			"description": schema.StringAttribute{
				Optional: true, Computed: true, Default: stringdefault.StaticString(""),
				MarkdownDescription: "A description for the management UI. Defaults to none.",
			},
			"tags": tagsAttribute("The vhost's tags. Defaults to none."),
		},
	}
}

func (r *vhostResource) ModifyPlan(ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse) {
	diags := &resp.Diagnostics
	_, plan, state := tfutil.PlanModels[vhostModel](ctx, req, diags)
	if diags.HasError() {
		return
	}
	if plan != nil {
		r.rt.keepsAny.Store(true)
		plan.ID = accessID(plan.Name)
		diags.Append(resp.Plan.Set(ctx, plan)...)
	}
	if plan != nil && state != nil {
		tfutil.ReplaceChanged(resp, map[string][2]attr.Value{"name": {state.Name, plan.Name}})
	}
	view, _ := r.planner(ctx, diags)
	switch {
	case view == nil:
	case plan == nil || len(resp.RequiresReplace) > 0:
		r.checkDelete(ctx, view, state.Name.ValueString(), plan != nil, diags)
	case state == nil && !plan.Name.IsUnknown():
		all, err := view.LiveVHosts(ctx)
		_, exists := all[plan.Name.ValueString()]
		r.checkCreate(vhostKey(plan.Name.ValueString()), plan.String(), plan.ID, exists, err, diags)
	}
}

// checkDelete reports the queues that would block the delete. A rename is refused if there are any: Terraform would destroy the
// topics before it learns whether other queues remain.
func (r *vhostResource) checkDelete(ctx context.Context, view *rabbitmqadmin.View, name string, renames bool, diags *diag.Diagnostics) {
	queues, err := view.Queues(ctx, name)
	if err != nil {
		r.rt.sayUnchecked(diags, err)
		return
	}
	remain := func() bool {
		queues = slices.DeleteFunc(queues, func(q rabbitmqadmin.LiveQueue) bool { return r.rt.claims.destroysQueue(name, q.Name) })
		return len(queues) > 0
	}
	summary := fmt.Sprintf("Vhost %q has queues", name)
	switch {
	case len(queues) == 0:
	case renames:
		diags.AddError(summary, fmt.Sprintf("This plan replaces vhost %q, which has %s. Add a second vhost resource, move the topics there, and then remove this one.", name, someQueues(queues)))
	case r.rt.blocksDestroy(ctx, remain):
		diags.AddError(summary, fmt.Sprintf("This plan destroys vhost %q, which still has %s. %s.", name, someQueues(queues), emptyOrKeepVHost)+destroyThemFirst)
	case remain():
		diags.AddWarning(summary, fmt.Sprintf("This plan destroys vhost %q, which has %s. Apply refuses unless this plan destroys these queues too.", name, someQueues(queues)))
	}
}

const emptyOrKeepVHost = "Delete the queues first, or keep the vhost with terraform state rm ADDRESS"

// someQueues names the first few queues and counts the rest.
func someQueues(queues []rabbitmqadmin.LiveQueue) string {
	const listed = 10
	var names []string
	for _, q := range queues[:min(len(queues), listed)] {
		names = append(names, q.Name)
	}
	switch {
	case len(queues) == 1:
		return "the queue " + quoted(names)
	case len(queues) > listed:
		return fmt.Sprintf("%d queues, among them %s", len(queues), quoted(names))
	}
	return "the queues " + quoted(names)
}

func (r *vhostResource) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	defer r.form.Identify(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan vhostModel
	if resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...); resp.Diagnostics.HasError() {
		return
	}
	if err := r.write(ctx, &plan, true); err != nil {
		r.rt.addFailure(&resp.Diagnostics, "Could not create the vhost", err)
		return
	}
	resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
}

func (r *vhostResource) Update(ctx context.Context, req resource.UpdateRequest, resp *resource.UpdateResponse) {
	defer r.form.Identify(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan vhostModel
	if resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...); resp.Diagnostics.HasError() {
		return
	}
	if err := r.write(ctx, &plan, false); err != nil {
		r.rt.addFailure(&resp.Diagnostics, "Could not update the vhost", err)
		return
	}
	resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
}

func (r *vhostResource) write(ctx context.Context, plan *vhostModel, creating bool) error {
	admin, err := r.rt.Admin()
	if err != nil {
		return err
	}
	name := plan.Name.ValueString()
	defer r.rt.Locks.Lock(vhostKey(name))()
	all, err := admin.LiveVHosts(ctx)
	vhost, exists := all[name]
	vhost.Name, vhost.Description, vhost.Tags = name, plan.Description.ValueString(), tfutil.StringsOf(ctx, plan.Tags)
	switch {
	case err != nil:
		return err
	case !exists:
		return admin.CreateVHost(ctx, vhost)
	case creating:
		return r.errExists(plan.String(), plan.ID)
	}
	return admin.PutVHost(ctx, vhost)
}

func (r *vhostResource) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	defer r.form.Identify(ctx, &req.State, resp.Identity, &resp.Diagnostics)
	var state vhostModel
	if resp.Diagnostics.Append(req.State.Get(ctx, &state)...); resp.Diagnostics.HasError() {
		return
	}
	view, ok := r.rt.Reader(&resp.Diagnostics)
	if !ok {
		return
	}
	all, err := view.LiveVHosts(ctx)
	if AddBrokerError(&resp.Diagnostics, "Could not read the vhost", err); err != nil {
		return
	}
	live, found := all[state.Name.ValueString()]
	if !found {
		resp.State.RemoveResource(ctx)
		return
	}
	state.Description, state.Tags = types.StringValue(live.Description), tagSet(live.Tags)
	resp.Diagnostics.Append(resp.State.Set(ctx, &state)...)
}

func (r *vhostResource) Delete(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	var state vhostModel
	if resp.Diagnostics.Append(req.State.Get(ctx, &state)...); resp.Diagnostics.HasError() {
		return
	}
	r.rt.addFailure(&resp.Diagnostics, "Could not delete the vhost", r.delete(ctx, state.Name.ValueString()))
}

func (r *vhostResource) delete(ctx context.Context, name string) error {
	admin, err := r.rt.Admin()
	if err != nil {
		return err
	}
	queues, err := admin.DeleteVHostIfEmpty(ctx, name)
	if len(queues) > 0 {
		return fmt.Errorf("vhost %q still has %s. %s", name, someQueues(queues), emptyOrKeepVHost)
	}
	return err
}
