package ops

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestOneTopicsErrorLeavesTheOthers(t *testing.T) {
	t.Parallel()
	errs := map[string]error{"slow": context.DeadlineExceeded, "down": &net.OpError{Op: "dial", Err: net.ErrClosed}}
	var reads atomic.Int64
	read := func(topics ...string) ([]Status, error) {
		var manifests []topology.Manifest
		for _, name := range topics {
			manifests = append(manifests, topology.Manifest{Topic: name, WorkQueue: topology.ManifestQueue{Name: name}})
		}
		return ReadStatuses(t.Context(), manifests, func(_ context.Context, m topology.Manifest) (Status, error) {
			reads.Add(1)
			return Status{Topic: m.Topic}, errs[m.Topic]
		})
	}
	all, err := read("slow", "orders")
	if err != nil || all[0].Problems() != 1 || len(all[0].Unchecked) != 1 || all[1].Problems() != 0 {
		t.Fatalf("got %+v, %v", all, err)
	}
	if b, err := all[0].Backlog(); err == nil {
		t.Errorf("an unread topic has the backlog %+v", b)
	}
	// On a Redis Cluster, only some topics are on a node that is away.
	if all, err := read("down", "orders"); err != nil || all[0].Problems() != 1 || all[1].Problems() != 0 {
		t.Errorf("got %+v, %v", all, err)
	}
	if _, err := read("slow"); !errors.Is(err, errs["slow"]) {
		t.Errorf("got %v", err)
	}
	reads.Store(0)
	if _, err := read(slices.Repeat([]string{"down"}, 1000)...); !errors.Is(err, errs["down"]) || reads.Load() > 100 {
		t.Errorf("got %v after %d reads of a broker that is down", err, reads.Load())
	}
}
