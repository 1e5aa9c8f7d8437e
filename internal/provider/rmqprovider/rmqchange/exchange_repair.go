package rmqchange

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// planExchangeRepairs announces or refuses the recreation of a resource's drifted exchanges.
func (rt *Runtime) planExchangeRepairs(ctx context.Context, c rmqplan.Change, diags *diag.Diagnostics) {
	for _, e := range c.DriftedExchanges() {
		live, err := wrongExchange(ctx, rt.Admin.View(), c.VHost, e)
		if live == "" {
			rt.WarnUnchecked(diags, err)
			continue
		}

		o := migration.Options{Client: rt.Admin, VHost: c.VHost, Queue: c.After.Queues[0]}
		o.ReadOnly = rt.PlansReadOnly(ctx, c.VHost, o.Queue.Name, diags)
		obstacle := migration.CheckExchangeGap(ctx, o, e)
		if !migration.IsRefusal(obstacle) {
			rt.WarnUnchecked(diags, obstacle)
			obstacle = nil
		}

		rt.Report(diags, rmqplan.CheckExchangeRepair(c.VHost, e, live, obstacle))
	}
}

// RepairExchanges recreates a resource's drifted exchanges, unless another resource that shares them has done so.
func (rt *Runtime) RepairExchanges(ctx context.Context, c rmqplan.Change) error {
	for _, e := range c.DriftedExchanges() {
		if err := rt.repairExchange(ctx, c, e); err != nil {
			return fmt.Errorf("recreating exchange %q in vhost %q: %w", e.Name, c.VHost, err)
		}
	}
	return nil
}

func (rt *Runtime) repairExchange(ctx context.Context, c rmqplan.Change, e rmqtopology.Exchange) error {
	defer rt.Locks.Lock(tfutil.ObjectKey("exchange repair", c.VHost, e.Name))()
	if live, err := wrongExchange(ctx, rt.Admin, c.VHost, e); live == "" {
		return err
	}

	// No migration may move the exchange's bindings meanwhile.
	lock := rt.RoutesLock(c.VHost)
	lock.Lock()
	defer lock.Unlock()

	o := migration.Options{Client: rt.Admin, VHost: c.VHost, Queue: c.After.Queues[0]}
	want := rmqadmin.LiveExchange{Name: e.Name, VHost: c.VHost, Type: e.Type, Durable: true}
	return migration.BridgeExchangeGap(ctx, o, e, func() error { return RecreateExchange(ctx, rt.Admin, want, true) })
}

// wrongExchange returns the [exchangeStateText] of an exchange that exists with other properties, or else "".
func wrongExchange(ctx context.Context, admin BrokerReader, vhost string, e rmqtopology.Exchange) (string, error) {
	live, err := admin.Exchange(ctx, vhost, e.Name)
	if errors.Is(err, rmqadmin.ErrNotFound) {
		return "", nil
	}

	text := exchangeStateText(live, e.Type)
	if err != nil || text == e.Name {
		return "", err
	}
	return text, nil
}
