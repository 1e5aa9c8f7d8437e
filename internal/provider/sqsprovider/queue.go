package sqsprovider

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// queueResource is the part that topics share with dead-letter and parked queues.
type queueResource struct {
	tfutil.ResourceType
	rt *runtime
	// noun names the resource in errors, such as "parked queue".
	noun string
}

func newQueueResource(noun string, identity tfutil.IdentityForm) queueResource {
	typeName := tfutil.TypeName + "_sqs_" + strings.NewReplacer("-", "_", " ", "_").Replace(noun)
	return queueResource{ResourceType: tfutil.ResourceType{TypeName: typeName, Identity: identity}, noun: noun}
}

func (r *queueResource) Configure(_ context.Context, req resource.ConfigureRequest, resp *resource.ConfigureResponse) {
	tfutil.RuntimeOf(req.ProviderData, &r.rt, &resp.Diagnostics)
}

// queueWrite is the create or update of one resource.
type queueWrite struct {
	loc location
	// state and private are nil in a create.
	plan, state *queueModel
	private     tfutil.PrivateState
	queue       sqsadmin.Queue
	// configuredPolicy is set in an update, whose plan may have the state's spelling of the same access policy.
	configuredPolicy types.String
	// oldParkedQueue is the parked queue in a topic's state.
	oldParkedQueue string
	// noun and resourceType name the resource in errors.
	noun, resourceType string
}

// beginWrite marks the run as an apply, resolves the shared values that the plan left unknown, and locates the queue.
func (rt *runtime) beginWrite(ctx context.Context, plan *queueModel) (location, error) {
	rt.Applying.Store(true)
	plan.TagsAll = rt.mergedTags(plan.Tags)
	if !plan.resolveUnknown(rt) || plan.TagsAll.IsUnknown() {
		return location{}, errConfigUnknown
	}
	loc, err := rt.locate(ctx)
	if err != nil {
		return loc, fmt.Errorf("SQS cannot be used: %w", err)
	}
	return loc, nil
}

// setComputed sets the attributes that follow from the configuration, and returns the queue to write.
func (m *queueModel) setComputed(
	ctx context.Context, address sqsadmin.Address, attributes sqstopology.Attributes,
) sqsadmin.Queue {
	m.ARN, m.URL = types.StringValue(address.ARN), types.StringValue(address.URL)
	if m.Attributes.IsUnknown() {
		m.Attributes = tfutil.StringMap(attributes.Managed())
	}
	return sqsadmin.Queue{
		Address: address, Attributes: attributes, Tags: tfutil.MapOf(ctx, m.TagsAll),
		DeleteNonEmpty: m.DeleteNonEmpty.ValueBool(),
	}
}

// writeQueue creates, adopts or updates the planned queue. Queues from before a rename are then kept and listed in the
// attribute retired, or deleted if delete_non_empty is set. It reports whether the caller must save w.plan as the new
// state, which can be true after an error.
func (rt *runtime) writeQueue(ctx context.Context, w queueWrite, diags *diag.Diagnostics) (shouldSave bool) {
	operation, oldPolicy := "create", types.StringNull()
	if w.state != nil {
		operation, oldPolicy = "update", w.state.AccessPolicy
	}
	if !ownsPolicy(ctx, w.private, oldPolicy, w.plan.AccessPolicy) {
		delete(w.queue.Attributes, sqstopology.AttrPolicy)
	} else if sameAccessPolicy(w.configuredPolicy, w.plan.AccessPolicy) {
		w.queue.Attributes[sqstopology.AttrPolicy] = sqstopology.PolicyToSend(w.configuredPolicy.ValueString())
	}
	ctx, cancel := context.WithTimeout(ctx, tfutil.Timeout(w.plan.Timeouts, operation, defaultTimeout))
	defer cancel()
	created, err := rt.ensureQueue(ctx, w)
	if created && err != nil && w.state == nil {
		// Only warn. An error would taint the resource, and the next apply would replace a queue that may be in use.
		diags.AddWarning(fmt.Sprintf("Queue %q was created, but could not be confirmed", w.queue.Name),
			topology.Sentence(err)+" The next plan reads it again.")
		err = nil
	}
	shouldSave = created || err == nil
	retiredNames := w.state.queuesExcept(ctx, w.queue.Name)
	for w.queue.DeleteNonEmpty && err == nil && len(retiredNames) > 0 {
		deletion := sqsadmin.Deletion{Address: w.loc.address(retiredNames[0]), DeleteNonEmpty: true}
		if err = rt.deleteQueue(ctx, w.loc, deletion); err == nil {
			retiredNames = retiredNames[1:]
		}
	}
	if shouldSave && len(retiredNames) > 0 {
		// Ignore an error, because IAM may forbid tagging, and every plan warns of these queues too.
		_ = w.loc.client.TagRetired(ctx, w.queue.Address, retiredNames)
	}
	w.plan.Retired = tfutil.OptionalSet(retiredNames)
	rt.addFailure(diags, "Could not "+operation+" the "+w.noun, err)
	return shouldSave
}

// ensureQueue makes the planned queue exist with the planned settings. The result created can be true despite an error.
func (rt *runtime) ensureQueue(ctx context.Context, w queueWrite) (created bool, err error) {
	client, queue, key := w.loc.client, w.queue, queueKey(w.queue.ARN)
	defer rt.Locks.Lock(key)()
	if w.state != nil {
		if err := w.loc.checkSameLocation(w.state.ARN.ValueString()); err != nil {
			return false, err
		}
		if w.state.queueName() == queue.Name {
			return false, w.update(ctx)
		}
		if w.resourceType == topicTypeName && !queue.DeleteNonEmpty {
			if err := client.CheckRetirement(ctx, w.loc.address(w.state.queueName())); err != nil {
				return false, err
			}
		}
	}
	// Check first whether the queue exists, because CreateQueue also succeeds for a queue with the same attributes.
	missing, live, err := client.Missing(ctx, queue.Address)
	switch {
	case missing:
		w.tagSuccessor(ctx)
		if created, err = client.Create(ctx, queue); created {
			rt.NoteCreated(key)
			rt.deletedQueues.NoteRestored(queue.ARN)
		}
		return created, err
	case err != nil:
		return false, err
	case w.state.owns(ctx, queue.Name):
		w.tagSuccessor(ctx)
		return false, w.update(ctx)
	case w.plan.AdoptExisting.ValueBool() && !rt.WasCreated(key):
		if err = w.update(ctx); err == nil {
			// Also mark the queue as created, so that no second resource adopts it.
			rt.NoteCreated(key)
			rt.NoteAdopted(key)
			w.tagSuccessor(ctx)
		}
		return false, err
	case w.plan.AdoptExisting.ValueBool():
		return false, fmt.Errorf("queue %q was not adopted, because this apply already created or adopted it for "+
			"another resource. Two resources with one name would overwrite each other's settings. "+
			"Give one of them another name, or remove it", queue.Name)
	}
	cause := tfutil.ExistsCause
	if rt.WasCreated(key) {
		cause = "This apply created it for another resource, so two resources have one name. " +
			"Give one of them another name, or remove it."
	}
	return false, existsError(queue, live, cause, w.resourceType, w.plan.ID.ValueString())
}

// update gives the planned settings to a queue that exists.
func (w queueWrite) update(ctx context.Context) error {
	if isFirstPolicy(w.state, w.plan) {
		live, err := w.loc.client.KnownAttributes(ctx, w.queue.Address)
		if err != nil {
			return err
		}
		if err := w.plan.refuseRemovedSenders(ctx, live.Attributes); err != nil {
			return err
		}
	}
	return w.loc.client.Update(ctx, w.queue)
}

// existsError refuses a queue that the resource does not manage, in a plan and in an apply.
func existsError(queue sqsadmin.Queue, live sqsadmin.LiveQueue, cause, resourceType, id string) error {
	return fmt.Errorf("queue %q already exists, so it cannot be created.\n%s\n%s\nChoose another name. To manage the "+
		"existing queue, import it:\n%s\nor set adopt_existing = true",
		queue.Name, describeDifferences(queue.Attributes, live.Attributes), cause, tfutil.ImportBlock(resourceType, id))
}

// destroy deletes a resource's retired queues and then its current one.
func (rt *runtime) destroy(ctx context.Context, state *queueModel, isTopic, deleteNonEmpty bool) error {
	rt.Applying.Store(true)
	loc, err := rt.locate(ctx)
	if err != nil {
		return fmt.Errorf("SQS cannot be used: %w", err)
	}
	err = loc.checkSameLocation(state.ARN.ValueString())
	for _, name := range state.queueNames(ctx) {
		if err == nil {
			ctx, cancel := context.WithTimeout(ctx, tfutil.Timeout(state.Timeouts, "delete", defaultTimeout))
			deletion := sqsadmin.Deletion{Address: loc.address(name), DeleteNonEmpty: deleteNonEmpty, IsWorkQueue: isTopic}
			err = tfutil.ExplainArrivals("queue", name, rt.deleteQueue(ctx, loc, deletion))
			cancel()
		}
	}
	return err
}

func (rt *runtime) deleteQueue(ctx context.Context, loc location, d sqsadmin.Deletion) error {
	key := queueKey(d.ARN)
	defer rt.Locks.Lock(key)()
	if rt.WasAdopted(key) {
		return nil
	}
	if err := loc.client.Delete(ctx, d); err != nil {
		return err
	}
	rt.ForgetCreated(key)
	rt.deletedQueues.Add(d.ARN)
	return nil
}

// read refreshes the attributes that all SQS resources share. The result ok is false if the Read is over: the queue
// could not be read, or it is gone and was removed from the state.
func (rt *runtime) read(
	ctx context.Context, m *queueModel, name string, role topology.Role, resp *resource.ReadResponse,
) (live sqsadmin.LiveQueue, loc location, ok bool) {
	diags, isImport := &resp.Diagnostics, m.Attributes.IsNull()
	tfutil.NoteImported(ctx, isImport, resp)
	if loc, ok = rt.locateForRead(ctx, diags); !ok {
		return live, loc, false
	}
	summary := fmt.Sprintf("Could not read queue %q", name)
	if err := loc.checkSameLocation(m.ARN.ValueString()); err != nil {
		tfutil.AddError(diags, summary, err)
		return live, loc, false
	}
	address := loc.address(name)
	rt.NoteInState(queueKey(address.ARN))
	rt.recordStoredAttributes(address.ARN, tfutil.MapOf(ctx, m.Attributes))
	live, err := loc.client.KnownQueue(ctx, address)
	if errors.Is(err, sqsadmin.ErrNotFound) {
		if !isImport {
			tfutil.WarnOfDeletion(fmt.Sprintf("Queue %q", name), sqstopology.DeletionEffect(role), diags)
		}
		resp.State.RemoveResource(ctx)
		return live, loc, false
	}
	m.ARN, m.URL = types.StringValue(address.ARN), types.StringValue(address.URL)
	if err = cmp.Or(err, checkARN(address, live.Attributes.ARN())); err == nil && !isImport {
		err = rt.refreshRetired(ctx, m, loc, live.Tags)
	}
	if err != nil {
		tfutil.AddError(diags, summary, err)
		return live, loc, false
	}
	rt.recordLiveAttributes(address.ARN, live.Attributes)
	attributes := live.Attributes.Managed()
	importsPolicy := isImport && sqstopology.SettingsOf(live.Attributes, topology.RoleWork).Policy != ""
	if m.AccessPolicy.IsNull() && !importsPolicy {
		delete(attributes, sqstopology.AttrPolicy) // another resource may manage it
	}
	m.Attributes, m.TagsAll = tfutil.StringMap(attributes), tfutil.StringMap(live.Tags)
	return live, loc, true
}

// checkARN refuses a response that is about another queue.
func checkARN(want sqsadmin.Address, got string) error {
	switch got {
	case want.ARN:
		return nil
	case "":
		return fmt.Errorf("the response has no ARN for queue %q, so it did not come from SQS; "+
			"check sqs.endpoint and any proxy", want.Name)
	}
	return fmt.Errorf("SQS reports queue %q as %s, but the provider's configuration gives %s; "+
		"correct sqs.account_id and sqs.region", want.Name, got, want.ARN)
}

// delete performs a Delete, unless its state could not be read. An error says how to override a refusal.
func (r *queueResource) delete(
	ctx context.Context, state *queueModel, req resource.DeleteRequest, resp *resource.DeleteResponse,
) {
	if resp.Diagnostics.HasError() {
		return
	}
	isTopic := r.TypeName == topicTypeName
	err := r.rt.destroy(ctx, state, isTopic, tfutil.DeleteAnyway(ctx, req.Private, state.DeleteNonEmpty))
	if err == nil {
		return
	}
	if errors.As(err, new(*sqsadmin.NotEmptyError)) || errors.As(err, new(*sqsadmin.RedriveTargetError)) {
		err = fmt.Errorf("%w.\nTo accept the loss, set delete_non_empty = true. "+
			"A replacement can set it in the same apply; a destroy needs a separate apply first (terraform apply "+
			"-target=ADDRESS, then destroy again)", err)
	}
	r.rt.addFailure(&resp.Diagnostics, "Could not delete the "+r.noun, err)
	tfutil.ClearDeleteAnyway(ctx, resp.Private, &resp.Diagnostics)
}

// addFailure adds the error of a write, and the queues that the apply has deleted so far.
func (rt *runtime) addFailure(diags *diag.Diagnostics, summary string, err error) {
	tfutil.AddError(diags, summary, err, rt.deletedQueues.String())
}
