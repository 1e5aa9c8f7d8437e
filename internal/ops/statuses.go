package ops

import (
	"context"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// statusReaders is how many topics [ReadStatuses] reads at a time.
const statusReaders = 16

// EachStatus is [ReadStatuses] for a broker that has no bulk read.
func EachStatus(ctx context.Context, open Opener, manifests []topology.Manifest) ([]Status, error) {
	return ReadStatuses(ctx, manifests, func(ctx context.Context, m topology.Manifest) (Status, error) {
		topic, err := open(ctx, m)
		if err != nil {
			return Status{}, err
		}
		return topic.Status(ctx)
	})
}

// ReadStatuses returns the status of each topic. A topic's error is in its own status. ReadStatuses fails only if no
// topic can be read. It gives up early on a broker that answers for none of its first topics.
func ReadStatuses(
	ctx context.Context, manifests []topology.Manifest, read func(context.Context, topology.Manifest) (Status, error),
) ([]Status, error) {
	out, errs := make([]Status, len(manifests)), make([]error, len(manifests))
	var isReached atomic.Bool
	var failedDials atomic.Int64
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(statusReaders)
	for i, m := range manifests {
		if groupCtx.Err() != nil && ctx.Err() == nil {
			break
		}
		group.Go(func() error {
			if out[i], errs[i] = read(groupCtx, m); !connerr.IsDial(errs[i]) {
				isReached.Store(true)
			} else if failedDials.Add(1) >= statusReaders && !isReached.Load() {
				return errs[i]
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	return WithErrors(manifests, out, errs)
}

// NameGroups adds the consumer group to the statuses of topics that have the same name and location.
func NameGroups(manifests []topology.Manifest, statuses []Status) {
	type key struct{ topic, location string }
	counts := map[key]int{}
	for _, s := range statuses {
		counts[key{s.Topic, s.Location}]++
	}

	for i, s := range statuses {
		if group := manifests[i].Group(); group != "" && counts[key{s.Topic, s.Location}] > 1 {
			statuses[i].Group = group
			statuses[i].Location += ", group " + group
		}
	}
}

// WithErrors replaces the status of each topic that has an error. It returns the first error if every topic has one.
func WithErrors(manifests []topology.Manifest, statuses []Status, errs []error) ([]Status, error) {
	if len(errs) > 0 && !slices.Contains(errs, nil) {
		return nil, errs[0]
	}
	for i, err := range errs {
		if err == nil {
			continue
		}
		s := NewStatus(manifests[i], QueuesOf(manifests[i]))
		for j := range s.Queues {
			s.Queues[j].UncheckedReason = err.Error()
		}
		s.NeedsAttention, s.Unchecked = []string{"the topic's queues cannot be read"}, []string{err.Error()}
		statuses[i] = s
	}
	return statuses, nil
}
