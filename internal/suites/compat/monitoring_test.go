package compat_test

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/noop"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redeliverotel"
)

// TestExporterAndSidecar compares what probes, autoscalers and Prometheus read. The commands that prepare its topics
// have their output compared too.
func TestExporterAndSidecar(t *testing.T) {
	t.Parallel()
	env := []string{"REDELIVER_REDIS_URL=" + redistest.New(t, redistest.Options{}).URL()}
	payments, paused := latest.manifest("redis", "payments"), latest.manifest("redis", "paused")
	checkOutput(t, "dev.txt", env, [][]string{
		{"dev", "up", payments, paused},
		{"publish", payments, "--body", "payment"},
		{"publish", payments, "--jsonl", latest.fixture("redis", "dead-letters.jsonl")},
		{"dlq", "import", payments, latest.fixture("redis", "dead-letters.jsonl")},
		{"dlq", "summary", payments, "--by", "body.payment"},
		{"status", paused},
	})

	exporter := listen(t, env, "status", payments, paused, "--interval=500ms")
	checkRoutes(t, "exporter.txt", exporter, "redeliver_topic_drifted_objects{",
		"/metrics", "/livez", "/backlog/payments", "/backlog/paused", "/backlog/no-such-topic",
		"/backlog/payments?vhost=other", "/backlog/payments?region=other")

	application := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(application.Close)
	sidecar := listen(t, env, "consume", payments, paused, "--url", application.URL)
	checkRoutes(t, "sidecar.txt", sidecar, `(?s)redeliver_acked_total\S* 3\n.*redeliver_paused\S* 1\n`,
		"/metrics", "/livez", "/readyz")
}

// listen starts a command with --listen, and returns its URL.
func listen(t *testing.T, env []string, args ...string) string {
	t.Helper()
	ports, err := testproc.Ports(1)
	testkit.Must(t, err)
	address := fmt.Sprint("127.0.0.1:", ports[0])
	cmd := cli(t, env, append(args, "--listen", address)...)
	cmd.Stderr = t.Output()
	testkit.Must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the test's context kills it
	return "http://" + address
}

// checkRoutes waits until a server has everything that the release served, because some values appear late. An update
// first waits until the metrics match the pattern ready.
func checkRoutes(t *testing.T, list, server, ready string, paths ...string) {
	t.Helper()
	describe := func() (all []string) {
		for _, path := range paths {
			response, err := get(t, server+path, nil)
			if err != nil {
				return nil
			}
			for _, line := range response.describe(t) {
				all = append(all, path+": "+line)
			}
		}
		return all
	}
	if latest.updating() {
		testkit.WaitFor(t, func() (bool, string) {
			metrics, err := get(t, server+"/metrics", nil)
			return regexp.MustCompile(ready).Match(metrics.body), fmt.Sprintf("%v\n%s", err, metrics.body)
		})
	}

	old := latest.pinned(t, describe(), "output", list)
	testkit.WaitFor(t, func() (bool, string) {
		problems := unlisted(list, gone(old, describe()))
		return len(problems) == 0, strings.Join(problems, "\n")
	})
}

type response struct {
	status    int
	mediaType string
	body      []byte
}

func get(t *testing.T, url string, header http.Header) (response, error) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	testkit.Must(t, err)
	maps.Copy(request.Header, header)
	r, err := http.DefaultClient.Do(request)
	if err != nil {
		return response{}, err
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	return response{r.StatusCode, r.Header.Get("Content-Type"), body}, err
}

var labelPattern = regexp.MustCompile(`\w+="[^"]*"`)

// describe lists the status, and the keys of JSON or the types and labels of metrics. Each label has its own line, so
// that a new label is an addition.
func (r response) describe(t *testing.T) []string {
	t.Helper()
	found := map[string]bool{fmt.Sprint("status ", r.status): true}
	switch {
	case r.mediaType == "application/json":
		var value any
		testkit.Must(t, json.Unmarshal(r.body, &value))
		jsonKeys(value, "", found)
	case strings.HasPrefix(r.mediaType, "text/plain; version=0.0.4"):
		for _, line := range lines(r.body) {
			if family, isType := strings.CutPrefix(line, "# TYPE "); isType {
				found[family] = true
			} else if name, labels, _ := strings.Cut(line, "{"); !strings.HasPrefix(line, "#") {
				for _, label := range labelPattern.FindAllString(labels, -1) {
					found[name+" has "+label] = true
				}
			}
		}
	}
	return slices.Sorted(maps.Keys(found))
}

// TestInstruments compares the names, kinds and units of the library's OpenTelemetry instruments.
func TestInstruments(t *testing.T) {
	t.Parallel()
	meter := &listingMeter{}
	_, err := redeliverotel.New(redeliverotel.Config{MeterProvider: meterProvider{meter: meter}})
	testkit.Must(t, err)

	old := latest.pinned(t, meter.instruments, "instruments.txt")
	expectListed(t, "instruments.txt", gone(old, meter.instruments))
}

type meterProvider struct {
	noop.MeterProvider
	meter metric.Meter
}

func (p meterProvider) Meter(string, ...metric.MeterOption) metric.Meter { return p.meter }

// listingMeter lists the instruments that are created with it.
type listingMeter struct {
	noop.Meter
	instruments []string
}

func (m *listingMeter) add(kind, name, unit string) {
	m.instruments = append(m.instruments, fmt.Sprintf("%s %s in %s", kind, name, unit))
}

func (m *listingMeter) Float64Histogram(
	name string, options ...metric.Float64HistogramOption,
) (metric.Float64Histogram, error) {
	m.add("histogram", name, metric.NewFloat64HistogramConfig(options...).Unit())
	return noop.Float64Histogram{}, nil
}

func (m *listingMeter) Int64ObservableCounter(
	name string, options ...metric.Int64ObservableCounterOption,
) (metric.Int64ObservableCounter, error) {
	m.add("counter", name, metric.NewInt64ObservableCounterConfig(options...).Unit())
	return noop.Int64ObservableCounter{}, nil
}

func (m *listingMeter) Int64ObservableUpDownCounter(
	name string, options ...metric.Int64ObservableUpDownCounterOption,
) (metric.Int64ObservableUpDownCounter, error) {
	m.add("updowncounter", name, metric.NewInt64ObservableUpDownCounterConfig(options...).Unit())
	return noop.Int64ObservableUpDownCounter{}, nil
}

func (m *listingMeter) Int64ObservableGauge(
	name string, options ...metric.Int64ObservableGaugeOption,
) (metric.Int64ObservableGauge, error) {
	m.add("gauge", name, metric.NewInt64ObservableGaugeConfig(options...).Unit())
	return noop.Int64ObservableGauge{}, nil
}
