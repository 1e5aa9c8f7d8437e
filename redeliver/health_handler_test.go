package redeliver_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

type fixedHealth redeliver.HealthStatus

func (s fixedHealth) Health() redeliver.Health {
	return redeliver.Health{Status: redeliver.HealthStatus(s)}
}

func TestHealthHandler(t *testing.T) {
	t.Parallel()
	broker := redelivertest.New(t, redelivertest.Manifest(t, redelivertest.Topic{}))
	publisher := broker.Publisher(redeliver.PublisherConfig{})
	handler := redeliver.HealthHandler(
		redeliver.NewGroup(), fixedHealth(redeliver.HealthDegraded), redeliver.PublisherHealth(publisher),
		redeliver.PublisherHealth(struct{ redeliver.Publisher }{}),
	)
	expect := func(path string, code int, status redeliver.HealthStatus) {
		t.Helper()
		answer := httptest.NewRecorder()
		handler.ServeHTTP(answer, httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil))
		var health redeliver.Health
		_ = json.Unmarshal(answer.Body.Bytes(), &health) // only readiness has a body in JSON
		if answer.Code != code || health.Status != status {
			t.Errorf("%s: %d %s, want %d and status %q", path, answer.Code, answer.Body, code, status)
		}
	}
	expect("/readyz", http.StatusOK, redeliver.HealthDegraded)
	expect("/ready", http.StatusNotFound, "")
	if err := publisher.Close(); err != nil {
		t.Fatal(err)
	}
	expect("/health/readyz", http.StatusServiceUnavailable, redeliver.HealthDown)
	expect("/livez", http.StatusOK, "")
}
