package rmqchange

import (
	"context"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/diag"
)

// LeftInPlaceDetail returns the detail of the warning about an object that Delete has left on the broker.
func LeftInPlaceDetail(o Object, users string) string {
	return fmt.Sprintf("The %s %q in vhost %q was not deleted, because it is still used by:\n  %s\nIt is deleted if this "+
		"apply changes those. Otherwise Terraform no longer manages it. Delete it by hand when nothing uses it.",
		o.Kind, o.Name, o.VHost, users)
}

// DeleteLater retries a delete after each later update in the vhost.
func (rt *Runtime) DeleteLater(vhost string, retry func(context.Context) (gone bool)) {
	c := rt.changesOf(vhost)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deleteRetries = append(c.deleteRetries, retry)
}

func (rt *Runtime) retryDeletes(ctx context.Context, vhost string) {
	c := rt.changesOf(vhost)
	c.retryMu.Lock()
	defer c.retryMu.Unlock()
	c.mu.Lock()
	retries := c.deleteRetries
	c.deleteRetries = nil
	c.mu.Unlock()
	for _, retry := range retries {
		if !retry(ctx) {
			rt.DeleteLater(vhost, retry)
		}
	}
}

// WarnOfLeftover warns that a destroyed resource leaves an object on the broker. An earlier rename kept that object
// under its old name, because other objects still use it.
func WarnOfLeftover(o Object, diags *diag.Diagnostics) {
	diags.AddWarning(fmt.Sprintf("The old %q was left in place", o.Name), fmt.Sprintf("The %s in vhost %q is still used "+
		"under its old name. Terraform no longer manages it. Delete it by hand when nothing uses it.", o.Kind, o.VHost))
}
