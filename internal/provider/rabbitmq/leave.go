package rabbitmq

import (
	"context"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
)

// Terraform deletes the dependents of an exchange or dead-letter queue first, and recreates them only if its Delete succeeds. A plan
// cannot tell whether the remaining users belong to resources that are planned later. So if the old name is not needed again, the
// plan lets Delete leave an object that is still used.

// leaveKey is the key of that permission in the private state.
const leaveKey = "leave_if_used"

// leavesIt tells the reader of a plan about that.
const leavesIt = "If any of these remain at apply, it is left on the broker and Terraform no longer manages it. "

// allowLeaving gives or withdraws the permission.
func allowLeaving(ctx context.Context, private tfutil.PrivateState, allowed bool, diags *diag.Diagnostics) {
	var value []byte // removes the key
	if allowed {
		value = []byte("true")
	}
	diags.Append(private.SetKey(ctx, leaveKey, value)...)
}

func mayLeave(ctx context.Context, private tfutil.PrivateState) bool {
	value, _ := private.GetKey(ctx, leaveKey)
	return len(value) > 0
}

// leftInPlace is the detail of the warning about an object that Delete has left.
func leftInPlace(o object, users string) string {
	return fmt.Sprintf("The %s %q in vhost %q was not deleted, because it is still used by:\n  %s\nTerraform no longer manages it. Delete it by hand when nothing uses it.",
		o.kind, o.name, o.vhost, users)
}
