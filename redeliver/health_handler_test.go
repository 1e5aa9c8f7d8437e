package redeliver_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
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

type unreachable struct{}

func (unreachable) Health() redeliver.Health {
	return redeliver.Health{
		Status: redeliver.HealthDown, Reasons: []string{"reconnecting"}, Errors: []error{errors.New("user ada is refused")},
	}
}

func TestReadinessQuotesNoErrorWithoutTheToken(t *testing.T) {
	t.Parallel()
	b := redelivertest.New(t, redelivertest.Manifest(t, redelivertest.Topic{}))
	cfg := redeliver.Config{ActionToken: func() (string, error) { return "s3cret", nil }}
	c := b.Consume(cfg, redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome {
		return redeliver.Ack()
	}))

	for token, showsErrors := range map[string]bool{"": false, "typo": false, "s3cret": true} {
		request := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/readyz", nil)
		request.Header.Set("Authorization", "Bearer "+token)
		answer := httptest.NewRecorder()
		redeliver.HealthHandler(c, unreachable{}).ServeHTTP(answer, request)

		body := answer.Body.String()
		if !strings.Contains(body, "reconnecting") || strings.Contains(body, "ada") != showsErrors {
			t.Errorf("token %q: %s", token, body)
		}
	}
}
