package sidecar

import (
	"net/http"
	"slices"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/redeliver/terraform-provider-redeliver/internal/metrics/prom"
	"github.com/redeliver/terraform-provider-redeliver/internal/metrics/statmetrics"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Monitor serves /readyz, /livez, /retries, /pause and /metrics.
func (g Group) Monitor() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /readyz", redeliver.HealthHandler(g))
	mux.Handle("GET /livez", redeliver.HealthHandler())
	mux.Handle("/retries", redeliver.HealthHandler(g))
	mux.Handle("/pause", redeliver.HealthHandler(g))
	mux.Handle("GET /metrics", prom.Handler(g.addMetrics))
	return mux
}

// createMetrics sets each topic's labels and histogram. If two manifests have the same labels, such as two consumer
// groups of one topic, the later manifest also gets its position as a label.
func (g Group) createMetrics() {
	var used []string
	for i, s := range g {
		s.labels = prom.TopicLabels(s.manifest)
		if slices.Contains(used, s.labels.String()) {
			s.labels = s.labels.With("redeliver_subscription", strconv.Itoa(i+1))
		}
		used = append(used, s.labels.String())

		s.durations = prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:        prom.ProcessDuration,
			Help:        "How long requests to the application took.",
			ConstLabels: s.labels.Map(),
			Buckets:     statmetrics.DurationBounds[:],
		})
	}
}

func (g Group) addMetrics(scrape *prom.Scrape) {
	for _, s := range g {
		var reading statmetrics.QueueReading
		reading.Add(s.Stats(), s.Health())
		scrape.AddQueue(s.labels, s.labels, reading)

		ready := 0.0
		if s.downReason() == nil {
			ready = 1
		}
		scrape.Gauge("redeliver_application_ready", "1 if the application is ready, and otherwise 0.").Add(s.labels, ready)

		scrape.AddHistogram(prom.ProcessDuration, s.durations)
	}
}
