package rmqprovider

import (
	"context"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
)

// Terraform deletes a removed resource before it updates the resources that use it, and a plan cannot tell whether the
// remaining users belong to resources that are planned later. So the plan lets Delete leave an object that is still
// used, and each later update of the run tries again.

// leaveKey is the key of that permission in the private state.
const leaveKey = "leave_if_used"

// leavesIt tells the reader of a plan about that.
const leavesIt = "If any of these remain at apply, it is left on the broker and Terraform no longer manages it. "

// awaitKey marks a ladder that moves to another vhost. A topic that does not refer to it may be deleted after it.
const awaitKey = "await_users"

// allowLeaving gives or withdraws the permission.
func allowLeaving(ctx context.Context, private tfutil.PrivateState, allowed bool, diags *diag.Diagnostics) {
	setFlag(ctx, private, leaveKey, allowed, diags)
}

func setFlag(ctx context.Context, private tfutil.PrivateState, key string, set bool, diags *diag.Diagnostics) {
	var value []byte // removes the key
	if set {
		value = []byte("true")
	}
	diags.Append(private.SetKey(ctx, key, value)...)
}

func hasFlag(ctx context.Context, private tfutil.PrivateState, key string) bool {
	value, _ := private.GetKey(ctx, key)
	return len(value) > 0
}

// leftInPlace is the detail of the warning about an object that Delete has left.
func leftInPlace(o object, users string) string {
	return fmt.Sprintf("The %s %q in vhost %q was not deleted, because it is still used by:\n  %s\nIt is deleted if this "+
		"apply changes those. Otherwise Terraform no longer manages it: delete it by hand when nothing uses it.",
		o.kind, o.name, o.vhost, users)
}

// deleteLater retries a delete after each later update in the vhost.
func (rt *changeRuntime) deleteLater(vhost string, retry func(context.Context) (gone bool)) {
	c := rt.changesOf(vhost)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.left = append(c.left, retry)
}

func (rt *changeRuntime) deleteLeft(ctx context.Context, vhost string) {
	c := rt.changesOf(vhost)
	c.retrying.Lock()
	defer c.retrying.Unlock()
	c.mu.Lock()
	retries := c.left
	c.left = nil
	c.mu.Unlock()
	for _, retry := range retries {
		if !retry(ctx) {
			rt.deleteLater(vhost, retry)
		}
	}
}

// warnOfLeft warns of an object that a rename has kept for its users, and whose resource is now deleted.
func warnOfLeft(o object, diags *diag.Diagnostics) {
	diags.AddWarning(fmt.Sprintf("The old %q was left in place", o.name), fmt.Sprintf("The %s in vhost %q is still used "+
		"under its old name. Terraform no longer manages it: delete it by hand when nothing uses it.", o.kind, o.vhost))
}
