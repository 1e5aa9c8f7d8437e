package redisprovider

import (
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// isPlannedElsewhere reports whether another resource of the plan has recorded one of these actions for the object with
// this key. The result is false during a write, which relies on the server alone.
func (rt *runtime) isPlannedElsewhere(c change, key string, claim tfutil.Claim) bool {
	return !c.Applying && rt.Claims.Has(key, claim)
}

// ownedStreamBefore reports whether the resource itself has owned the stream that existing_stream names.
func (c change) ownedStreamBefore() bool {
	return c.From != nil && !c.From.Existing && c.From.Stream == c.To.Stream
}

// requireStream objects to a missing existing_stream, unless another resource of the plan creates or repairs it.
func (rt *runtime) requireStream(ctx context.Context, c change, objections *diag.Diagnostics) {
	object := func(diags *diag.Diagnostics) {
		if c.From == nil && c.Origin == nil && !c.Applying {
			rt.WarnOfMissingStore(c.To.Stream, diags)
		} else {
			lifecycle.RefuseNoStream(c.To.Stream, diags)
		}
	}
	if c.ownedStreamBefore() {
		object(objections)
		return
	}

	c.asker.Require(ctx, lifecycle.Prerequisite{
		IsPlanned: func() bool { return rt.isPlannedElsewhere(c, c.To.Stream, tfutil.Creates|tfutil.Keeps) },
		Object:    object,
		AsHazards: unusableHazards,
	}, objections)
}

// requireDestroyedGroups objects to deleting a stream with other groups, unless the plan destroys them.
func (rt *runtime) requireDestroyedGroups(
	ctx context.Context, c change, stream string, groups []string, objections *diag.Diagnostics,
) {
	remaining := func() []string {
		return slices.DeleteFunc(slices.Clone(groups), func(group string) bool {
			return rt.isPlannedElsewhere(c, groupKey(stream, group), tfutil.Destroys)
		})
	}

	c.asker.Require(ctx, lifecycle.Prerequisite{
		IsPlanned: func() bool { return len(remaining()) == 0 },
		Object: func(diags *diag.Diagnostics) {
			conflict := fmt.Sprintf("Stream %q has other groups, which would be deleted with it: %s. "+
				"Delete them first, or keep the stream with a removed block.", stream, topology.QuotedList(remaining()))
			rt.RefuseConflicts(stream, []string{conflict}, diags)
		},
		AsHazards: unusableHazards,
	}, objections)
}
