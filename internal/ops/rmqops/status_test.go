package rmqops

import (
	"net/http"
	"net/http/httptest"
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
