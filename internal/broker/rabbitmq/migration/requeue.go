package migration

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// An unacked message outlives its TTL, but expires as soon as it is requeued. A queue without a dead-letter route then
// drops it. So before a run asks consumers to requeue, it gives such a queue a policy that routes to the spill.

// policyTimeout bounds the requests that write that policy. A cancelled request has an unknown result, so the end of
// the drain does not interrupt them.
const policyTimeout = time.Minute

// mayAskToRequeue reports whether consumers can requeue their messages without a loss, as far as the broker shows.
func (d *drain) mayAskToRequeue(ctx context.Context, conn *amqp.Conn) bool {
	if d.keepsExpired || d.holdsFailures() {
		return true
	}
	policies, err := d.Client.View().Policies(ctx, d.VHost)
	if err != nil {
		return false
	}

	old := d.oldQueue(argumentsOf(d.old))
	settings := old.EffectiveSettings(policies, d.old.Policy)
	if _, d.keepsExpired = routes.RouteOf(settings); d.keepsExpired {
		return true
	}

	err = d.routeToSpill(ctx, old.SpillPolicy(policies, d.old.Policy))
	if errors.Is(err, rmqadmin.ErrPermission) {
		return settings[rmqtopology.ArgMessageTTL] == nil && !d.divertsMessagesWithTTL(conn)
	}

	d.keepsExpired = err == nil
	return d.keepsExpired
}

// routeToSpill writes the old queue's policy. It returns [rmqadmin.ErrPermission] if the user may not do that.
func (d *drain) routeToSpill(ctx context.Context, policy rmqtopology.Policy) error {
	if mayWrite, err := d.Client.MayWritePolicies(ctx); !mayWrite {
		return cmp.Or(err, rmqadmin.ErrPermission)
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), policyTimeout)
	defer cancel()
	if err := d.declareSpill(ctx); err != nil {
		return err
	}
	return d.Client.PutPolicy(ctx, d.VHost, policy)
}

// divertsMessagesWithTTL reports whether the temporary queue's first message has a TTL. Unacked messages cannot be
// read, but they come from the same publishers.
func (d *drain) divertsMessagesWithTTL(conn *amqp.Conn) bool {
	if d.From != "" {
		return false
	}
	ch, err := conn.Channel()
	if err != nil {
		return false
	}
	defer ch.Close() // this requeues the message

	first, _ := conn.Get(ch, d.names.TempQueue.Name) // a failure shows no TTL
	return first != nil && first.Expiration != ""
}
