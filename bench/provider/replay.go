package main

import (
	"context"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness/rabbit"
)

// bareTimes are the durations of the provider's requests when they are resent without Terraform.
type bareTimes struct{ writes, reads, deletes time.Duration }

// replay resends the apply's writes and the no-change plan's reads to another vhost, and times them.
func replay(
	ctx context.Context, b *rabbit.Broker, senders int, source *measurement, vhost string,
) (times bareTimes, err error) {
	times.writes, err = sendWrites(ctx, b, senders, source.vhost, vhost, source.apply,
		"exchanges", "queues", "bindings", "policies")
	if err == nil {
		times.reads, err = sendAll(ctx, b, senders, source.vhost, vhost, source.plan.requests, "")
	}
	return times, err
}

// sendWrites resends a phase's writes, one kind of object at a time, so that a concurrent request cannot overtake a
// request that it depends on.
func sendWrites(
	ctx context.Context, b *rabbit.Broker, senders int, from, to string, source phase, kinds ...string,
) (sum time.Duration, _ error) {
	writes := slices.DeleteFunc(slices.Clone(source.requests), func(r rabbit.Request) bool { return !r.IsWrite() })
	for _, kind := range kinds {
		elapsed, err := sendAll(ctx, b, senders, from, to, writes, "/api/"+kind+"/")
		if err != nil {
			return 0, err
		}
		sum += elapsed
	}
	return sum, nil
}

// sendAll resends the requests whose path starts with prefix to another vhost.
func sendAll(
	ctx context.Context, b *rabbit.Broker, senders int, from, to string, requests []rabbit.Request, prefix string,
) (time.Duration, error) {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(senders)
	start := time.Now()
	for _, r := range requests {
		if !strings.HasPrefix(r.Path, prefix) {
			continue
		}
		r.Path = strings.Replace(r.Path, "/"+from, "/"+to, 1) // the path of a list ends with the vhost
		group.Go(func() error {
			_, err := b.Send(ctx, r)
			return err
		})
	}
	err := group.Wait()
	return time.Since(start), err
}
