package rmqprovider

import (
	"context"
	"errors"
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
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

const bindingTypeName = tfutil.TypeName + "_rabbitmq_binding"

// bindingResource manages a binding that has typed arguments, or whose destination is not a topic.
type bindingResource struct{ rmqconfig.Resource }

func newBindingResource() tfutil.ManagedResource {
	return &bindingResource{rmqconfig.NewResource(bindingTypeName, bindingIdentity)}
}

type bindingResourceModel struct {
	ID              types.String  `tfsdk:"id"`
	VHost           types.String  `tfsdk:"vhost"`
	Source          types.String  `tfsdk:"source"`
	Destination     types.String  `tfsdk:"destination"`
	DestinationType types.String  `tfsdk:"destination_type"`
	RoutingKey      types.String  `tfsdk:"routing_key"`
	Arguments       types.Dynamic `tfsdk:"arguments"`
	AdoptExisting   types.Bool    `tfsdk:"adopt_existing"`
	Migrating       types.Bool    `tfsdk:"migrating"`
}

func (*bindingResource) Schema(_ context.Context, _ resource.SchemaRequest, resp *resource.SchemaResponse) {
	resp.Schema = schema.Schema{
		MarkdownDescription: "A binding from an exchange to a queue or another exchange. Use it for bindings with typed arguments, " +
			"as a headers exchange needs; for plain bindings, use the topic's `bindings`. A change creates the new binding " +
			"first, and keeps the old one while dead letters need it.",
		Attributes: map[string]schema.Attribute{
			"id": schema.StringAttribute{
				Computed: true,
				MarkdownDescription: "The import id: `VHOST/SOURCE/DESTINATION_TYPE/DESTINATION?routing_key=...&arguments=...`, percent-encoded, " +
					"with the arguments as JSON.",
			},
			"vhost": schema.StringAttribute{
				Optional: true, Computed: true, Validators: tfutil.VHostValidators(),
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
			"migrating": migratingAttribute(),
			"adopt_existing": tfutil.FlagAttribute("On create, adopt the binding instead of failing if it exists. Defaults " +
				"to `false`."),
		},
	}
}

// binding converts the model to a binding. The result known is false while its arguments are unknown.
func (m *bindingResourceModel) binding() (b rmqtopology.Binding, known bool, err error) {
	args, known, err := tfutil.DynamicArguments(m.Arguments)
	return rmqtopology.Binding{
		Source: m.Source.ValueString(), Destination: m.Destination.ValueString(), DestinationType: m.DestinationType.ValueString(),
		RoutingKey: m.RoutingKey.ValueString(), Arguments: args,
	}, known, err
}

func (m *bindingResourceModel) objects() []rmqchange.Object {
	return []rmqchange.Object{{Kind: "binding", VHost: m.VHost.ValueString(), Name: m.ID.ValueString()}}
}

func (r *bindingResource) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	defer bindingIdentity.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan bindingResourceModel
	resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...)
	if resp.Diagnostics.HasError() {
		return
	}
	if err := r.create(ctx, &plan); err != nil {
		r.Runtime.AddFailure(&resp.Diagnostics, "Could not create the binding", err)
		return
	}
	resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
	names := []string{plan.Source.ValueString(), plan.Destination.ValueString()}
	r.Runtime.FinishOrWarn(ctx, plan.VHost.ValueString(), names, &resp.Diagnostics)
}

func (r *bindingResource) create(ctx context.Context, plan *bindingResourceModel) error {
	admin, err := r.Runtime.ClientForWrite()
	if err != nil {
		return err
	}
	if plan.VHost.IsUnknown() {
		plan.VHost = r.Runtime.DefaultVHost
	}
	b, _, err := plan.binding()
	if err != nil {
		return err
	}
	plan.ID = types.StringValue(rmqchange.BindingID(plan.VHost.ValueString(), b))
	// Lock the destination queue too, because another resource may be migrating it.
	defer r.Runtime.Locks.Lock(plan.ID.ValueString(), tfutil.ObjectKey("queue", plan.VHost.ValueString(), b.Destination))()
	found, err := rmqchange.FindBinding(ctx, admin, plan.VHost.ValueString(), b)
	if err != nil && !errors.Is(err, rmqadmin.ErrNotFound) {
		return err
	}
	objects := rmqtopology.Objects{Bindings: []rmqtopology.Binding{b}}
	// An existing binding is not a conflict in three cases. A topic in this apply may have created the binding as the
	// route to its dead-letter or parked queue. Or -replace may have left the binding in place, because dead letters
	// need it. Or this apply may have restored it from the backup of a recreated exchange.
	isOwned := r.Runtime.WasCreated(createdRouteKey(plan.VHost.ValueString(), b))
	var copies []rmqtopology.Binding
	if j, err := r.Runtime.Journal(ctx, plan.VHost.ValueString()); err == nil {
		copies = rmqplan.SubtractBindings(j.WithCopies(objects.Bindings), objects.Bindings)
		isOwned = isOwned || j.InheritsBinding(b) || j.Has(func(s rmqplan.Step) bool { return s.Changes(objects) })
		if isOwned || !found || plan.AdoptExisting.ValueBool() {
			j.Keep(objects)
		}
	}
	if found && !isOwned && !plan.AdoptExisting.ValueBool() {
		return existing(bindingTypeName, plan.ID, plan.AdoptExisting).OfBinding(plan.VHost.ValueString(), b).Check(true).Err()
	}

	// Bind the new name of a renamed exchange first, because nothing may fail once the binding itself exists.
	for _, b := range copies {
		if err := admin.Bind(ctx, plan.VHost.ValueString(), b); err != nil {
			return err
		}
	}

	if found {
		r.Runtime.NoteAdopted(tfutil.ObjectKey("binding", plan.VHost.ValueString(), plan.ID.ValueString()))
		return nil
	}
	// Ignore cancellation, because an interruption could leave the binding on the broker but out of the state.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rmqchange.RollbackTimeout)
	defer cancel()
	if err := admin.Bind(ctx, plan.VHost.ValueString(), b); err != nil {
		return err
	}
	r.Runtime.Deletions.NoteRestored(plan.objects()[0])
	return nil
}

func (r *bindingResource) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	defer bindingIdentity.SetIdentity(ctx, &req.State, resp.Identity, &resp.Diagnostics)
	state, admin, ok := rmqconfig.BeginRead[bindingResourceModel](ctx, r.Runtime, req, &resp.Diagnostics)
	if !ok {
		return
	}
	b, _, err := state.binding()
	rmqchange.AddBrokerError(&resp.Diagnostics, "Could not read the binding", err)
	if err != nil {
		return
	}
	r.Runtime.NoteInState(tfutil.ObjectKey("binding", state.VHost.ValueString(), state.ID.ValueString()))
	found, err := rmqchange.FindBinding(ctx, admin, state.VHost.ValueString(), b)
	if err != nil && !errors.Is(err, rmqadmin.ErrNotFound) {
		rmqchange.AddBrokerError(&resp.Diagnostics, "Could not read the binding", err)
		return
	}
	isUnfinished := r.isUnfinished(ctx, admin, state.VHost.ValueString(), b, found)
	isImport := state.Migrating.Equal(types.BoolValue(false))
	if !found && (!isUnfinished || isImport) {
		if !isImport {
			effect := rmqtopology.Objects{}.MissingBindingEffect(topology.Custom, b)
			warnOfDeleted("Binding", b.Describe(), state.VHost.ValueString(), effect, &resp.Diagnostics)
		}
		resp.State.RemoveResource(ctx)
		return
	}
	state.Migrating = migratingValue(isUnfinished)
	if resp.Private != nil { // a list resource keeps no state
		tfutil.SetFlag(ctx, resp.Private, guardedKey, r.Runtime.IsGuarded(state.destination()), &resp.Diagnostics)
	}
	resp.Diagnostics.Append(resp.State.Set(ctx, &state)...)
}

func (r *bindingResource) ImportState(ctx context.Context, req resource.ImportStateRequest, resp *resource.ImportStateResponse) {
	defer bindingIdentity.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	id, ok := r.ImportID(ctx, req, &resp.Diagnostics)
	if !ok {
		return
	}
	m := bindingResourceModel{
		VHost: types.StringValue(id.Segments[0]), Source: types.StringValue(id.Segments[1]),
		DestinationType: types.StringValue(id.Segments[2]), Destination: types.StringValue(id.Segments[3]),
		RoutingKey: types.StringValue(id.Params["routing_key"]), Arguments: types.DynamicNull(), AdoptExisting: types.BoolValue(false),
		Migrating: types.BoolValue(false), // marks the import for the Read that follows
	}
	if text := id.Params["arguments"]; text != "" {
		var err error
		m.Arguments, err = tfutil.DynamicOf(text)
		rmqchange.AddBrokerError(&resp.Diagnostics, "Invalid import id", err)
		if err != nil {
			return
		}
	}
	b, _, err := m.binding()
	if err == nil && b.DestinationType != rmqtopology.BindingToQueue && b.DestinationType != rmqtopology.BindingToExchange {
		err = fmt.Errorf("import id %q: the destination's type is %q; use %q or %q", id, b.DestinationType, rmqtopology.BindingToQueue, rmqtopology.BindingToExchange)
	}
	rmqchange.AddBrokerError(&resp.Diagnostics, "Invalid import id", err)
	if err != nil {
		return
	}
	m.ID = types.StringValue(rmqchange.BindingID(m.VHost.ValueString(), b))
	resp.Diagnostics.Append(resp.State.Set(ctx, &m)...)
}
