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
//   - /retries lists the messages that have failed and have retries left, for "redeliver retries". It changes a
//     message only if [Config].ActionToken is set, and the request has that token. It masks common forms of
//     credentials in errors. With [Config].ListNeedsToken, listing needs the token too.
//
// The answers name queues, addresses and users. /retries also has message ids, routing keys and errors of handlers, but
// no bodies. Do not serve them to the public. To answer probes before the parts are open, use [HealthProbes].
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
			_ = json.NewEncoder(w).Encode(health) // it fails only if the client has gone
		case retrying.Path:
			retrying.Serve(w, r, retrying.SourcesOf(parts...))
		default:
			http.Error(w, "no such probe; use /readyz or /livez", http.StatusNotFound)
		}
	})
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
