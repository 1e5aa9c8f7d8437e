package rmqchange

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
)

// A CI pipeline often plans as a RabbitMQ user who may only read, and applies as another user. A missing permission
// therefore fails a plan only if the user may change the object itself, and is thus likely to run the apply too. Apply
// checks again.

// PlansReadOnly reports whether the provider's user may not change an object. If so, it warns, at most once per run.
func (rt *Runtime) PlansReadOnly(ctx context.Context, vhost, name string, diags *diag.Diagnostics) bool {
	readOnly := errors.Is(rt.RabbitMQ.Client.CheckPermissions(ctx, vhost, name), rmqadmin.ErrUnauthorized)
	if readOnly {
		rt.WarnReadOnly(diags, fmt.Sprintf("change %q in vhost %q", name, vhost))
	}
	return readOnly
}

// WarnReadOnly warns once that the provider's user may not do something.
func (rt *Runtime) WarnReadOnly(diags *diag.Diagnostics, action string) {
	rt.warnReadOnlyOnce.Do(func() {
		diags.AddWarning("Parts of the plan were not checked", "The provider's user may not "+action+". Without write "+
			"access, a plan cannot check permissions and AMQP access, or whether RabbitMQ accepts new arguments and "+
			"policies. Without the tag administrator, it cannot refresh vhosts, users and permissions. Apply needs a "+
			"user with that access, and checks each resource before it changes it.")
	})
}
