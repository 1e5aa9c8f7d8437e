package rmqchange

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/config"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// AddBrokerError is [tfutil.AddError] with hints about the provider's endpoints and about deleted vhosts.
func AddBrokerError(diags *diag.Diagnostics, summary string, err error) {
	tfutil.AddError(diags, summary, err, endpointHint(err)+deletedVHostHint(err))
}

// deletedVHostHint returns advice if the provider's user cannot verify that a vhost was deleted.
func deletedVHostHint(err error) string {
	if !errors.Is(err, rmqadmin.ErrVHostUnreadable) {
		return ""
	}
	return "\nIf the vhost was deleted, run Terraform once as a user with the tag \"monitoring\", " +
		"or remove its resources from the state: terraform state rm ADDRESS."
}

// endpointHint names the attribute to check if no broker answered.
func endpointHint(err error) string {
	var unreachableErr *rmqadmin.UnreachableError
	if !errors.As(err, &unreachableErr) {
		return ""
	}
	attribute := "endpoints"
	if len(unreachableErr.Endpoints) > 0 && strings.HasPrefix(unreachableErr.Endpoints[0], "amqp") {
		attribute = "amqp_endpoints"
	}
	return fmt.Sprintf("\nCheck the provider's rabbitmq.%s (or the environment variable %s).", attribute, config.EnvName(attribute))
}

// AddRefusal adds the error of a Delete. If the delete was refused, it explains how to proceed.
func (rt *Runtime) AddRefusal(diags *diag.Diagnostics, summary string, err error) {
	if errors.As(err, new(*rmqadmin.DeadLetterTargetError)) {
		err = fmt.Errorf("%w.\nIf those queues are topics in this configuration, replace them in the same run: terraform apply -replace=%s.NAME", err, TopicTypeName)
	}
	isFlowing := errors.As(err, new(*rmqadmin.FlowError))
	if isFlowing {
		err = fmt.Errorf("%w. The topic was not changed. Stop its publishers, or first remove its bindings and let it "+
			"drain. Then apply again.\n%s", err, strings.TrimSuffix(tfutil.HandoverAdvice, "."))
	}
	if isFlowing || errors.As(err, new(*rmqadmin.NotEmptyError)) || errors.As(err, new(*rmqadmin.DeadLetterTargetError)) {
		err = fmt.Errorf("%w.\nTo accept the loss, set delete_non_empty = true. Before a destroy, "+
			"apply that setting first (terraform apply -target=ADDRESS)", err)
	}
	rt.AddFailure(diags, summary, err)
}

// TopicTypeName is the resource type of topics.
const TopicTypeName = tfutil.TypeName + "_rabbitmq_topic"

// AddFindings adds the planner's findings as errors and warnings.
func AddFindings(diags *diag.Diagnostics, findings ...topology.Finding) {
	for _, f := range findings {
		var d diag.Diagnostic = diag.NewWarningDiagnostic(f.Title, f.String())
		if f.Refuses() {
			d = diag.NewErrorDiagnostic(f.Title, f.String())
		}
		diags.Append(pointAt(f.Attribute, d))
	}
}

// pointAt points a diagnostic at an attribute, unless that is "". It may be nested, as in "retry.strategy".
func pointAt(attribute string, d diag.Diagnostic) diag.Diagnostic {
	if attribute == "" {
		return d
	}

	var at path.Path
	for name := range strings.SplitSeq(attribute, ".") {
		at = at.AtName(name)
	}
	return diag.WithPath(at, d)
}

// Report is [AddFindings] for findings that may have a key or a rule. It adds only the first finding with each key. A
// finding with a rule is a hazard.
func (rt *Runtime) Report(diags *diag.Diagnostics, findings ...topology.Finding) {
	for _, f := range findings {
		_, wasReported := rt.reportedKeys.LoadOrStore(f.Key, true)
		switch {
		case f.Key != "" && wasReported:
		case f.Rule != "":
			diags.Append(pointAt(f.Attribute, rt.HazardDiagnostic(f.Title, f.String())))
		default:
			AddFindings(diags, f)
		}
	}
}

// WarnUnchecked reports [rmqplan.Unchecked] if err is not nil. Endpoints of two clusters are an error, because apply
// would refuse them.
func (rt *Runtime) WarnUnchecked(diags *diag.Diagnostics, err error) {
	switch {
	case err == nil:
	case errors.Is(err, errNotConfigured) || rt.Applying.Load(): // RefuseUnconfigured or the write reports it
	case errors.Is(err, rmqadmin.ErrOtherCluster):
		diags.AddError("The endpoints belong to different brokers", topology.Sentence(err))
	case errors.Is(err, rmqadmin.ErrLavinMQ):
		diags.AddError("The broker is not RabbitMQ", topology.Sentence(err))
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
