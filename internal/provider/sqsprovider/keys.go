package sqsprovider

import (
	"context"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// plannedKey is a queue's kms_key in this plan. It is unknown if the same apply creates the key.
type plannedKey struct {
	value     types.String
	isChanged bool
}

// needsGrant reports whether an IAM role needs permissions on a KMS key. It needs none on the AWS managed key.
func needsGrant(key types.String) bool {
	attributes := sqstopology.Attributes{sqstopology.AttrKMSKey: key.ValueString()}
	return key.IsUnknown() || key.ValueString() != "" && !attributes.HasManagedKey()
}

// planKey records the queue's KMS key for the plans of the topics that send to it, and warns if stored messages still
// need the old key.
func (p *resourcePlan) planKey(ctx context.Context) {
	var oldKey types.String
	if p.state != nil {
		oldKey = tfutil.OptionalText(tfutil.MapOf(ctx, p.state.Attributes)[sqstopology.AttrKMSKey])
	}
	key := plannedKey{p.plan.KMSKey, !p.plan.KMSKey.Equal(oldKey)}
	p.rt.mu.Lock()
	p.rt.kmsKeys[p.plan.ARN.ValueString()] = key
	p.rt.mu.Unlock()
	if key.isChanged && needsGrant(oldKey) && !p.rt.Applying.Load() {
		p.resp.Diagnostics.AddAttributeWarning(path.Root("kms_key"),
			fmt.Sprintf("Messages in queue %q still need the old key", p.state.queueName()),
			fmt.Sprintf("SQS does not encrypt stored messages again, and build_iam_policy grants only the current key. "+
				"Keep the key %s enabled, and give consumers and operators kms:Decrypt on it in a separate policy. "+
				"Remove that policy once the stored messages and their dead letters are gone.", oldKey))
	}
}

// warnOfMissingKeys warns if the manifest lacks the key of a dead-letter or parked queue. IAM policies are built from
// the manifest. It warns only if the plan changes the key or how the topic uses its queues, because another IAM policy
// may already grant access to the key. The parameter state is nil in a create.
func (p *resourcePlan) warnOfMissingKeys(plan, state *topicModel) {
	isNewUse := state == nil || p.changesQueues || !plan.DeadLetterVia.Equal(state.DeadLetterVia) ||
		!plan.Park.Equal(state.Park)
	check := func(attribute string, queue, configuredKey types.String) {
		if queue.ValueString() == "" || !p.hasLocation || p.rt.Applying.Load() {
			return
		}
		p.rt.mu.Lock()
		key := p.rt.kmsKeys[p.loc.address(queue.ValueString()).ARN]
		p.rt.mu.Unlock()
		if (isNewUse || key.isChanged) && needsGrant(key.value) && !configuredKey.IsUnknown() &&
			!configuredKey.Equal(key.value) {
			p.resp.Diagnostics.AddAttributeWarning(path.Root(attribute),
				fmt.Sprintf("IAM policies will lack the key of queue %s", queue),
				fmt.Sprintf("Queue %s is encrypted with a key that topic %s does not name. A role from build_iam_policy "+
					"can then neither send to that queue nor read it. Set the topic's %s to the queue's kms_key.",
					queue, plan.Name, attribute))
		}
	}
	check("dead_letter_kms_key", plan.DeadLetterQueue, plan.DeadLetterKMSKey)
	check("parked_kms_key", plan.ParkedQueue, plan.ParkedKMSKey)
}
