package rabbitmq

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema/booldefault"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema/stringdefault"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	rabbitmqadmin "github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/admin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq/routes"
)

const bindingTypeName = tfutil.TypeName + "_rabbitmq_binding"

// bindingResource is one binding with typed arguments, or one whose
// destination is no topic.
type bindingResource struct{ configured }

var (
	_ resource.ResourceWithConfigure   = (*bindingResource)(nil)
	_ resource.ResourceWithModifyPlan  = (*bindingResource)(nil)
	_ resource.ResourceWithImportState = (*bindingResource)(nil)
)

func newBindingResource() resource.Resource { return &bindingResource{} }

type bindingResourceModel struct {
	ID              types.String  `tfsdk:"id"`
	VHost           types.String  `tfsdk:"vhost"`
	Source          types.String  `tfsdk:"source"`
	Destination     types.String  `tfsdk:"destination"`
	DestinationType types.String  `tfsdk:"destination_type"`
	RoutingKey      types.String  `tfsdk:"routing_key"`
	Arguments       types.Dynamic `tfsdk:"arguments"`
	AdoptExisting   types.Bool    `tfsdk:"adopt_existing"`
}

func (*bindingResource) Metadata(_ context.Context, _ resource.MetadataRequest, resp *resource.MetadataResponse) {
	resp.TypeName = bindingTypeName
}

func (*bindingResource) Schema(_ context.Context, _ resource.SchemaRequest, resp *resource.SchemaResponse) {
	resp.Schema = schema.Schema{
		MarkdownDescription: "A binding from an exchange to a queue or another exchange. Use it for bindings with typed arguments, " +
			"as a headers exchange needs; for plain bindings, use the topic's `bindings`. RabbitMQ cannot change a binding, " +
			"so any change replaces it.",
		Attributes: map[string]schema.Attribute{
			"id": schema.StringAttribute{
				Computed: true,
				MarkdownDescription: "The import id: `VHOST/SOURCE/DESTINATION_TYPE/DESTINATION?routing_key=...&arguments=...`, percent-encoded, " +
					"with the arguments as JSON.",
			},
			"vhost": schema.StringAttribute{
				Optional: true, Computed: true, Validators: tfutil.VhostName(),
				MarkdownDescription: "The virtual host. Defaults to the provider's `rabbitmq.vhost`.",
			},
			"source": schema.StringAttribute{
				Required: true, Validators: tfutil.BindingSource(),
				MarkdownDescription: "The source exchange.",
			},
			"destination": schema.StringAttribute{
				Required:            true,
				MarkdownDescription: "The destination queue or exchange.",
			},
			"destination_type": schema.StringAttribute{
				Optional: true, Computed: true, Default: stringdefault.StaticString("queue"), Validators: tfutil.OneOf([]string{"queue", "exchange"}),
				MarkdownDescription: "The destination's type: `queue` (the default) or `exchange`.",
			},
			"routing_key": schema.StringAttribute{
				Optional: true, Computed: true, Default: stringdefault.StaticString(""),
				MarkdownDescription: "The routing key. Defaults to `\"\"`.",
			},
			"arguments": schema.DynamicAttribute{
				Optional:            true,
				MarkdownDescription: "Arguments, such as `{ \"x-match\" = \"all\", priority = 5 }`. Types are kept: a number stays a number and `\"5\"` a string.",
			},
			"adopt_existing": schema.BoolAttribute{
				Optional: true, Computed: true, Default: booldefault.StaticBool(false),
				MarkdownDescription: "On create, adopt the binding instead of failing if it exists. Defaults to `false`.",
			},
		},
	}
}

func (r *bindingResource) Configure(ctx context.Context, req resource.ConfigureRequest, resp *resource.ConfigureResponse) {
	r.configure(ctx, req.ProviderData, &resp.Diagnostics)
}

// binding is the model as a binding; known is false while its arguments are not known.
func (m *bindingResourceModel) binding() (b rmqtopology.Binding, known bool, err error) {
	args, known, err := tfutil.DynamicArguments(m.Arguments)
	return rmqtopology.Binding{
		Source: m.Source.ValueString(), Destination: m.Destination.ValueString(), DestinationType: m.DestinationType.ValueString(),
		RoutingKey: m.RoutingKey.ValueString(), Arguments: args,
	}, known, err
}

func (m *bindingResourceModel) importID(args topology.Arguments) string {
	return bindingID(m.VHost.ValueString(), rmqtopology.Binding{
		Source: m.Source.ValueString(), Destination: m.Destination.ValueString(), DestinationType: m.DestinationType.ValueString(), RoutingKey: m.RoutingKey.ValueString(), Arguments: args,
	})
}

// bindingID is what a binding is imported by.
func bindingID(vhost string, b rmqtopology.Binding) string {
	params := map[string]string{"routing_key": b.RoutingKey}
	if len(b.Arguments) > 0 {
		params["arguments"] = topology.CanonicalJSON(b.Arguments)
	}
	return tfutil.ImportID{Segments: []string{vhost, b.Source, b.DestinationType, b.Destination}, Params: params}.String()
}

func (m *bindingResourceModel) objects() []object {
	return []object{{"binding", m.VHost.ValueString(), m.ID.ValueString()}}
}

func (r *bindingResource) ModifyPlan(ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse) {
	config, plan, state := tfutil.PlanModels[bindingResourceModel](ctx, req, &resp.Diagnostics)
	if resp.Diagnostics.HasError() {
		return
	}
	if plan == nil {
		r.rt.claim(state.objects(), nil, false, &resp.Diagnostics)
		return
	}
	replacing := state == nil && tfutil.IsSecondPlan(ctx, req.Private)
	tfutil.PassToDelete(ctx, resp.Private, types.BoolNull(), &resp.Diagnostics)
	b, known, err := plan.binding()
	if err != nil {
		resp.Diagnostics.AddAttributeError(path.Root("arguments"), "Invalid arguments", tfutil.Sentence(err))
		return
	}
	if state == nil {
		plan.VHost = r.rt.plannedVHost(config.VHost, nil, &resp.Diagnostics)
	} else {
		plan.VHost = r.rt.plannedVHost(config.VHost, &state.VHost, &resp.Diagnostics)
		tfutil.ReplaceChanged(resp, map[string][2]attr.Value{
			"vhost": {state.VHost, plan.VHost}, "source": {state.Source, plan.Source}, "destination": {state.Destination, plan.Destination},
			"destination_type": {state.DestinationType, plan.DestinationType}, "routing_key": {state.RoutingKey, plan.RoutingKey},
		})
		if have, _, err := state.binding(); err != nil || !known || topology.CanonicalJSON(have.Arguments) != topology.CanonicalJSON(b.Arguments) {
			resp.RequiresReplace = append(resp.RequiresReplace, path.Root("arguments"))
		}
	}
	plan.ID = types.StringUnknown()
	if known && tfutil.AllKnown([]attr.Value{plan.VHost, plan.Source, plan.Destination, plan.DestinationType, plan.RoutingKey}) {
		plan.ID = types.StringValue(plan.importID(b.Arguments))
		r.rt.routingOf(plan.VHost.ValueString()).plan(routes.VHost{Bindings: []rmqtopology.Binding{b}})
		if !replacing {
			r.check(ctx, plan, state, b, &resp.Diagnostics)
		}
	}
	resp.Diagnostics.Append(resp.Plan.Set(ctx, plan)...)
}

// check refuses what an apply would refuse.
func (r *bindingResource) check(ctx context.Context, plan, state *bindingResourceModel, b rmqtopology.Binding, diags *diag.Diagnostics) {
	var before []object
	if state != nil {
		before = state.objects()
	}
	if !r.rt.claim(before, plan.objects(), plan.AdoptExisting.ValueBool(), diags) || slices.Equal(before, plan.objects()) {
		return
	}
	r.checkExisting(ctx, plan, b, diags)
	if state != nil {
		r.checkEnds(ctx, plan.VHost.ValueString(), b, diags)
	}
}

// checkEnds refuses to replace a binding by one that has nothing to start at or to lead to: the old one would be gone by then.
func (r *bindingResource) checkEnds(ctx context.Context, vhost string, b rmqtopology.Binding, diags *diag.Diagnostics) {
	r.rt.refuseMissing(ctx, path.Root("source"), object{rmqtopology.BindingToExchange, vhost, b.Source}, diags)
	r.rt.refuseMissing(ctx, path.Root("destination"), object{b.DestinationType, vhost, b.Destination}, diags)
}

// refuseMissing refuses a replacement that needs something which neither the broker has nor the plan creates.
func (rt *Runtime) refuseMissing(ctx context.Context, at path.Path, needs object, diags *diag.Diagnostics) {
	view, err := rt.view()
	if err != nil || rt.Applying.Load() || rt.claims.Has(needs.key(), provides) {
		return
	}
	var found bool
	if needs.kind == rmqtopology.BindingToExchange {
		_, err = view.Exchange(ctx, needs.vhost, needs.name)
		found = err == nil || errors.Is(err, rabbitmqadmin.ErrVHostGone) && strings.HasPrefix(needs.name, "amq.") // comes with the vhost
	} else {
		_, found, err = view.FindQueue(ctx, needs.vhost, needs.name)
	}
	switch {
	case err != nil && !errors.Is(err, rabbitmqadmin.ErrNotFound):
		rt.sayUnchecked(diags, err)
	case !found:
		diags.AddAttributeError(at, fmt.Sprintf("There is no %q", needs.name),
			fmt.Sprintf("This plan replaces a binding, and the new one needs %s %q, which vhost %q does not have. Correct the name, or take it from the resource that creates the %s.", needs.kind, needs.name, needs.vhost, needs.kind)+createItFirst)
	}
}

// checkExisting refuses to create a binding that is there.
func (r *bindingResource) checkExisting(ctx context.Context, plan *bindingResourceModel, b rmqtopology.Binding, diags *diag.Diagnostics) {
	view, err := r.rt.view()
	if err != nil {
		r.rt.sayUnchecked(diags, err)
		return
	}
	key := plan.objects()[0].key()
	if !r.rt.AsksLive(false) || r.rt.WasSeen(key) || r.rt.claims.Has(key, leaves|destroys) {
		return
	}
	found, err := findBinding(ctx, view, plan.VHost.ValueString(), b)
	if err != nil {
		r.rt.sayUnchecked(diags, err)
		return
	}
	if !found {
		return
	}
	text := fmt.Sprintf("In vhost %q there is a binding with routing key %q and arguments %s. ", plan.VHost.ValueString(), b.RoutingKey, topology.CanonicalJSON(b.Arguments))
	if plan.AdoptExisting.ValueBool() {
		diags.AddWarning(fmt.Sprintf("Binding from exchange %q to %q exists and is adopted", b.Source, b.Destination), text+"adopt_existing is true: apply takes it over.")
		return
	}
	r.rt.refuseExisting(diags, false, fmt.Sprintf("Binding from exchange %q to %q already exists", b.Source, b.Destination),
		text+"It may belong to a topic's bindings, or to another resource. "+movedAdvice+"\nTo manage it, import it:\n"+tfutil.ImportBlock(bindingTypeName, plan.ID.ValueString())+"\n"+
			"or set adopt_existing = true.")
}

func (r *bindingResource) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	defer bindingForm.Identify(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan bindingResourceModel
	if resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...); resp.Diagnostics.HasError() {
		return
	}
	if err := r.create(ctx, &plan); err != nil {
		r.rt.addFailure(&resp.Diagnostics, "Could not create the binding", err)
		return
	}
	resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
}

func (r *bindingResource) create(ctx context.Context, plan *bindingResourceModel) error {
	admin, err := r.rt.Admin()
	if err != nil {
		return err
	}
	if plan.VHost.IsUnknown() {
		plan.VHost = r.rt.vhost
	}
	b, _, err := plan.binding()
	if err != nil {
		return err
	}
	plan.ID = types.StringValue(plan.importID(b.Arguments))
	defer r.rt.Locks.Lock(plan.ID.ValueString(), tfutil.ObjectKey("queue", plan.VHost.ValueString(), b.Destination))() // which may be migrating
	found, err := findBinding(ctx, admin, plan.VHost.ValueString(), b)
	if err != nil && !errors.Is(err, rabbitmqadmin.ErrNotFound) {
		return err
	}
	if found && !plan.AdoptExisting.ValueBool() {
		return fmt.Errorf("the binding from exchange %q to %s %q with key %q in vhost %q already exists, so it was not created. "+
			"It may belong to a topic's bindings, or to another resource.\nTo manage it, import it:\n%s\nor set adopt_existing = true",
			b.Source, b.DestinationType, b.Destination, b.RoutingKey, plan.VHost.ValueString(),
			tfutil.ImportBlock(bindingTypeName, plan.ID.ValueString()))
	}
	if found {
		r.rt.NoteAdopted(tfutil.ObjectKey("binding", plan.VHost.ValueString(), plan.ID.ValueString()))
		return nil
	}
	if err := admin.Bind(ctx, plan.VHost.ValueString(), b); err != nil {
		return err
	}
	r.rt.gone.restored(plan.objects()[0])
	return nil
}

// atSwitch is where a binding of a queue is as long as the queue is migrated, and after a migration that was interrupted: it
// returns when that is finished.
func atSwitch(b rmqtopology.Binding) rmqtopology.Binding {
	b.Destination, b.DestinationType = rmqtopology.Queue{Name: b.Destination}.Migrating().Switch, rmqtopology.BindingToExchange
	return b
}

// findBinding reports whether a binding exists, if need be at the switch. [rabbitmqadmin.ErrNotFound] says that its exchange
// does not.
func findBinding(ctx context.Context, admin broker, vhost string, b rmqtopology.Binding) (bool, error) {
	source, _, err := admin.ExchangeBindings(ctx, vhost, b.Source)
	if err != nil {
		return false, err
	}
	missing, _ := rmqtopology.DiffBindings([]rmqtopology.Binding{b}, source)
	if len(missing) > 0 && b.DestinationType == rmqtopology.BindingToQueue {
		missing, _ = rmqtopology.DiffBindings([]rmqtopology.Binding{atSwitch(b)}, source)
	}
	return len(missing) == 0, nil
}

func (r *bindingResource) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	defer bindingForm.Identify(ctx, &req.State, resp.Identity, &resp.Diagnostics)
	var state bindingResourceModel
	if resp.Diagnostics.Append(req.State.Get(ctx, &state)...); resp.Diagnostics.HasError() {
		return
	}
	admin, ok := r.rt.Reader(&resp.Diagnostics)
	if !ok {
		return
	}
	b, _, err := state.binding()
	if AddBrokerError(&resp.Diagnostics, "Could not read the binding", err); err != nil {
		return
	}
	r.rt.See(tfutil.ObjectKey("binding", state.VHost.ValueString(), state.ID.ValueString()))
	found, err := findBinding(ctx, admin, state.VHost.ValueString(), b)
	if err != nil && !errors.Is(err, rabbitmqadmin.ErrNotFound) {
		AddBrokerError(&resp.Diagnostics, "Could not read the binding", err)
		return
	}
	if !found {
		resp.State.RemoveResource(ctx)
	}
}

func (r *bindingResource) Update(ctx context.Context, req resource.UpdateRequest, resp *resource.UpdateResponse) {
	defer bindingForm.Identify(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan bindingResourceModel
	// What can change in place concerns later applies only.
	if resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...); !resp.Diagnostics.HasError() {
		resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
	}
}

func (r *bindingResource) Delete(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	var state bindingResourceModel
	if resp.Diagnostics.Append(req.State.Get(ctx, &state)...); resp.Diagnostics.HasError() {
		return
	}
	admin, err := r.rt.Admin()
	if err == nil {
		var b rmqtopology.Binding
		if b, _, err = state.binding(); err == nil {
			defer r.rt.Locks.Lock(tfutil.ObjectKey("queue", state.VHost.ValueString(), b.Destination))() // which may be migrating
			if r.rt.WasAdopted(tfutil.ObjectKey("binding", state.VHost.ValueString(), state.ID.ValueString())) {
				return
			}
			err = admin.Unbind(ctx, state.VHost.ValueString(), b)
		}
		if err == nil && b.DestinationType == rmqtopology.BindingToQueue {
			err = admin.Unbind(ctx, state.VHost.ValueString(), atSwitch(b))
		}
	}
	if err == nil {
		r.rt.gone.add(state.objects()[0], nil)
	}
	r.rt.addFailure(&resp.Diagnostics, "Could not delete the binding", err)
}

func (r *bindingResource) ImportState(ctx context.Context, req resource.ImportStateRequest, resp *resource.ImportStateResponse) {
	defer bindingForm.Identify(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	if !r.canImport(&resp.Diagnostics) {
		return
	}
	id, err := tfutil.ParseImportID(bindingForm.ImportText(ctx, req, &resp.Diagnostics), "VHOST/SOURCE/DESTINATION_TYPE/DESTINATION", "routing_key", "arguments")
	if AddBrokerError(&resp.Diagnostics, "Invalid import id", err); err != nil {
		return
	}
	m := bindingResourceModel{
		VHost: types.StringValue(id.Segments[0]), Source: types.StringValue(id.Segments[1]),
		DestinationType: types.StringValue(id.Segments[2]), Destination: types.StringValue(id.Segments[3]),
		RoutingKey: types.StringValue(id.Params["routing_key"]), Arguments: types.DynamicNull(), AdoptExisting: types.BoolValue(false),
	}
	if text := id.Params["arguments"]; text != "" {
		m.Arguments, err = tfutil.DynamicOf(text)
		if AddBrokerError(&resp.Diagnostics, "Invalid import id", err); err != nil {
			return
		}
	}
	b, _, err := m.binding()
	if err == nil && b.DestinationType != rmqtopology.BindingToQueue && b.DestinationType != rmqtopology.BindingToExchange {
		err = fmt.Errorf("import id %q: the destination's type is %q; use %q or %q", id, b.DestinationType, rmqtopology.BindingToQueue, rmqtopology.BindingToExchange)
	}
	if AddBrokerError(&resp.Diagnostics, "Invalid import id", err); err != nil {
		return
	}
	m.ID = types.StringValue(m.importID(b.Arguments))
	resp.Diagnostics.Append(resp.State.Set(ctx, &m)...)
}
