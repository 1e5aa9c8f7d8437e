package ops

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// fixedReplica gives the same answer to every request.
func fixedReplica(t *testing.T, q retrying.Queue, messages ...retrying.Message) string {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(retrying.Report{Time: time.Now(), Queues: []retrying.Queue{q}, Messages: messages})
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func ordersManifest() topology.Manifest {
	m := topology.Manifest{Broker: "rabbitmq", Topic: "orders", WorkQueue: topology.ManifestQueue{Name: "orders"}}
	m.Retry.Strategy = topology.InPlace
	return m
}

// stalledStatus is the status of a backlog that does not move, with the answers of some replicas.
func stalledStatus(t *testing.T, consumers int, answers ...retrying.Queue) (_ Status, text string) {
	t.Helper()
	m := ordersManifest()
	queues := QueuesOf(m)
	q := &queues[0]
	q.Messages = new(int64(108))
	q.Ready = new(int64(100))
	q.Unacked = new(int64(8))
	q.Consumers = &consumers
	q.Acked = new(0.0)
	q.ReportStall(time.Minute)

	var replicas Replicas
	for i, answer := range answers {
		answer.Queue = "orders"
		answer.Instance = strings.Repeat("i", i+1)
		replicas.Addresses = append(replicas.Addresses, fixedReplica(t, answer))
	}
	statuses := []Status{NewStatus(m, queues)}
	testkit.Must(t, replicas.CountRetries(t.Context(), []topology.Manifest{m}, statuses))
	return statuses[0], strings.Join(slices.Concat(statuses[0].NeedsAttention, statuses[0].Notes), "\n")
}

func TestStatusOfHungCalls(t *testing.T) {
	t.Parallel()
	if _, text := stalledStatus(t, 1); strings.Contains(text, "hybrid") || !strings.Contains(text, "--replica") {
		t.Errorf("without instances: %s", text)
	}

	calls := func(id string, age float64, hang bool) retrying.Queue {
		return retrying.Queue{Calls: &retrying.Calls{
			Count: 1, OldestSeconds: age, Hang: hang, Oldest: []retrying.Call{{ID: id, AgeSeconds: age}},
		}}
	}
	s, text := stalledStatus(t, 2, calls("young", 1, false), calls("old", 200, true))
	if len(s.NeedsAttention) != 1 || !strings.Contains(text, "3m20s") || !strings.Contains(text, "HandlerTimeout") {
		t.Errorf("with hung calls: %s", text)
	}
	if s.Calls.Count != 2 || s.Calls.Oldest[0].ID != "old" {
		t.Errorf("calls: %+v", s.Calls)
	}

	if s, text := stalledStatus(t, 1, retrying.Queue{}); s.Calls != nil || !strings.Contains(text, "are unknown") {
		t.Errorf("with an older instance: %+v, %s", s.Calls, text)
	}
}

func TestStatusOfPausedInstances(t *testing.T) {
	t.Parallel()
	running := retrying.Queue{Calls: &retrying.Calls{}}
	paused := retrying.Queue{Calls: &retrying.Calls{}, Pauses: []retrying.Pause{{By: retrying.ByOperator}}}

	s, text := stalledStatus(t, 0, paused, paused)
	if len(s.Pauses) != 2 || len(s.NeedsAttention) != 1 || !strings.Contains(text, "redeliver resume") {
		t.Errorf("all are paused: %+v, %s", s.Pauses, text)
	}

	s, text = stalledStatus(t, 0, paused, running)
	if len(s.Pauses) != 1 || !strings.Contains(text, "no consumers") {
		t.Errorf("one is paused: %+v, %s", s.Pauses, text)
	}
}
