package natsadmin

import (
	"context"
	"fmt"
	"sync"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// Budget adds up the account quota that the changes of one Terraform plan need. It does not count the quota that a
// change frees, because Terraform may apply that change last. The zero value is ready, and it is safe for concurrent
// use.
type Budget struct {
	mu      sync.Mutex
	account *account
	// used is the usage of each quota when it was first read. demands is the additional usage, by quota and queue.
	used    map[string]int64
	demands map[string]map[string]int64
	// filters are the subject filters of the planned consumers, by work-queue stream and consumer.
	filters map[string]map[string][]string
}

// account is the answer to $JS.API.INFO. It has either tiers, by number of replicas, or limits of its own.
type account struct {
	tier
	Tiers map[string]tier `json:"tiers"`
	// streams are listed only if a limit needs them.
	streams []natsapi.Stream
}

type tier struct {
	Streams int64 `json:"streams"`
	Memory  int64 `json:"memory"`
	Storage int64 `json:"storage"`
	Limits  struct {
		Memory           int64 `json:"max_memory"`
		Storage          int64 `json:"max_storage"`
		Streams          int64 `json:"max_streams"`
		Consumers        int64 `json:"max_consumers"`
		AckPending       int64 `json:"max_ack_pending"`
		MemoryPerStream  int64 `json:"memory_max_stream_bytes"`
		StoragePerStream int64 `json:"storage_max_stream_bytes"`
		MaxBytesRequired bool  `json:"max_bytes_required"`
	} `json:"limits"`
}

// readAccount returns the account as it was before the plan's first change; nil if the user may not read it.
func (b *Budget) readAccount(ctx context.Context, conn *natsapi.Conn) (*account, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.used != nil {
		return b.account, nil
	}
	a, err := natsapi.Read[account](ctx, conn, "INFO", nil)
	if err == nil {
		b.account = &a
		if a.Tiers != nil || a.Limits.Memory > 0 || a.Limits.Storage > 0 {
			a.streams, err = conn.Streams(ctx)
		}
	}
	if err != nil && !natsapi.IsDenied(err) {
		return nil, fmt.Errorf("reading the limits of the account: %w", err)
	}
	b.used, b.demands = map[string]int64{}, map[string]map[string]int64{}
	return b.account, nil
}

// tierOf returns the tier of a stream with these settings, and its name, which is "" in an account without tiers.
func (a *account) tierOf(stream topology.JetStreamSettings) (name string, t tier, ok bool) {
	if a.Tiers == nil {
		return "", a.tier, true
	}
	name = "R" + stream[natstopology.Replicas]
	t, ok = a.Tiers[name]
	return name, t, ok
}

// reservation is how many bytes a stream reserves in a tier and a kind of storage.
func (a *account) reservation(stream topology.JetStreamSettings, tier, storage string) int64 {
	size := natstopology.LimitOf(stream, natstopology.MaxBytes)
	switch name, _, _ := a.tierOf(stream); {
	case name != tier || stream[natstopology.Storage] != storage:
		return 0
	case tier == "":
		return size * natstopology.LimitOf(stream, natstopology.Replicas)
	}
	return size
}

// reserve adds a queue's demand for a quota, and returns the total. It may be called again for the same queue.
func (b *Budget) reserve(quota string, q topology.JetStreamQueue, used, demand int64) (total int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.demands[quota] == nil {
		b.used[quota], b.demands[quota] = used, map[string]int64{}
	}
	b.demands[quota][q.Stream+"/"+q.Consumer] = demand
	for _, n := range b.demands[quota] {
		total += n
	}
	return b.used[quota] + total
}

// claimFilter records the filter of a work queue's consumer, and names the planned consumers that it overlaps.
func (b *Budget) claimFilter(q topology.JetStreamQueue, filter []string) (overlappingConsumers []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.filters == nil {
		b.filters = map[string]map[string][]string{}
	}
	if b.filters[q.Stream] == nil {
		b.filters[q.Stream] = map[string][]string{}
	}
	b.filters[q.Stream][q.Consumer] = filter
	for name, other := range b.filters[q.Stream] {
		if name != q.Consumer && natstopology.Intersect(filter, other) {
			overlappingConsumers = append(overlappingConsumers, name)
		}
	}
	return overlappingConsumers
}
