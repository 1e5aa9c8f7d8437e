package rmqchange

import (
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/config"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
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
	flow, isFlowing := errors.AsType[*rmqadmin.FlowError](err)
	if isFlowing && !flow.IsUnknown {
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
