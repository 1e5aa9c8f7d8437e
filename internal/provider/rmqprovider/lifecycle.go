package rmqprovider

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// byQueue holds arguments or policies in the form of the state, by queue name.
type byQueue = map[string]map[string]string

// queueModel is the plan or the state of a topic, a ladder, or a dead-letter or parked queue.
type queueModel interface {
	part() *partModel
	changes() *changeModel
	limits() limitFields
	// name returns the attribute name.
	name() string
	queueNames() []string
	// hasKnownNames reports whether queueNames is final.
	hasKnownNames() bool
	// onChange returns on_argument_change, which is "" by default.
	onChange() string
	queueArguments(ctx context.Context) byQueue
	queuePolicies(ctx context.Context) byQueue
	setQueueArguments(arguments byQueue)
	setQueuePolicies(policies byQueue)
	markPoliciesUnknown()
}

func (m *partModel) part() *partModel        { return m }
func (m *changeModel) changes() *changeModel { return m }
func (m *topicModel) name() string           { return m.Name.ValueString() }
func (m *sideQueueModel) name() string       { return m.Name.ValueString() }

func queuesOf(m queueModel) []rmqchange.Object {
	return rmqchange.QueueObjects(m.part().VHost.ValueString(), m.queueNames())
}

// orNil turns a nil pointer into a nil [queueModel].
func orNil[M interface {
	comparable
	queueModel
}](m M) queueModel {
	var none M
	if m == none {
		return nil
	}
	return m
}

// lifecycle is the part that all queue resources share.
type lifecycle struct {
	rmqconfig.Resource
	role topology.Role
	// noun and policies name the resource and its policies in errors.
	noun, policies string
}

// newChange returns the change from the state's objects to the plan's.
func newChange(
	ctx context.Context, plan, state queueModel, before, after rmqtopology.Objects, private tfutil.PrivateState,
) rmqplan.Change {
	m := plan.part()
	acceptsLoss, keepsBacklog := m.DeleteNonEmpty.ValueBool(), plan.onChange() != rmqplan.OnChangeReplace
	mayDiscard := acceptsLoss && plan.onChange() == ""
	c := rmqplan.Change{
		VHost: m.VHost.ValueString(), Before: before, After: after, LiveArguments: state.queueArguments(ctx),
		LivePolicies: state.queuePolicies(ctx), LiveExchanges: tfutil.StringsOf(ctx, state.part().Exchanges),
		Unfinished: state.changes().Migrating.ValueBool(), KeepsBacklog: keepsBacklog, MayDiscard: mayDiscard,
		Acknowledged: plan.changes().acknowledged(ctx), MovesSettings: m.usesPolicy() != state.part().usesPolicy(),
		Options: rmqplan.Options{
			Ignore: tfutil.StringsOf(ctx, m.IgnoreArguments), MergePolicy: mergesPolicies(plan),
			Discard: acceptsLoss && !keepsBacklog, AllowOverflow: acceptsLoss,
			AllowDefaultExchangeLoss: plan.changes().AllowDefaultExchangeLoss.ValueBool() || mayDiscard,
		},
	}
	// If the state is invalid, fall back to the queues' names alone. Read reports the error.
	if len(before.Queues) == 0 {
		c.Before.Queues = rmqchange.NamedQueues(state.queueNames())
	}
	// After an import, the owner of the routes is unknown. After a switch to convention = "custom", which implies no
	// routes, the old convention's routes stay.
	if tfutil.WasImported(ctx, private) || m.isCustom() && !state.part().isCustom() {
		c.KeepRoutes()
	}
	return c
}

// resolve fills in the defaults that the plan left unknown.
func (l *lifecycle) resolve(m *partModel, defaultVia types.String, diags *diag.Diagnostics) (known bool) {
	if m.SettingsVia.IsUnknown() {
		m.SettingsVia = defaultVia
	}
	for _, attribute := range []*types.String{&m.VHost, &m.Convention, &m.ConsumerGroup} {
		if attribute.IsUnknown() {
			*attribute = types.StringNull()
		}
	}
	if known = m.resolveDefaults(l.Runtime, nil); !known {
		rmqchange.AddBrokerError(diags, "Could not apply the "+l.noun, rmqchange.ErrConfigUnknown)
	}
	return known
}

// completeQueues returns the objects with their policies and ignored arguments. It sets the arguments and policies that
// the plan left unknown.
func (l *lifecycle) completeQueues(
	ctx context.Context, plan queueModel, objects rmqtopology.Objects, diags *diag.Diagnostics,
) (rmqtopology.Objects, bool) {
	m, plannedArgs := plan.part(), plan.queueArguments(ctx)
	objects, found, err := withPolicies(ctx, l.Runtime, plan, objects)
	l.Runtime.Write(diags, found.Unacknowledged(plan.changes().acknowledged(ctx)))
	rmqchange.AddBrokerError(diags, "Could not read the policies to merge", err)
	if diags.HasError() {
		return objects, false
	}
	objects.Queues = l.Runtime.WithPlannedIgnoredArguments(ctx, m.VHost.ValueString(), objects.Queues, plannedArgs,
		tfutil.StringsOf(ctx, m.IgnoreArguments))
	for _, q := range objects.Queues {
		if plannedArgs[q.Name] == nil {
			plannedArgs[q.Name] = q.Arguments.Canonical()
		}
	}
	plan.setQueueArguments(plannedArgs)
	plan.setQueuePolicies(plannedPolicies(objects.Queues))
	return objects, true
}

func (l *lifecycle) createRequest(
	ctx context.Context, plan queueModel, objects rmqtopology.Objects, diags *diag.Diagnostics,
) rmqchange.CreateRequest {
	m := plan.part()
	return rmqchange.CreateRequest{
		VHost: m.VHost.ValueString(), Objects: objects, Existing: existing(l.TypeName, m.ID, m.AdoptExisting),
		Merge: mergesPolicies(plan), Ignore: tfutil.StringsOf(ctx, m.IgnoreArguments), Diags: diags,
	}
}

// create creates the objects. If the resource exists afterwards, it calls onSave and saves the plan as the state.
// leftoverQueues lists the queues that a failed create could not remove.
func (l *lifecycle) create(
	ctx context.Context, plan queueModel, objects rmqtopology.Objects, referencedQueues []string,
	resp *resource.CreateResponse, onSave func(leftoverQueues []string),
) {
	request := l.createRequest(ctx, plan, objects, &resp.Diagnostics)
	err := l.Runtime.CreateResource(ctx, request, referencedQueues, func(leftoverQueues []string) {
		onSave(leftoverQueues)
		resp.Diagnostics.Append(resp.State.Set(ctx, plan)...)
	})
	l.Runtime.AddFailure(&resp.Diagnostics, "Could not create the "+l.noun, err)
}

// update applies a change. It saves the plan as the state as soon as that is valid, and reports whether it did.
func (l *lifecycle) update(
	ctx context.Context, plan queueModel, c rmqplan.Change, resp *resource.UpdateResponse,
) (isSaved bool) {
	err := l.Runtime.ApplyChange(ctx, c, l.createRequest(ctx, plan, c.After, &resp.Diagnostics))
	if isSaved = err == nil; isSaved {
		tfutil.SaveUpdate(ctx, plan, resp)
		err = l.Runtime.FinishChange(ctx, c, &resp.Diagnostics)
	}
	l.Runtime.AddFailure(&resp.Diagnostics, "Could not update the "+l.noun, err)
	return isSaved
}

// readQueues refreshes the state's arguments and policies. The parameter owned has the resource's routes, as far as
// the state tells them. For an import it calls importAttributes with the live arguments. It returns false if the Read
// is over: it has failed, the queues are gone, or the state stays as it is.
func (l *lifecycle) readQueues(
	ctx context.Context, view *rmqadmin.View, state queueModel, owned rmqtopology.Objects, isImport bool,
	resp *resource.ReadResponse, importAttributes func(liveArgs byQueue) error,
) bool {
	m, names, diags := state.part(), state.queueNames(), &resp.Diagnostics
	vhost, isUnfinished := m.VHost.ValueString(), false
	l.Runtime.NoteInState(rmqchange.QueueKeys(vhost, names)...)
	owned.Queues = rmqchange.NamedQueues(names)
	liveArgs, err := rmqchange.ReadArguments(ctx, view, vhost, names)
	if err == nil {
		isUnfinished, err = l.Runtime.ReadQueueProgress(ctx, vhost, owned, isImport, diags)
	}
	if err != nil {
		rmqchange.AddBrokerError(diags, "Could not read the "+l.noun, err)
		return false
	}
	// Keep the old state while an earlier update is unfinished. That update may have deleted a queue in order to
	// recreate or rename it, and moved its bindings elsewhere.
	state.changes().Migrating = migratingValue(isUnfinished)
	if isUnfinished && !isImport {
		diags.Append(resp.State.SetAttribute(ctx, path.Root("migrating"), true)...)
		return false
	}
	if !isImport {
		l.warnOfDeletedQueues(state, liveArgs, diags)
	}
	policies, err := readPolicies(ctx, view, state)
	if len(liveArgs) == 0 {
		l.Runtime.Write(diags, rmqplan.CheckOrphanedPolicies(vhost, policies))
		resp.State.RemoveResource(ctx)
		return false
	}
	rmqchange.AddBrokerError(diags, "Could not read "+l.policies, err)
	if err == nil && isImport {
		err = importAttributes(liveArgs)
		rmqchange.AddBrokerError(diags, "Could not import the "+l.noun, err)
	}
	state.setQueueArguments(liveArgs)
	state.setQueuePolicies(policies)
	return err == nil
}

// deleteQueues deletes the state's queues within its delete timeout. The request has what only the caller knows.
func (l *lifecycle) deleteQueues(
	ctx context.Context, state queueModel, request rmqchange.DeleteRequest, private tfutil.PrivateState,
	diags *diag.Diagnostics,
) error {
	request.VHost = state.part().VHost.ValueString()
	request.Queues = state.queueNames()
	request.Role = l.role
	request.Timeout = tfutil.Timeout(state.changes().Timeouts, "delete", defaultChangeTimeout)
	request.MayMigrate = l.role != topology.RoleHold && state.onChange() != rmqplan.OnChangeReplace
	request.IsReplaced = tfutil.HasFlag(ctx, private, replacedKey)
	return l.Runtime.SafeDelete(ctx, request, diags)
}

// importState saves m as the state of an import, after complete has filled in what the id says about this kind of
// resource. Read sets the rest. params are the id's parameters besides the convention and the consumer group.
func (l *lifecycle) importState(
	ctx context.Context, m queueModel, req resource.ImportStateRequest, resp *resource.ImportStateResponse,
	complete func(id tfutil.ImportID, topic types.String) error, params ...string,
) {
	defer l.Identity.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	if !l.CanImport(&resp.Diagnostics) {
		return
	}
	id, topic, err := m.part().importPart(l.Identity.ImportText(ctx, req, &resp.Diagnostics), params...)
	if err == nil {
		err = complete(id, topic)
	}
	rmqchange.AddBrokerError(&resp.Diagnostics, "Invalid import id", err)
	if err == nil {
		resp.Diagnostics.Append(resp.State.Set(ctx, m)...)
	}
}

// existing says what a resource does if its object is already on the broker.
func existing(typeName string, id types.String, adopt types.Bool) rmqplan.Existing {
	return rmqplan.Existing{Adopt: adopt.ValueBool(), ImportBlock: tfutil.ImportBlock(typeName, id.ValueString())}
}
