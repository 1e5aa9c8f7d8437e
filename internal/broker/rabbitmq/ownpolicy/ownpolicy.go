// Package ownpolicy writes and deletes a queue's own policy, which the provider creates for that queue alone. It has
// the queue's limits, and under settings_via = "policy" its other settings too. The package drops no message unless it
// is told to, and knows no Terraform.
package ownpolicy

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// ErrNoPolicymaker means that the provider's user may not write a queue's own policy.
var ErrNoPolicymaker = errors.New("the provider's user lacks the tag \"policymaker\" (or \"administrator\"), which " +
	"is needed to write policies. Nothing was changed. Add the tag to the user's existing tags (rabbitmqctl " +
	"set_user_tags NAME management policymaker), or use settings_via = \"arguments\" and put limits into " +
	"extra_arguments")

// Writer writes the own policies of queues in a vhost.
type Writer struct {
	Client *rmqadmin.Client
	VHost  string
	// Merge is true if the policies include the keys of other policies that match their queues.
	Merge bool
}

// Changes returns the queues whose own policies must change, and the same queues with their current policies. It fails
// if another policy would override them or be overridden, or if the user may not write policies.
func (w Writer) Changes(
	ctx context.Context, queues ...rmqtopology.Queue,
) (changed, backups []rmqtopology.Queue, err error) {
	policies, err := w.Client.View().Policies(ctx, w.VHost)
	// Ignore an error if no queue needs a policy: none is known to have a policy to delete.
	if err != nil && slices.ContainsFunc(queues, func(q rmqtopology.Queue) bool { return q.Policy != nil }) {
		return nil, nil, err
	}
	for _, q := range queues {
		if err := rmqplan.RefusePolicyConflict(q, policies, "", w.VHost, w.Merge); err != nil {
			return nil, nil, err
		}
		if live := rmqtopology.OwnPolicy(q.Name, policies); !rmqplan.SamePolicy(live, q.Policy) {
			changed, backups = append(changed, q), append(backups, rmqtopology.Queue{Name: q.Name, Policy: live})
		}
	}
	if len(changed) == 0 {
		return nil, nil, nil
	}
	return changed, backups, w.RequirePolicymaker(ctx)
}

// Put writes the queues' own policies that differ, and deletes unwanted policies. It returns the queues that it has
// changed so far, with their old policies.
func (w Writer) Put(ctx context.Context, queues ...rmqtopology.Queue) (backups []rmqtopology.Queue, err error) {
	changed, backups, err := w.Changes(ctx, queues...)
	if err != nil {
		return nil, err
	}
	for i, q := range changed {
		if err := w.Write(ctx, q); err != nil {
			return backups[:i+1], err // the failed write may have taken effect
		}
	}
	return backups, nil
}

// Write writes a queue's policy without any check, or deletes it if q has none.
func (w Writer) Write(ctx context.Context, q rmqtopology.Queue) error {
	if q.Policy == nil {
		return w.Client.DeletePolicy(ctx, w.VHost, rmqtopology.OwnPolicyName(q.Name))
	}
	return w.Client.PutPolicy(ctx, w.VHost, *q.Policy)
}

// Repair is [Writer.Put] for an existing queue. It fails if the policy would drop messages, unless mayDrop is true.
func (w Writer) Repair(ctx context.Context, q rmqtopology.Queue, mayDrop bool) error {
	if !mayDrop {
		switch loss, err := Dropped(ctx, w.Client.View(), w.Client.ExactDepths, w.VHost, q); {
		case err != nil:
			return err
		case loss != "":
			return fmt.Errorf("policy %q was not written: in vhost %q %s. %s", rmqtopology.OwnPolicyName(q.Name), w.VHost,
				loss, rmqplan.CapacityAdvice)
		}
	}
	_, err := w.Put(ctx, q)
	return err
}

// Dropped describes the messages that the broker would drop if a queue's own policy were written or deleted, or returns
// "". It counts messages only if a limit is lowered.
func Dropped(
	ctx context.Context, view *rmqadmin.View, count func(context.Context, string, []string) ([]rmqadmin.Depth, error),
	vhost string, q rmqtopology.Queue,
) (string, error) {
	policies, err := view.Policies(ctx, vhost)
	if err != nil && q.Policy != nil { // otherwise there is no policy to write, and no known policy to delete
		return "", err
	}
	cut, isCut := rmqplan.CapacityCutOf(q, policies)
	if !isCut {
		return "", nil
	}
	depths, err := count(ctx, vhost, []string{q.Name})
	if err != nil {
		return "", err
	}
	d := depths[0]
	if reason := cut.Shortfall(d.Total, d.Unacknowledged, d.Known || !d.Exists); reason != "" {
		return fmt.Sprintf("%s, and %s", d, reason), nil
	}
	return "", nil
}

// RequirePolicymaker fails before any change if the user may not write policies, because the broker would refuse
// halfway. If the permission cannot be determined, the broker decides at the write.
func (w Writer) RequirePolicymaker(ctx context.Context) error {
	if mayWrite, err := w.Client.MayWritePolicies(ctx); err == nil && !mayWrite {
		return ErrNoPolicymaker
	}
	return nil
}

// Owners returns the queues that have their own policy. It returns none if policies cannot be read, because that error
// already fails the refresh of a resource with policies.
func (w Writer) Owners(ctx context.Context, queues ...string) []string {
	policies, _ := w.Client.View().Policies(ctx, w.VHost)
	return slices.DeleteFunc(slices.Clone(queues), func(q string) bool {
		return rmqtopology.OwnPolicy(q, policies) == nil
	})
}
