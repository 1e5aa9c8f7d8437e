package ops

import (
	"context"
	"errors"
	"net"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestOneTopicsErrorLeavesTheOthers(t *testing.T) {
	t.Parallel()
	errs := map[string]error{"slow": context.DeadlineExceeded, "down": &net.OpError{Op: "dial", Err: net.ErrClosed}}
	read := func(topics ...string) ([]Status, error) {
		var manifests []topology.Manifest
		for _, name := range topics {
			manifests = append(manifests, topology.Manifest{Topic: name, WorkQueue: topology.ManifestQueue{Name: name}})
		}
		return ReadStatuses(t.Context(), manifests, func(_ context.Context, m topology.Manifest) (Status, error) {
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
	for _, topics := range [][]string{{"slow"}, {"down", "orders"}} {
		if _, err := read(topics...); !errors.Is(err, errs[topics[0]]) {
			t.Errorf("%v: got %v", topics, err)
		}
	}
}
