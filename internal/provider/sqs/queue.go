package sqs

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	sqsadmin "github.com/redeliver/terraform-provider-redeliver/internal/sqs/admin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	sqstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/sqs"
)

// finishSQS computes, with everything known, what a plan may have left unknown of what all queues have in common, and says
// where the queue is. Whoever calls it is about to write.
func (rt *runtime) finishSQS(ctx context.Context, plan *partModel) (location, error) {
	rt.Applying.Store(true)
	plan.TagsAll = rt.mergedTags(plan.Tags)
	if !plan.settle(rt) || plan.TagsAll.IsUnknown() {
		return location{}, errUnknown
	}
	place, err := rt.sqsPlace(ctx)
	if err != nil {
		return place, fmt.Errorf("SQS cannot be used: %w", err)
	}
	return place, nil
}

// finished sets the computed attributes that follow from the configuration alone, and returns the queue as it is to be.
func (m *partModel) finished(ctx context.Context, address sqsadmin.Address, attributes sqstopology.Attributes) sqsadmin.Queue {
	m.ARN, m.URL = types.StringValue(address.ARN), types.StringValue(address.URL)
	if m.Attributes.IsUnknown() {
		m.Attributes = tfutil.StringMap(attributes.Managed())
	}
	return sqsadmin.Queue{Address: address, Attributes: attributes, Tags: tfutil.MapOf(ctx, m.TagsAll), DeleteNonEmpty: m.DeleteNonEmpty.ValueBool()}
}

// createSQS makes a queue, or takes over the one that is there. made says that it is the resource's now, whatever else failed.
func (rt *runtime) createSQS(ctx context.Context, place location, m *partModel, queue sqsadmin.Queue, resourceType string) (made bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, tfutil.Timeout(m.Timeouts, "create", sqsTimeout))
	defer cancel()
	if m.AccessPolicy.IsNull() {
		delete(queue.Attributes, sqstopology.AttrPolicy)
	}
	key := sqsKey(queue.ARN)
	defer rt.Locks.Lock(key)()
	// SQS does not tell whether it made a queue or found one that has the same attributes.
	missing, live, err := place.client.Missing(ctx, queue.Address)
	switch {
	case missing:
		made, err = place.client.Create(ctx, queue)
		if made {
			rt.NoteCreated(key)
			rt.gone.Restored(queue.ARN)
		}
		return made, err
	case err != nil:
		return false, err
	case m.AdoptExisting.ValueBool() && !rt.WasCreated(key):
		if err = place.client.Update(ctx, queue); err == nil {
			rt.NoteCreated(key) // it has an owner now
			rt.NoteAdopted(key)
		}
		return err == nil, err
	case m.AdoptExisting.ValueBool():
		return false, fmt.Errorf("queue %q was not adopted, because this apply already created or adopted it for "+
			"another resource. Two resources with one name would overwrite each other's settings. "+
			"Give one of them another name, or remove it", queue.Name)
	}
	cause := tfutil.ExistsCause
	if rt.WasCreated(key) {
		cause = "This apply created it for another resource: two resources have one name. Give one of them another name, or remove it."
	}
	return false, fmt.Errorf("queue %q already exists, so it was not created.\n%s\n%s\nTo manage the existing queue, "+
		"import it:\n%s\nor set adopt_existing = true", queue.Name, comparedSQS(queue.Attributes, live.Attributes), cause, tfutil.ImportBlock(resourceType, m.ID.ValueString()))
}

// updateSQS sets what differs.
func (rt *runtime) updateSQS(ctx context.Context, place location, m *partModel, queue sqsadmin.Queue) error {
	if err := place.refuseElsewhere(m.ARN.ValueString()); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, tfutil.Timeout(m.Timeouts, "update", sqsTimeout))
	defer cancel()
	defer rt.Locks.Lock(sqsKey(queue.ARN))()
	return place.client.Update(ctx, queue)
}

// deleteSQS deletes the queue that the state has.
func (rt *runtime) deleteSQS(ctx context.Context, state *partModel, name string, deleteNonEmpty bool) error {
	rt.Applying.Store(true)
	place, err := rt.sqsPlace(ctx)
	if err != nil {
		return fmt.Errorf("SQS cannot be used: %w", err)
	}
	if err := place.refuseElsewhere(state.ARN.ValueString()); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, tfutil.Timeout(state.Timeouts, "delete", sqsTimeout))
	defer cancel()
	address := place.address(name)
	defer rt.Locks.Lock(sqsKey(address.ARN))()
	if rt.WasAdopted(sqsKey(address.ARN)) {
		return nil
	}
	if err := place.client.Delete(ctx, sqsadmin.Deletion{Address: address, DeleteNonEmpty: deleteNonEmpty}); err != nil {
		return err
	}
	rt.ForgetCreated(sqsKey(address.ARN))
	rt.gone.Add(address.ARN)
	return nil
}

// readSQS reads the queue that the state has and shows it there. found is false where it is gone, ok where nothing was read.
func (rt *runtime) readSQS(ctx context.Context, m *partModel, name string, diags *diag.Diagnostics) (live sqsadmin.LiveQueue, place location, found, ok bool) {
	place, ok = rt.sqsReader(ctx, diags)
	if !ok {
		return live, place, false, false
	}
	summary := fmt.Sprintf("Could not read queue %q", name)
	if err := place.refuseElsewhere(m.ARN.ValueString()); err != nil {
		tfutil.AddError(diags, summary, err)
		return live, place, false, false
	}
	address := place.address(name)
	rt.See(sqsKey(address.ARN))
	live, err := place.client.KnownQueue(ctx, address)
	if errors.Is(err, sqsadmin.ErrNotFound) {
		return live, place, false, true
	}
	if err == nil && live.Attributes.ARN() == "" {
		err = fmt.Errorf("the response has no ARN for queue %q, so it did not come from SQS; check sqs.endpoint and any proxy", name)
	}
	if err == nil && live.Attributes.ARN() != address.ARN {
		err = fmt.Errorf("SQS reports queue %q as %s, but the provider's configuration gives %s; correct sqs.account_id and sqs.region", name, live.Attributes.ARN(), address.ARN)
	}
	if err != nil {
		tfutil.AddError(diags, summary, err)
		return live, place, false, false
	}
	rt.noteSQS(address.ARN, live.Attributes)
	m.ARN, m.URL = types.StringValue(address.ARN), types.StringValue(address.URL)
	shown := live.Attributes.Managed()
	importsPolicy := m.Attributes.IsNull() && sqstopology.SettingsOf(live.Attributes, topology.RoleWork).Policy != ""
	if m.AccessPolicy.IsNull() && !importsPolicy {
		delete(shown, sqstopology.AttrPolicy) // somebody else's
	}
	m.Attributes, m.TagsAll = tfutil.StringMap(shown), tfutil.StringMap(live.Tags)
	return live, place, true, true
}

// ledElsewhere is how a dead-letter queue is replaced under its topics.
const ledElsewhere = "If those queues are topics in this configuration, give the new queue another name and set " +
	"lifecycle { create_before_destroy = true } on this resource. Apply then creates the new queue, " +
	"updates the topics and deletes the old queue last."

// addSQSRefusal adds the error of a Delete, and what a refusal of it takes.
func (rt *runtime) addSQSRefusal(diags *diag.Diagnostics, summary string, err error) {
	var notEmpty *sqsadmin.NotEmptyError
	var pointedAt *sqsadmin.PointedAtError
	if errors.As(err, &pointedAt) {
		err = fmt.Errorf("%w.\n%s", err, ledElsewhere)
	}
	if errors.As(err, &notEmpty) || errors.As(err, &pointedAt) {
		err = fmt.Errorf("%w.\nTo accept the loss, set delete_non_empty = true. "+
			"A replacement can set it in the same apply; a destroy needs a separate apply first (terraform apply "+
			"-target=ADDRESS, then destroy again)", err)
	}
	rt.addFailure(diags, summary, err)
}

// addFailure adds the error of a write, and what the apply has deleted so far.
func (rt *runtime) addFailure(diags *diag.Diagnostics, summary string, err error) {
	tfutil.AddError(diags, summary, err, rt.gone.String())
}
