package rmqchange

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/journal"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// suspectExchanges returns the exchanges that may have drifted. The state of an unfinished change is stale.
func suspectExchanges(c rmqplan.Change) []rmqtopology.Exchange {
	if !c.Unfinished {
		return c.DriftedExchanges()
	}
	return slices.DeleteFunc(slices.Clone(c.After.Exchanges), func(e rmqtopology.Exchange) bool {
		return !slices.Contains(c.Before.Exchanges, e)
	})
}

// exchangeRepairs reads whether a resource's drifted exchanges can be recreated.
func (g *Gatherer) exchangeRepairs(ctx context.Context, c rmqplan.Change) (repairs []rmqplan.ExchangeRepair) {
	for _, e := range suspectExchanges(c) {
		live, err := wrongExchange(ctx, g.Admin.View(), c.VHost, e)
		if !g.OK(err) || live == "" {
			continue
		}

		o := migration.Options{Client: g.Admin, VHost: c.VHost, Queue: c.After.Queues[0]}
		o.ReadOnly = g.IsReadOnly(ctx, c.VHost, o.Queue.Name)
		obstacle := migration.CheckExchangeGap(ctx, o, e)
		if !migration.IsRefusal(obstacle) {
			g.OK(obstacle)
			obstacle = nil
		}

		repairs = append(repairs, rmqplan.ExchangeRepair{Exchange: e, Live: live, Obstacle: obstacle})
	}
	return repairs
}

// RepairExchanges recreates a resource's drifted exchanges, unless another resource that shares them has done so. It
// first restores the bindings of an unfinished recreation.
func (rt *Runtime) RepairExchanges(ctx context.Context, c rmqplan.Change) error {
	j, err := rt.Journal(ctx, c.VHost)
	if err != nil {
		return err
	}

	for _, e := range slices.Concat(c.After.Exchanges, c.Before.Exchanges) {
		if err := rt.resumeRepair(ctx, j, conventionExchange(c.VHost, e)); err != nil {
			return err
		}
	}

	for _, e := range suspectExchanges(c) {
		if err := rt.repairExchange(ctx, j, c, e); err != nil {
			return fmt.Errorf("recreating exchange %q in vhost %q: %w", e.Name, c.VHost, err)
		}
	}
	return nil
}

func (rt *Runtime) resumeRepair(ctx context.Context, j *journal.Journal, want rmqadmin.LiveExchange) error {
	defer rt.Locks.Lock(tfutil.ObjectKey("exchange repair", want.VHost, want.Name))()
	if len(j.Backups(want.Name)) == 0 {
		return nil
	}

	unlock, err := rt.LockExchanges(ctx, want.VHost, want.Name)
	if err != nil {
		return err
	}
	defer unlock()

	return rt.RestoreExchange(ctx, j, want)
}

func (rt *Runtime) repairExchange(
	ctx context.Context, j *journal.Journal, c rmqplan.Change, e rmqtopology.Exchange,
) error {
	defer rt.Locks.Lock(tfutil.ObjectKey("exchange repair", c.VHost, e.Name))()
	if live, err := wrongExchange(ctx, rt.Admin, c.VHost, e); live == "" {
		return err
	}

	// No migration may move the exchange's bindings meanwhile.
	unlock, err := rt.LockExchanges(ctx, c.VHost, e.Name)
	if err != nil {
		return err
	}
	defer unlock()

	o := migration.Options{Client: rt.Admin, VHost: c.VHost, Queue: c.After.Queues[0]}
	want := conventionExchange(c.VHost, e)
	return migration.BridgeExchangeGap(ctx, o, e, func() error { return rt.RecreateExchange(ctx, j, want, true) })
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
