package redeliver

import (
	"encoding/json"
	"net/http"
	"path"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
)

// HealthHandler answers readiness and liveness probes for consumers, groups and publishers (see [PublisherHealth]).
// It looks only at the last element of the path, so it can be mounted below any prefix:
//
//   - /readyz returns 503 if any part is down, and otherwise 200. The body is the combined [Health] as JSON.
//   - /livez always returns 200, because a restart would not bring the broker back.
//   - /retries counts the messages that have failed and have retries left, for "redeliver retries".
//   - /pause says who has paused the consumers, for "redeliver pause" and "redeliver resume".
//
// The answers name queues, but have no error and no message id. A request with [Config].ActionToken as its bearer token
// gets more: /readyz adds the errors of [Health], /retries lists the messages, or retries or dead-letters them, and
// /pause pauses or resumes consumers. To answer probes before the parts are open, use [HealthProbes].
func HealthHandler(parts ...HealthReporter) http.Handler {
	parts = slices.Clone(parts)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		switch path.Base(r.URL.Path) {
		case "livez":
			w.WriteHeader(http.StatusOK)
		case "readyz":
			health := healthOf(parts)
			w.Header().Set("Content-Type", "application/json")
			if health.Err() != nil {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
			_ = json.NewEncoder(w).Encode(readinessFor(r, health, parts)) // it fails only if the client has gone
		case retrying.Path:
			retrying.Serve(w, r, retrying.SourcesOf(parts...))
		case retrying.PausePath:
			retrying.ServePause(w, r, retrying.SourcesOf(parts...))
		default:
			http.Error(w, "no such probe; use /readyz or /livez", http.StatusNotFound)
		}
	})
}

// readiness is the body of /readyz.
type readiness struct {
	Health
	Errors []string `json:"errors,omitempty"`
}

// readinessFor adds the errors only for a request that has the token.
func readinessFor(r *http.Request, health Health, parts []HealthReporter) readiness {
	body := readiness{Health: health}
	if len(health.Errors) == 0 || !retrying.HasToken(r, retrying.SourcesOf(parts...)) {
		return body
	}

	for _, err := range health.Errors {
		body.Errors = append(body.Errors, err.Error())
	}
	return body
}

// healthOf returns the health of a single part, or the combined health of several.
func healthOf(parts []HealthReporter) Health {
	all := make([]Health, len(parts))
	for i, part := range parts {
		all[i] = part.Health()
	}
	if len(all) == 1 {
		return all[0]
	}
	return JoinHealth("", all...)
}
