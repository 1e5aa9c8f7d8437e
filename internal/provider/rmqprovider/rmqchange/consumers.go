package rmqchange

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// watchConsumers is called before a step that cancels a queue's consumers. Many clients then stay connected and receive
// nothing. The returned function warns if the queue had consumers, and none has returned.
func (rt *Runtime) watchConsumers(ctx context.Context, vhost string, s rmqplan.Step) (warn func(*diag.Diagnostics)) {
	hasConsumers := func(queue string) (has, isKnown bool) {
		n, err := rt.Admin.ConsumerCount(ctx, vhost, queue)
		return n > 0, err == nil
	}
	if s.Role == topology.RoleHold {
		return func(*diag.Diagnostics) {}
	}
	had, _ := hasConsumers(s.From)
	isStranded := func() bool {
		has, isKnown := hasConsumers(s.To)
		return isKnown && !has
	}
	return func(diags *diag.Diagnostics) {
		for deadline := time.Now().Add(migration.ResubscribeTimeout); had && isStranded(); {
			switch {
			case s.From != s.To: // no consumer finds the new name by itself
				diags.AddWarning(fmt.Sprintf("Queue %q has no consumers yet", s.To), fmt.Sprintf("In vhost %q queue %q had "+
					"consumers. Give them the new manifest or the new queue's name. Messages wait until then.", vhost, s.From))
			case time.Now().After(deadline):
				diags.AddWarning(fmt.Sprintf("Queue %q has lost its consumers", s.To), fmt.Sprintf("In vhost %q the queue "+
					"was recreated, which cancelled its consumers. None has subscribed again within %s. Restart them, even "+
					"if they look healthy. Messages wait until then.", vhost, migration.ResubscribeTimeout))
			case sleep.For(ctx, 50*time.Millisecond) == nil:
				continue
			}
			return
		}
	}
}
