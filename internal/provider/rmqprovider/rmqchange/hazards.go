package rmqchange

import (
	"context"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// willUnbind reports whether the resources planned so far, or a step of an earlier apply, remove a binding.
func (rt *Runtime) willUnbind(ctx context.Context, vhost string, b rmqtopology.Binding) bool {
	if rt.Claims.Has(tfutil.ObjectKey("binding", vhost, BindingID(vhost, b)), Destroys|RenamesFrom) {
		return true
	}

	j, err := rt.Journal(ctx, vhost)
	return err == nil && j.WillUnbind(b)
}

// Surroundings returns the broker's version and a vhost's live policies, or the zero value if they cannot be read.
func (rt *Runtime) Surroundings(ctx context.Context, vhost string) (around rmqtopology.Surroundings) {
	view, err := rt.ViewForChecks()
	if err != nil {
		return around
	}

	// Other checks report these errors.
	if around.Policies, err = view.Policies(ctx, vhost); err == nil {
		around.Version, _ = view.Version(ctx)
	}
	return around
}
