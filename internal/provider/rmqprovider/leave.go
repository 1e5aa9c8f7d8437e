package rmqprovider

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
)

// Terraform deletes a removed resource before it updates the resources that use it, and a plan cannot tell whether the
// remaining users belong to resources that are planned later. So the plan lets Delete leave an object that is still
// used, and each later update of the run tries again.

// leaveKey is the key of that permission in the private state.
const leaveKey = "leave_if_used"

// awaitKey marks a ladder that moves to another vhost. A topic that does not refer to it may be deleted after it.
const awaitKey = "await_users"

// allowLeaving sets whether Delete may leave an object that is still used.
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
