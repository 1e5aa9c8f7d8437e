package rmqprovider

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema/booldefault"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

const exchangeTypeName = tfutil.TypeName + "_rabbitmq_exchange"

// exchangeResource manages an exchange that messages are published to. The exchanges of the retry topology belong to
// the resources that need them.
type exchangeResource struct{ rmqconfig.Resource }

func newExchangeResource() tfutil.ManagedResource {
	return &exchangeResource{rmqconfig.NewResource(exchangeTypeName, exchangeIdentity)}
}

type exchangeModel struct {
	ID             types.String  `tfsdk:"id"`
	VHost          types.String  `tfsdk:"vhost"`
	Name           types.String  `tfsdk:"name"`
	Type           types.String  `tfsdk:"type"`
	Durable        types.Bool    `tfsdk:"durable"`
	AutoDelete     types.Bool    `tfsdk:"auto_delete"`
	Internal       types.Bool    `tfsdk:"internal"`
	ExtraArguments types.Dynamic `tfsdk:"extra_arguments"`
	Arguments      types.Map     `tfsdk:"arguments"`
	DeleteInUse    types.Bool    `tfsdk:"delete_in_use"`
	AdoptExisting  types.Bool    `tfsdk:"adopt_existing"`
	Migrating      types.Bool    `tfsdk:"migrating"`
}

func (*exchangeResource) Schema(_ context.Context, _ resource.SchemaRequest, resp *resource.SchemaResponse) {
	resp.Schema = schema.Schema{
		MarkdownDescription: "An exchange that applications publish to. The exchanges of a retry topology are declared by the resources that need them. " +
			"RabbitMQ cannot change an exchange, so one that is in use gets new settings only together with a new name; " +
			"see [Changing a live queue](../guides/changing_arguments.md#exchanges-and-bindings).",
		Attributes: map[string]schema.Attribute{
			"id": schema.StringAttribute{Computed: true, MarkdownDescription: "The import id: `VHOST/NAME`, percent-encoded."},
			"vhost": schema.StringAttribute{
				Optional: true, Computed: true, Validators: tfutil.VHostValidators(),
				MarkdownDescription: "The virtual host. Defaults to the provider's `rabbitmq.vhost`. Changing it replaces the exchange.",
			},
			"name": schema.StringAttribute{
				Required: true, Validators: tfutil.NameValidators("exchange"),
				MarkdownDescription: "The exchange's name. After a rename, the new exchange has all of the old one's bindings, " +
					"and the old one keeps working until nothing else refers to it.",
			},
			"type": schema.StringAttribute{
				Required: true,
				MarkdownDescription: "The exchange's type: `direct`, `topic`, `fanout`, `headers`, or a type from a plugin. " +
					"Changing it recreates the exchange.",
			},
			"durable": schema.BoolAttribute{
				Optional: true, Computed: true, Default: booldefault.StaticBool(true),
				MarkdownDescription: "Whether the exchange survives a restart of the broker. Defaults to `true`. Changing it recreates the exchange.",
			},
			"auto_delete": tfutil.FlagAttribute("Whether the broker deletes the exchange when its last binding is removed. " +
				"Defaults to `false`. Changing it recreates the exchange."),
			"internal": tfutil.FlagAttribute("Whether only other exchanges may publish to it. Defaults to `false`. Changing " +
				"it recreates the exchange."),
			"extra_arguments": schema.DynamicAttribute{
				Optional:            true,
				MarkdownDescription: "Arguments, such as `{ \"alternate-exchange\" = \"unrouted\" }`; types are kept. Changing one recreates the exchange.",
			},
			"arguments": schema.MapAttribute{
				Computed: true, ElementType: types.StringType,
				MarkdownDescription: "All arguments of the exchange as canonical JSON, by name. " +
					"A difference between the broker and the configuration recreates the exchange.",
			},
			"delete_in_use": tfutil.FlagAttribute("Allow deleting or recreating the exchange while bindings or dead-letter " +
				"arguments refer to it; messages published to it are then lost. A recreated exchange gets its bindings back. " +
				"Defaults to `false`."),
			"migrating": migratingAttribute(),
			"adopt_existing": tfutil.FlagAttribute("On create, adopt the exchange instead of failing if it exists with the " +
				"same settings. Defaults to `false`."),
		},
	}
}

func (m *exchangeModel) importID() string {
	return tfutil.ImportID{Segments: []string{m.VHost.ValueString(), m.Name.ValueString()}}.String()
}

// toExchange returns the exchange that the model describes, with the given arguments.
func (m *exchangeModel) toExchange(args topology.Arguments) rmqadmin.LiveExchange {
	return rmqadmin.LiveExchange{
		Name: m.Name.ValueString(), VHost: m.VHost.ValueString(), Type: m.Type.ValueString(), Durable: m.Durable.ValueBool(),
		AutoDelete: m.AutoDelete.ValueBool(), Internal: m.Internal.ValueBool(), Arguments: args,
	}
}

func (r *exchangeResource) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	defer exchangeIdentity.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan exchangeModel
	resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...)
	if resp.Diagnostics.HasError() {
		return
	}
	if err := r.create(ctx, &plan); err != nil {
		r.Runtime.AddFailure(&resp.Diagnostics, "Could not create the exchange", err)
		return
	}
	resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
}

// completePlan computes the attributes that the plan left unknown, and returns the exchange.
func (r *exchangeResource) completePlan(plan *exchangeModel) (rmqadmin.LiveExchange, error) {
	if plan.VHost.IsUnknown() {
		plan.VHost = r.Runtime.DefaultVHost
	}
	plan.ID = types.StringValue(plan.importID())
	args, _, err := tfutil.DynamicArguments(plan.ExtraArguments)
	if plan.Arguments.IsUnknown() {
		plan.Arguments = tfutil.StringMap(args.Canonical())
	}
	return plan.toExchange(args), err
}

func (m *exchangeModel) existing(live, want rmqadmin.LiveExchange) rmqplan.Existing {
	return existing(exchangeTypeName, m.ID, m.AdoptExisting).
		OfExchange(want.VHost, want.Name, describeExchange(live), describeExchange(want))
}

func (r *exchangeResource) create(ctx context.Context, plan *exchangeModel) error {
	admin, err := r.Runtime.ClientForWrite()
	if err != nil {
		return err
	}
	want, err := r.completePlan(plan)
	if err != nil {
		return err
	}
	// Ignore cancellation, because an interruption could leave the exchange on the broker but out of the state.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rmqchange.RollbackTimeout)
	defer cancel()
	vhost, name := want.VHost, want.Name
	key := tfutil.ObjectKey("exchange", vhost, name)
	defer r.Runtime.Locks.Lock(key)()
	live, err := admin.Exchange(ctx, vhost, name)
	switch {
	case errors.Is(err, rmqadmin.ErrNotFound):
		if err := admin.CreateExchange(ctx, vhost, want); err != nil {
			return err
		}
		r.Runtime.NoteCreated(key)
	case err != nil:
		return err
	default:
		if err := plan.existing(live, want).Check(true).Err(); err != nil {
			return err
		}
		r.Runtime.NoteAdopted(key)
		if j, err := r.Runtime.Journal(ctx, vhost); err == nil {
			j.Cancel(func(s rmqplan.Step) bool { return s.Kind == rmqplan.Rename && s.From == name })
			if err := j.Save(ctx); err != nil {
				return err
			}
		}
	}
	for _, b := range r.Runtime.Deletions.TakeBindings(plan.objects()[0]) {
		if err := admin.Bind(ctx, vhost, b); err != nil {
			return fmt.Errorf("exchange %q was replaced, but one of its bindings could not be restored: %w", name, err)
		}
	}
	r.Runtime.Deletions.NoteRestored(plan.objects()[0])
	return nil
}

// describeExchange lists every property in which two exchanges of the same name can differ.
func describeExchange(e rmqadmin.LiveExchange) string {
	properties := []string{e.Type, map[bool]string{true: "durable", false: "transient"}[e.Durable]}
	if e.AutoDelete {
		properties = append(properties, "auto-delete")
	}
	if e.Internal {
		properties = append(properties, "internal")
	}
	if len(e.Arguments) > 0 {
		properties = append(properties, "with "+topology.CanonicalJSON(e.Arguments))
	}
	return strings.Join(properties, ", ")
}

func (r *exchangeResource) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	defer exchangeIdentity.SetIdentity(ctx, &req.State, resp.Identity, &resp.Diagnostics)
	state, admin, ok := rmqconfig.BeginRead[exchangeModel](ctx, r.Runtime, req, &resp.Diagnostics)
	if !ok {
		return
	}
	r.Runtime.NoteInState(state.objects()[0].Key())
	isUnfinished, err := r.hasUnfinishedChange(ctx, state.VHost.ValueString(), state.Name.ValueString(), &resp.Diagnostics)
	rmqchange.AddBrokerError(&resp.Diagnostics, "Could not read the exchange", err)
	if err != nil {
		return
	}
	state.Migrating = migratingValue(isUnfinished)
	// During a change, keep the state as it is, because the old exchange may already be deleted. An import, whose
	// arguments are still null, must read the exchange anyway.
	if isUnfinished && !state.Arguments.IsNull() {
		resp.Diagnostics.Append(resp.State.SetAttribute(ctx, path.Root("migrating"), true)...)
		return
	}
	live, err := admin.Exchange(ctx, state.VHost.ValueString(), state.Name.ValueString())
	if errors.Is(err, rmqadmin.ErrNotFound) {
		if isImport := state.Arguments.IsNull(); !isImport {
			effect := rmqtopology.MissingExchangeEffect(topology.Custom)
			warnOfDeleted("Exchange", state.Name.ValueString(), state.VHost.ValueString(), effect, &resp.Diagnostics)
		}
		resp.State.RemoveResource(ctx)
		return
	}
	rmqchange.AddBrokerError(&resp.Diagnostics, "Could not read the exchange", err)
	if err != nil {
		return
	}

	if isImport := state.Arguments.IsNull(); !isImport {
		known, _ := topology.ParseCanonical(tfutil.MapOf(ctx, state.Arguments))
		differences := rmqtopology.DiffExchange(state.toExchange(nil).Properties(), live.Properties())
		differences = append(differences, rmqtopology.DiffExchangeArguments(known, live.Arguments)...)
		warnOfChangedExchange(live.Name, state.VHost.ValueString(), differences, &resp.Diagnostics)
	}

	state.ID = types.StringValue(state.importID())
	state.Type, state.Durable = types.StringValue(live.Type), types.BoolValue(live.Durable)
	state.AutoDelete, state.Internal = types.BoolValue(live.AutoDelete), types.BoolValue(live.Internal)
	if state.Arguments.IsNull() && len(live.Arguments) > 0 {
		// An import assumes that every live argument was configured.
		state.ExtraArguments = types.DynamicValue(tfutil.AttrValue(map[string]any(live.Arguments)))
	}
	state.Arguments = tfutil.StringMap(live.Arguments.Canonical())
	tfutil.SaveRefresh(ctx, &state, state.drift(live.Arguments), resp)
}

func (r *exchangeResource) Delete(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	var state exchangeModel
	resp.Diagnostics.Append(req.State.Get(ctx, &state)...)
	if resp.Diagnostics.HasError() {
		return
	}
	err := r.delete(ctx, &state, tfutil.DeleteAnyway(ctx, req.Private, state.DeleteInUse),
		tfutil.HasFlag(ctx, req.Private, leaveIfUsedKey), &resp.Diagnostics)
	if err != nil {
		r.Runtime.AddFailure(&resp.Diagnostics, "Could not delete the exchange", err)
		tfutil.SetFlag(ctx, resp.Private, leaveIfUsedKey, false, &resp.Diagnostics)
		tfutil.ClearDeleteAnyway(ctx, resp.Private, &resp.Diagnostics)
	}
}

func (r *exchangeResource) delete(
	ctx context.Context, state *exchangeModel, deleteInUse, mayLeave bool, diags *diag.Diagnostics,
) error {
	admin, err := r.Runtime.ClientForWrite()
	if err != nil {
		return err
	}
	vhost, name := state.VHost.ValueString(), state.Name.ValueString()
	key := tfutil.ObjectKey("exchange", vhost, name)
	if r.Runtime.WasAdopted(key) {
		return nil
	}
	if err := r.finishBeforeDelete(ctx, vhost, name, diags); err != nil {
		return err
	}
	defer r.Runtime.Locks.Lock(key)()

	// The bindings of a queue that is being replaced are restored with the exchange.
	isUsedOnlyByVacated, err := r.Runtime.IsUsedOnlyByVacated(ctx, vhost, name)
	if err != nil {
		return err
	}
	if deleteInUse || isUsedOnlyByVacated {
		source, destination, err := admin.ExchangeBindings(ctx, vhost, name)
		if err != nil && !errors.Is(err, rmqadmin.ErrNotFound) {
			return err
		}
		if err := admin.DeleteExchange(ctx, vhost, name); err != nil {
			return err
		}
		r.Runtime.NoteDeleted(state.objects()[0], append(source, destination...))
		return nil
	}
	deleted, usedBy, err := admin.DeleteExchangeIfUnused(ctx, vhost, name)
	if err != nil {
		return err
	}
	if !deleted && len(usedBy) > 0 {
		if mayLeave {
			diags.AddWarning(fmt.Sprintf("Exchange %q was left in place", name),
				rmqchange.LeftInPlaceDetail(state.objects()[0], strings.Join(usedBy, "\n  ")))
			r.Runtime.DeleteLater(vhost, func(ctx context.Context) bool {
				deleted, _, _ := admin.DeleteExchangeIfUnused(ctx, vhost, name)
				return deleted
			})
			return nil
		}
		return fmt.Errorf("exchange %q in vhost %q is still used, so it was not deleted:\n  %s\nRemove these first, or set delete_in_use = true; "+
			"before a destroy, apply that setting first. Messages published to the exchange are then lost",
			name, vhost, strings.Join(usedBy, "\n  "))
	}
	r.Runtime.NoteDeleted(state.objects()[0], nil)
	return nil
}

func (r *exchangeResource) ImportState(ctx context.Context, req resource.ImportStateRequest, resp *resource.ImportStateResponse) {
	defer exchangeIdentity.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	id, ok := r.ImportID(ctx, req, &resp.Diagnostics)
	if !ok {
		return
	}
	m := exchangeModel{
		ID: types.StringValue(id.String()), VHost: types.StringValue(id.Segments[0]), Name: types.StringValue(id.Segments[1]),
		ExtraArguments: types.DynamicNull(), Arguments: types.MapNull(types.StringType),
		DeleteInUse: types.BoolValue(false), AdoptExisting: types.BoolValue(false),
	}
	resp.Diagnostics.Append(resp.State.Set(ctx, &m)...)
}
