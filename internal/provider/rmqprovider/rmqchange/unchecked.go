package rmqchange

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
)

// WarnUnchecked reports [rmqplan.Unchecked] if err is not nil. Endpoints of two clusters are an error, because apply
// would refuse them.
func (rt *Runtime) WarnUnchecked(diags *diag.Diagnostics, err error) {
	switch {
	case err == nil:
	case errors.Is(err, errNotConfigured) || rt.Applying.Load(): // RefuseUnconfigured or the write reports it
	case errors.Is(err, rmqadmin.ErrOtherCluster):
		diags.AddError("The endpoints belong to different brokers", tfutil.Sentence(err))
	default:
		rt.Report(diags, rmqplan.Unchecked(err))
	}
}

// PlansReadOnly reports whether the provider's user may not change an object. If so, it warns.
func (rt *Runtime) PlansReadOnly(ctx context.Context, vhost, name string, diags *diag.Diagnostics) bool {
	readOnly := errors.Is(rt.Admin.CheckPermissions(ctx, vhost, name), rmqadmin.ErrUnauthorized)
	if readOnly {
		rt.WarnReadOnly(diags, fmt.Sprintf("change %q in vhost %q", name, vhost))
	}
	return readOnly
}

// WarnReadOnly reports [rmqplan.ReadOnly].
func (rt *Runtime) WarnReadOnly(diags *diag.Diagnostics, action string) {
	rt.Report(diags, rmqplan.ReadOnly(action))
}

// WarnOfSkippedTrial reports the error of a trial. In a trial, a plan declares a temporary object to find out whether
// RabbitMQ accepts the settings of o. The parameter replaces is true if the plan recreates o.
func (rt *Runtime) WarnOfSkippedTrial(
	ctx context.Context, diags *diag.Diagnostics, o Object, replaces bool, err error,
) {
	if !errors.Is(err, rmqadmin.ErrUnauthorized) {
		rt.WarnUnchecked(diags, err)
		return
	}
	isReadOnly := rt.PlansReadOnly(ctx, o.VHost, o.Name, diags)
	AddFindings(diags, rmqplan.CheckForbiddenTrial(o.Kind, o.VHost, o.Name, replaces, isReadOnly)...)
}
