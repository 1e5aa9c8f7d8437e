package rmqverify

import (
	"context"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/judge"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// The functions of this file describe risks that are not drift. They describe nothing that they cannot read.

// OneReplica describes a live quorum queue that has only one of these members, although the cluster has more nodes.
func OneReplica(
	ctx context.Context, view *rmqadmin.View, vhost string, live rmqtopology.Queue, members []string,
) []topology.Finding {
	if !live.HasOneReplica(members) {
		return nil
	}
	nodes, _ := view.Nodes(ctx, vhost)
	return judge.OneReplica(vhost, live, members, nodes)
}

// TransientExchanges describes the exchanges of a topic's bindings that a restart of this RabbitMQ version can delete.
func TransientExchanges(
	ctx context.Context, reader rmqadmin.ExchangeReader, version string, m topology.Manifest,
) (hazards []topology.Finding) {
	names := each.Map(m.Bindings, func(b topology.ManifestBinding) string { return b.Exchange })
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		ifTransient := judge.TransientExchange(version, name)
		if len(ifTransient) == 0 || strings.HasPrefix(name, "amq.") {
			continue
		}
		if live, err := reader.Exchange(ctx, m.VHost, name); err == nil && !live.Durable {
			hazards = append(hazards, ifTransient...)
		}
	}
	return hazards
}

// checkReplicaPolicies warns of a policy that asks for more replicas than the cluster has nodes.
func (v *verification) checkReplicaPolicies(
	q rmqtopology.Queue, live rmqadmin.LiveQueue, policies []rmqtopology.Policy,
) {
	if len(q.ReplicaHazards(policies, live.Policy, len(live.Members))) == 0 {
		return
	}

	if vhost, err := v.view.VHost(v.ctx, v.vhost); err == nil {
		v.report.AddHazards(q.ReplicaHazards(policies, live.Policy, max(vhost.Nodes, len(live.Members)))...)
	}
}
