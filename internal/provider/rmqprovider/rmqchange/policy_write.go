package rmqchange

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// policyBackup holds a queue's own policy as it was before a write, or nil if the queue had none. A queue's own policy
// is the policy that the provider creates for that queue alone.
type policyBackup struct {
	queue  string
	policy *rmqtopology.Policy
}

// differingPolicies returns the queues whose own policies must change, and their current policies. It fails if another
// policy would override them or be overridden, or if the user may not write policies.
func differingPolicies(
	ctx context.Context, admin *rmqadmin.Client, vhost string, merge bool, queues []rmqtopology.Queue,
) (changedQueues []rmqtopology.Queue, backups []policyBackup, err error) {
	policies, err := admin.View().Policies(ctx, vhost)
	if err != nil {
		if !slices.ContainsFunc(queues, func(q rmqtopology.Queue) bool { return q.Policy != nil }) {
			// Ignore the error: no queue needs a policy, and none is known to have a policy to delete.
			return nil, nil, nil
		}
		return nil, nil, err
	}
	for _, q := range queues {
		if err := rmqplan.RefusePolicyConflict(q, policies, "", vhost, merge); err != nil {
			return nil, nil, err
		}
		if ownPolicy := rmqtopology.OwnPolicy(q.Name, policies); !SamePolicy(ownPolicy, q.Policy) {
			changedQueues = append(changedQueues, q)
			backups = append(backups, policyBackup{q.Name, ownPolicy})
		}
	}
	if len(changedQueues) == 0 {
		return nil, nil, nil
	}
	return changedQueues, backups, requirePolicymaker(ctx, admin)
}

// putPolicies writes the queues' own policies that differ, and deletes unwanted policies. The result backups holds the
// old values of the policies that it has changed so far.
func (rt *Runtime) putPolicies(
	ctx context.Context, admin *rmqadmin.Client, vhost string, merge bool, queues []rmqtopology.Queue,
) (backups []policyBackup, err error) {
	changedQueues, backups, err := differingPolicies(ctx, admin, vhost, merge, queues)
	if err != nil {
		return nil, err
	}
	for i, q := range changedQueues {
		if q.Policy == nil {
			err = admin.DeletePolicy(ctx, vhost, rmqtopology.OwnPolicyName(q.Name))
		} else {
			err = admin.PutPolicy(ctx, vhost, *q.Policy)
		}
		if err != nil {
			return backups[:i+1], err // the failed write may have taken effect
		}
	}
	return backups, nil
}

// repairPolicies is putPolicies for existing queues, which may hold messages. If a policy would drop messages and
// deleteNonEmpty is false, it fails before it writes any policy.
func (rt *Runtime) repairPolicies(ctx context.Context, vhost string, merge, deleteNonEmpty bool, queues []rmqtopology.Queue) error {
	admin, err := rt.ClientForWrite()
	if err != nil {
		return err
	}
	for _, q := range queues {
		if deleteNonEmpty {
			break
		}
		switch loss, err := DroppedByPolicy(ctx, admin.View(), admin.ExactDepths, vhost, q); {
		case err != nil:
			return err
		case loss != "":
			return fmt.Errorf("policy %q was not written: in vhost %q %s. %s", rmqtopology.OwnPolicyName(q.Name), vhost, loss,
				CapacityAdvice)
		}
	}
	_, err = rt.putPolicies(ctx, admin, vhost, merge, queues)
	return err
}

// CapacityAdvice is the advice for a queue that would exceed its new length limit.
const CapacityAdvice = "Let consumers drain the queue first, set a higher limit, or set delete_non_empty = true to " +
	"lose them"

// DroppedByPolicy describes the messages that the broker would drop if a queue's own policy were written or deleted, or
// returns "". It counts messages only if a limit is lowered.
func DroppedByPolicy(
	ctx context.Context, view *rmqadmin.View, count func(context.Context, string, []string) ([]rmqadmin.Depth, error),
	vhost string, q rmqtopology.Queue,
) (string, error) {
	policies, err := view.Policies(ctx, vhost)
	if q.Policy == nil && rmqtopology.OwnPolicy(q.Name, policies) == nil {
		// There is no policy to write and no known policy to delete, so a read error does not matter.
		return "", nil
	}
	if err != nil {
		return "", err
	}
	newCapacity := q.PlannedCapacity(policies)
	q.Policy = nil
	oldCapacity := q.Capacity(policies)
	// A classic queue applies a policy's new limit before its new overflow (measured on 3.10), so it is safe only if it
	// already rejects publishes when full.
	newCapacity.RejectsWhenFull = newCapacity.RejectsWhenFull && oldCapacity.RejectsWhenFull
	if newCapacity.RejectsWhenFull || !newCapacity.MayFallShortOf(oldCapacity) {
		return "", nil
	}
	depths, err := count(ctx, vhost, []string{q.Name})
	if err != nil {
		return "", err
	}
	messages := depths[0].Total
	// If the messages fit max-length, only max-length-bytes can drop any. That limit ignores unacked messages.
	if messages <= newCapacity.Messages {
		messages -= depths[0].Unacknowledged
	}
	if depths[0].Exists && !depths[0].Known {
		messages = rmqtopology.Unlimited
	}
	if reason := newCapacity.Shortfall(oldCapacity, messages); reason != "" {
		return fmt.Sprintf("%s, and %s", depths[0], reason), nil
	}
	return "", nil
}

// SamePolicy reports whether two policies are equal. Either may be nil.
func SamePolicy(a, b *rmqtopology.Policy) bool {
	if a == nil || b == nil {
		return a == b
	}
	return maps.Equal(a.Canonical(), b.Canonical())
}

// requirePolicymaker fails before any change if the user may not write policies, because the broker would refuse
// halfway. If the permission cannot be determined, the broker decides at the write.
func requirePolicymaker(ctx context.Context, admin *rmqadmin.Client) error {
	if mayWrite, err := admin.MayWritePolicies(ctx); err == nil && !mayWrite {
		return ErrNoPolicymaker
	}
	return nil
}

// restorePolicies restores the old policies, except for the queues in keptQueues.
func restorePolicies(
	ctx context.Context, admin *rmqadmin.Client, vhost string, backups []policyBackup, keptQueues []string,
) (errs error) {
	for _, b := range backups {
		var err error
		switch {
		case slices.Contains(keptQueues, b.queue):
		case b.policy == nil:
			err = admin.DeletePolicy(ctx, vhost, rmqtopology.OwnPolicyName(b.queue))
		default:
			err = admin.PutPolicy(ctx, vhost, *b.policy)
		}
		errs = errors.Join(errs, err)
	}
	return errs
}
