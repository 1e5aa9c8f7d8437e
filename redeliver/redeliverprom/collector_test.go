package redeliverprom_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/redeliver/terraform-provider-redeliver/internal/publisher"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redeliverprom"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

// scrape returns the samples. Its registry also checks that the collector has described them.
func scrape(t *testing.T, c *redeliverprom.Collector) []string {
	t.Helper()
	registry := prometheus.NewPedanticRegistry()
	testkit.Must(t, registry.Register(c))

	w := httptest.NewRecorder()
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
	if w.Code != http.StatusOK {
		t.Fatal(w.Body)
	}
	return regexp.MustCompile(`(?m)^\w.*`).FindAllString(w.Body.String(), -1)
}

// expect checks the values of the samples that match each pattern.
func expect(t *testing.T, c *redeliverprom.Collector, valuesByPattern map[string]string) {
	t.Helper()
	samples := strings.Join(scrape(t, c), "\n")
	for pattern, want := range valuesByPattern {
		var got []string
		for _, match := range regexp.MustCompile(pattern+`.*} (.+)`).FindAllStringSubmatch(samples, -1) {
			got = append(got, match[1])
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s is %q, want %q", pattern, got, want)
		}
	}
}

func watch(c *redeliverprom.Collector, queue string, stats *redeliver.Stats, health redeliver.Health) redeliver.Probe {
	return c.Watch(redeliver.Watched{
		System: "rabbitmq", VHost: "/", Topic: queue, Queue: queue,
		Stats:  func() redeliver.Stats { return *stats },
		Health: func() redeliver.Health { return health },
	})
}

func TestConsumersOfAQueueShareTheirSeries(t *testing.T) {
	t.Parallel()
	c := redeliverprom.New(redeliverprom.Config{Buckets: []float64{60, 1, 60}})
	b := redelivertest.New(t, redelivertest.Manifest(t, redelivertest.Topic{}))
	handler := redeliver.HandlerFunc(func(_ context.Context, msg *redeliver.Message) redeliver.Outcome {
		if msg.ID == "bad" {
			return redeliver.Reject(errors.New("invalid"))
		}
		return redeliver.Ack()
	})
	first := b.Consume(redeliver.Config{Telemetry: c}, handler)
	second := b.Consume(redeliver.Config{Telemetry: c}, handler)

	b.Publish(redeliver.Message{ID: "1"}, redeliver.Message{ID: "2"}, redeliver.Message{ID: "bad"})
	b.Wait()
	expect(t, c, map[string]string{"acked": "2", "dead_lettered": "1", "policy_info": "1", "health": "0"})
	expect(t, c, map[string]string{`bucket.*"ack"`: "2 2 2", `count.*errorString.*"reject"`: "1"})

	testkit.Must(t, errors.Join(first.Close(), second.Close()))
	expect(t, c, map[string]string{"acked": "2", "health": "", "running": ""})

	b.Consume(redeliver.Config{Telemetry: c}, handler)
	b.Publish(redeliver.Message{ID: "3"})
	b.Wait()
	expect(t, c, map[string]string{"acked": "3", "health": "0"})
}

func TestInvalidNamesDoNotFailAScrape(t *testing.T) {
	t.Parallel()
	c := redeliverprom.New(redeliverprom.Config{})
	stats := redeliver.Stats{Acked: 1, SetAsideFailures: map[string]uint64{"\xfe": 1, "\xff": 1}}
	for _, name := range []string{"\xfe", "\xff"} {
		watch(c, name, &stats, redeliver.Health{})
		c.WatchPublisher(redeliver.WatchedPublisher{Topic: name, Health: redeliver.NewGroup().Health}).Resend()
	}

	expect(t, c, map[string]string{"acked": "2", "set_aside": "4", "resent": "2"})
}

func TestASecondCollectorIsRefusedAtRegistration(t *testing.T) {
	t.Parallel()
	registry := prometheus.NewRegistry()
	testkit.Must(t, registry.Register(redeliverprom.New(redeliverprom.Config{})))

	err := registry.Register(redeliverprom.New(redeliverprom.Config{}))
	if !errors.As(err, new(prometheus.AlreadyRegisteredError)) {
		t.Errorf("got %v", err)
	}
}

// answers is a transport that ends each attempt with the next value of the channel.
type answers chan error

func (a answers) Send(_ *redeliver.Message, _ topology.Destination, done func(error)) {
	go func() { done(<-a) }()
}

func (answers) Close(context.Context) error { return nil }

func TestEveryPublishedMessageCountsOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := redeliverprom.New(redeliverprom.Config{})
		broker := make(answers, 1)
		manifest := topology.ManifestOf(redelivertest.Manifest(t, redelivertest.Topic{}))
		p := publisher.New(manifest, redeliver.PublisherConfig{Telemetry: c}, broker, time.Now)
		expect(t, c, map[string]string{"published": "0", `"unreachable"`: "0", "publish_health": "0"})

		go func() { _ = p.Publish(t.Context(), redeliver.Outgoing{}, redeliver.Outgoing{OrderingKey: "invalid"}) }()
		broker <- publisher.TemporaryError{Err: redeliver.ErrUnreachable}
		time.Sleep(time.Second)
		expect(t, c, map[string]string{"pending": "2", "resent": "1", "publish_health": "2", "redeliver_health": ""})

		broker <- nil
		synctest.Wait()
		expect(t, c, map[string]string{"pending": "0", "published": "1", `"invalid"`: "1", `"unreachable"`: "0"})
		expect(t, c, map[string]string{"seconds_sum": "1", "seconds_count": "1"})

		for errorType, err := range map[string]error{
			"not_found":  errors.Join(redeliver.ErrUnroutable, redeliver.ErrExchangeNotFound),
			"unroutable": redeliver.ErrUnroutable,
			"denied":     &redeliver.BindError{Kind: redeliver.ErrPermission},
			"_OTHER":     os.ErrInvalid,
		} {
			broker <- err
			_ = p.Publish(t.Context(), redeliver.Outgoing{})
			expect(t, c, map[string]string{errorType: "1"})
		}

		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		_ = p.Publish(canceled, redeliver.Outgoing{})
		testkit.Must(t, p.Close())
		_ = p.Publish(t.Context(), redeliver.Outgoing{})
		expect(t, c, map[string]string{"canceled": "1", "closed": "1", "published": "1", "publish_health": ""})
	})
}
