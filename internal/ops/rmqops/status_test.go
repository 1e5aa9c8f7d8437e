package rmqops

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// A missing permission concerns one topic. Refused credentials concern all, so an exporter's poll must fail.
func TestRefusedCredentialsFailAStatus(t *testing.T) {
	t.Parallel()
	for body, wantsError := range map[string]bool{
		`<html>Forbidden</html>`:                                true,
		`{"error":"not_authorized","reason":"Login failed"}`:    true,
		`{"error":"not_authorised","reason":"Access refused."}`: false,
	} {
		t.Run(body, func(t *testing.T) {
			t.Parallel()
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				http.Error(w, body, http.StatusForbidden)
			}))
			defer server.Close()
			client, err := rmqadmin.New(rmqadmin.Config{Endpoints: []string{server.URL}, Username: "u", Password: "p"})
			testkit.Must(t, err)
			m := topology.Manifest{Topic: "orders", VHost: "/", WorkQueue: topology.ManifestQueue{Name: "orders"}}
			if _, err := readStatus(t.Context(), client.View(), client, m); (err != nil) != wantsError {
				t.Errorf("got the error %v", err)
			}
		})
	}
}

// A list of a large vhost is slow, so the queues that have no statistics yet share one.
func TestStatusCountsNewQueuesWithOneList(t *testing.T) {
	t.Parallel()
	var lists atomic.Int64
	api := http.NewServeMux()
	api.HandleFunc("/api/queues/shop/{name}", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"name": %q, "vhost": "shop", "type": "quorum", "state": "running"}`, r.PathValue("name"))
	})
	api.HandleFunc("/api/queues/shop", func(w http.ResponseWriter, _ *http.Request) {
		lists.Add(1)
		fmt.Fprint(w, `{"page": 1, "page_count": 1, "items": [
			{"name": "orders", "type": "quorum", "messages": 5, "messages_ready": 5, "messages_unacknowledged": 0},
			{"name": "orders-dlq", "type": "quorum", "messages": 2, "messages_ready": 2, "messages_unacknowledged": 0}
		]}`)
	})
	api.HandleFunc("/api/exchanges/", func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"error": "Object Not Found", "reason": "Not Found"}`, http.StatusNotFound)
	})
	server := httptest.NewServer(api)
	defer server.Close()
	client, err := rmqadmin.New(rmqadmin.Config{Endpoints: []string{server.URL}, Username: "u", Password: "p"})
	testkit.Must(t, err)
	m := topology.Manifest{
		Topic: "orders", VHost: "shop",
		WorkQueue:  topology.ManifestQueue{Name: "orders"},
		DeadLetter: &topology.ManifestTarget{ManifestQueue: topology.ManifestQueue{Name: "orders-dlq"}},
	}

	status, err := readStatus(t.Context(), client.View(), client, m)
	testkit.Must(t, err)

	counts := map[string]int64{}
	for _, q := range status.Queues {
		if q.Messages != nil {
			counts[q.Name] = *q.Messages
		}
	}
	if want := map[string]int64{"orders": 5, "orders-dlq": 2}; !maps.Equal(counts, want) {
		t.Errorf("the counts are %v, want %v", counts, want)
	}
	if n := lists.Load(); n != 1 {
		t.Errorf("the status listed the vhost %d times", n)
	}
}
