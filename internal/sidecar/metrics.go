package sidecar

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/metrics/promtext"
	"github.com/redeliver/terraform-provider-redeliver/internal/metrics/statmetrics"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Monitor serves /readyz, /livez, /retries and /metrics.
func (g Group) Monitor() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /readyz", redeliver.HealthHandler(g))
	mux.Handle("GET /livez", redeliver.HealthHandler())
	mux.Handle("/retries", redeliver.HealthHandler(g))
	mux.HandleFunc("GET /metrics", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", promtext.ContentType)
		g.writeMetrics(w)
	})
	return mux
}

// writeMetrics uses the names and labels that Prometheus gives to the metrics of package redeliverotel, so that the
// same alert rules apply.
func (g Group) writeMetrics(w io.Writer) {
	labels, stats, health := g.labels(), make([]redeliver.Stats, len(g)), make([]redeliver.Health, len(g))
	for i, s := range g {
		stats[i], health[i] = s.Stats(), s.Health()
	}
	family := func(name, kind, help string, write func(name string, topic int)) {
		name = strings.ReplaceAll(name, ".", "_")
		promtext.Family(w, name, kind, help)
		for i := range g {
			write(name, i)
		}
	}
	gauge := func(name, help string, value func(topic int) int) {
		family(name, "gauge", help, func(name string, i int) { fmt.Fprintf(w, "%s{%s} %d\n", name, labels[i], value(i)) })
	}
	for _, m := range statmetrics.Counters {
		family(m.Name+"_total", "counter", m.Description, func(name string, i int) {
			fmt.Fprintf(w, "%s{%s} %d\n", name, labels[i], m.Value(&stats[i]))
		})
	}
	for _, m := range statmetrics.Gauges {
		gauge(m.Name, m.Description, func(i int) int { return m.Value(&stats[i]) })
	}
	family("redeliver_set_aside_failed_total", "counter", "Copies that the target queue did not accept.",
		func(name string, i int) {
			failures := stats[i].SetAsideFailures
			for _, target := range slices.Sorted(maps.Keys(failures)) {
				fmt.Fprintf(w, "%s{%s,%s} %d\n", name, labels[i], promtext.Label("redeliver_target", target), failures[target])
			}
		})
	gauge("redeliver_health_ratio", "Health: 0 ok, 1 degraded, 2 down.", func(i int) int {
		return health[i].Status.Level()
	})
	family("redeliver_policy_info", "gauge", statmetrics.PolicyDescription, func(name string, i int) {
		if policy := health[i].Policy; policy != "" { // the policy is "" without a consumer
			fmt.Fprintf(w, "%s{%s,%s} 1\n", name, labels[i], promtext.Label("redeliver_policy", policy))
		}
	})
	gauge("redeliver_paused", statmetrics.PausedDescription, func(i int) int {
		if health[i].Paused {
			return 1
		}
		return 0
	})
	gauge("redeliver_application_ready", "1 if the application is ready, and otherwise 0.", func(i int) int {
		if g[i].downReason() != nil {
			return 0
		}
		return 1
	})
	family("messaging_process_duration_seconds", "histogram", "How long requests to the application took.",
		func(name string, i int) { g[i].durations.write(w, name, labels[i]) })
}

// labels returns each topic's labels. If two manifests have the same labels, such as two consumer groups of one topic,
// the later manifest also gets its position as a label.
func (g Group) labels() (all []string) {
	for i, s := range g {
		labels := promtext.TopicLabels(s.manifest)
		if slices.Contains(all, labels) {
			labels += "," + promtext.Label("redeliver_subscription", strconv.Itoa(i+1))
		}
		all = append(all, labels)
	}
	return all
}

type histogram struct {
	counts       [len(statmetrics.DurationBounds) + 1]atomic.Uint64
	microseconds atomic.Int64
}

func (h *histogram) observe(d time.Duration) {
	bucket, _ := slices.BinarySearch(statmetrics.DurationBounds[:], d.Seconds())
	h.counts[bucket].Add(1)
	h.microseconds.Add(d.Microseconds())
}

func (h *histogram) write(w io.Writer, name, labels string) {
	var count uint64
	for i := range h.counts {
		bound := "+Inf"
		if i < len(statmetrics.DurationBounds) {
			bound = strconv.FormatFloat(statmetrics.DurationBounds[i], 'g', -1, 64)
		}
		count += h.counts[i].Load()
		fmt.Fprintf(w, "%s_bucket{%s,le=%q} %d\n", name, labels, bound, count)
	}
	fmt.Fprintf(w, "%s_sum{%s} %g\n%[1]s_count{%[2]s} %[4]d\n", name, labels, float64(h.microseconds.Load())/1e6, count)
}
