package sqsprovider

import (
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// queueKey identifies a queue across the run.
func queueKey(arn string) string { return tfutil.ObjectKey("sqs", "", arn) }

// claim records the plan's action on a queue, such as creating, keeping or destroying it. It adds an error if another
// resource has recorded a conflicting action: Terraform does not order the two resources, so either would fail or
// delete the other's queue. The action [tfutil.Ensures] creates or adopts the queue. [tfutil.RenamesTo] adopts it as
// the new queue of a rename. [tfutil.RenamesFrom] marks a retired queue, which is an old queue that a rename has left
// in place.
func (rt *runtime) claim(arn string, claim tfutil.Claim, diags *diag.Diagnostics) {
	conflicts := map[tfutil.Claim]tfutil.Claim{
		tfutil.Keeps:       tfutil.Creates | tfutil.Destroys | tfutil.RenamesFrom,
		tfutil.Creates:     tfutil.Creates | tfutil.Keeps | tfutil.Destroys | tfutil.RenamesFrom,
		tfutil.Ensures:     tfutil.RenamesFrom,
		tfutil.RenamesFrom: tfutil.Creates | tfutil.Keeps | tfutil.Ensures,
		tfutil.Destroys:    tfutil.Creates | tfutil.Keeps | tfutil.RenamesTo,
		tfutil.RenamesTo:   tfutil.Destroys,
	}[claim]
	if arn == "" || rt.Applying.Load() || rt.claims.Add(queueKey(arn), claim)&conflicts == 0 {
		return
	}
	_, name, _ := sqstopology.ParseARN(arn)
	diags.AddError(fmt.Sprintf("Two resources have %q", name),
		fmt.Sprintf("Two resources in this plan manage or have retired queue %s, so apply would fail for one or delete "+
			"the queue that the other needs. %s Otherwise give one of them another name.", arn, tfutil.AddressChangeAdvice))
}

// claim records the resource's claim on its planned queue.
func (p *resourcePlan) claim() {
	claim := tfutil.Creates
	switch {
	case p.state != nil && !p.isRename():
		claim = tfutil.Keeps
	case p.isReplacement:
		// Terraform plans a replacement twice. The first plan has claimed the queue, unless the queue was deleted.
		claim = tfutil.Ensures
	case p.plan.AdoptExisting.ValueBool() || p.plan.AdoptExisting.IsUnknown():
		claim = tfutil.Ensures
		if p.state != nil {
			p.rt.claim(p.plan.ARN.ValueString(), tfutil.RenamesTo, &p.resp.Diagnostics)
		}
	}
	p.rt.claim(p.plan.ARN.ValueString(), claim, &p.resp.Diagnostics)
}

// planProvides reports whether a resource of the plan creates, adopts or keeps a queue.
func (rt *runtime) planProvides(arn string) bool {
	return rt.claims.Has(queueKey(arn), tfutil.Creates|tfutil.Keeps|tfutil.Ensures|tfutil.RenamesFrom)
}

// planDeletes reports whether the plan deletes a queue.
func (rt *runtime) planDeletes(arn string) bool {
	return rt.claims.Has(string(namedByTopic)+arn, tfutil.Destroys)
}

// queueUse is a way in which a topic needs another queue.
type queueUse string

const (
	// namedByTopic: the topic's new configuration names the queue.
	namedByTopic queueUse = "named "
	// redriveTarget: the topic redrives to the queue until its update, which Terraform runs after any destroy.
	redriveTarget queueUse = "target "
)

// claimUse records that a topic needs a queue ([tfutil.Uses]) or that the plan deletes it ([tfutil.Destroys]). It adds
// an error once both are recorded.
func (rt *runtime) claimUse(u queueUse, arn string, claim tfutil.Claim, diags *diag.Diagnostics) {
	if rt.Applying.Load() || rt.claims.Add(string(u)+arn, claim)|claim != tfutil.Uses|tfutil.Destroys {
		return
	}
	_, name, _ := sqstopology.ParseARN(arn)
	detail := "This plan deletes the queue, but a topic still names it as its dead_letter_queue or parked_queue. " +
		"Change the topic first, or keep the queue."
	if u == redriveTarget {
		detail = "This plan destroys the queue, and Terraform does that before it updates the topic that redrives to it. " +
			"Apply the topic's change first, and remove the queue's resource in a second apply."
	}
	diags.AddError(fmt.Sprintf("Queue %q is still in use", name), detail)
}
