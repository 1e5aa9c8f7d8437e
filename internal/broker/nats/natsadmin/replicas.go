package natsadmin

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// The server's error codes for replicas that it cannot place.
const (
	codeNoPeers      jetstream.ErrorCode = 10005
	codeNotClustered jetstream.ErrorCode = 10074
)

// Replication is the number of replicas that a new stream got by default.
type Replication struct {
	Replicas int
	// Shortfall says in whole sentences why the stream has fewer replicas than the cluster's size allows, or is "".
	Shortfall string
}

// CreateReplicated is [Write] for a new stream without a configured number of replicas. The stream gets
// [natstopology.DefaultReplicas], or as many as NATS accepts.
//
// Only a create shows how many replicas are possible: a client cannot see absent servers, or the servers' limits.
func CreateReplicated(
	ctx context.Context, conn *natsapi.Conn, q topology.JetStreamQueue,
) (Replication, Result, error) {
	r, err := mostReplicas(ctx, conn, q.StreamSettings)
	if err != nil {
		return r, Result{}, err
	}

	for ; ; r.Replicas-- {
		q.StreamSettings = natstopology.WithReplicas(q.StreamSettings, r.Replicas)
		result, err := Write(ctx, conn, Change{To: &q, HasDefaultReplicas: true})

		refusal, isRefused := errors.AsType[*jetstream.APIError](err)
		if !isRefused || natsapi.IsUnavailable(err) || result.Incomplete || r.Replicas == 1 {
			return r, result, err
		}

		switch {
		case refusal.ErrorCode == codeNotClustered:
			r.Shortfall = ""
		case r.Shortfall == "" && !isClusterTooSmall(refusal):
			r.Shortfall = fmt.Sprintf("NATS refused %d replicas: %s.", r.Replicas, refusal.Description)
		}
	}
}

// isClusterTooSmall reports whether every server was suitable. NATS lists its objections to servers after a comma.
func isClusterTooSmall(refusal *jetstream.APIError) bool {
	return refusal.ErrorCode == codeNoPeers && !strings.Contains(refusal.Description, ",")
}

// mostReplicas returns the number of replicas to try first.
func mostReplicas(ctx context.Context, conn *natsapi.Conn, settings topology.JetStreamSettings) (Replication, error) {
	if IsSingleServer(conn) {
		return Replication{Replicas: 1}, nil
	}

	a, err := new(Budget).readAccount(ctx, conn)
	if err != nil {
		return Replication{}, err
	}
	if shortfall := a.storageShortfall(settings); shortfall != "" {
		return Replication{Replicas: 1, Shortfall: shortfall}, nil
	}
	return Replication{Replicas: natstopology.DefaultReplicas}, nil
}

// storageShortfall says why an account cannot spare the storage that further replicas reserve, or returns "". They may
// take half of what is free, because the plan has promised storage to streams that do not exist yet. In an account
// with tiers, replicas take nothing from the streams of other tiers.
func (a *account) storageShortfall(settings topology.JetStreamSettings) string {
	size := natstopology.LimitOf(settings, natstopology.MaxBytes)
	if a == nil || a.Tiers != nil || size == 0 {
		return ""
	}

	storage := settings[natstopology.Storage]
	limit := a.Limits.Storage
	if storage == natstopology.StorageMemory {
		limit = a.Limits.Memory
	}

	free := limit - size
	for _, s := range a.streams {
		free -= a.reservation(s.Settings(), "", storage)
	}
	if limit < 0 || size <= free/2/(natstopology.DefaultReplicas-1) {
		return ""
	}
	return fmt.Sprintf("The account allows %d bytes of %s storage, and further replicas would reserve more than half "+
		"of what is left.", limit, storage)
}
