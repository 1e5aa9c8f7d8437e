package rmqverify

import (
	"context"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// ExtraBindings returns the bindings that a manifest lacks, to its queues and to the hash exchange of its shards. The
// report is the result of [Manifest], and says which of these the user can read.
func ExtraBindings(
	ctx context.Context, view *rmqadmin.View, m topology.Manifest, report verify.Report,
) ([]rmqtopology.Binding, error) {
	want := rmqtopology.ObjectsOf(m).Bindings
	hashExchange := rmqtopology.Identity{Topic: m.Topic, Convention: m.Convention}.SequenceExchangeName()
	var extra []rmqtopology.Binding
	for _, o := range report.Objects {
		var live []rmqtopology.Binding
		var err error
		switch {
		case o.Status == verify.Missing || o.Status == verify.Unknown:
		case o.Kind == verify.Exchange && o.Name == hashExchange:
			_, live, err = view.ExchangeBindings(ctx, m.VHost, o.Name)
		case o.Kind != verify.Queue:
		// A custom topic's manifest has no bindings for its other queues, which their own resources bind.
		case o.Role == topology.RoleWork || m.Convention != topology.Custom:
			live, err = view.QueueBindings(ctx, m.VHost, o.Name)
		}
		if err != nil {
			return nil, err
		}
		_, unexpected := rmqtopology.DiffBindings(want, live)
		extra = append(extra, slices.DeleteFunc(unexpected, func(b rmqtopology.Binding) bool {
			// Each topic that shares a dead-letter or parked queue binds it with the queue's name as the key.
			isSharedRoute := (o.Role == topology.RoleDeadLetter || o.Role == topology.RoleParked) && b.RoutingKey == o.Name
			return isSharedRoute || b.IsOfMigration()
		})...)
	}
	return extra, nil
}
