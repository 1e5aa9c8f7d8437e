package redeliverotel

import (
	"context"
	"slices"
	"sync"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	semconv "go.opentelemetry.io/otel/semconv/v1.43.0"

	"github.com/redeliver/terraform-provider-redeliver/internal/metrics/statmetrics"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// metrics are the instruments, and the series that are reported with them: one
// for each queue that was consumed since the process started.
type metrics struct {
	duration               metric.Float64Histogram
	counters               []metric.Int64ObservableCounter // as the table
	setAsideFailed         metric.Int64ObservableCounter
	gauges                 []metric.Int64ObservableUpDownCounter
	health, policy, paused metric.Int64ObservableGauge

	mu     sync.Mutex
	series map[seriesKey]*series
}

type seriesKey struct{ system, vhost, topic, queue string }

func newMetrics(meter metric.Meter) (*metrics, error) {
	m := &metrics{series: make(map[seriesKey]*series)}
	var err error
	if m.duration, err = meter.Float64Histogram("messaging.process.duration", metric.WithUnit("s"),
		metric.WithDescription("How long handlers took."),
		metric.WithExplicitBucketBoundaries(statmetrics.DurationBounds[:]...)); err != nil {
		return nil, err
	}
	var observed []metric.Observable
	for _, c := range statmetrics.Counters {
		made, err := meter.Int64ObservableCounter(c.Name, metric.WithUnit(c.Unit), metric.WithDescription(c.Description))
		if err != nil {
			return nil, err
		}
		m.counters, observed = append(m.counters, made), append(observed, made)
	}
	if m.setAsideFailed, err = meter.Int64ObservableCounter("redeliver.set_aside_failed",
		metric.WithUnit(statmetrics.Message),
		metric.WithDescription("Copies that the target queue did not accept.")); err != nil {
		return nil, err
	}
	for _, g := range statmetrics.Gauges {
		made, err := meter.Int64ObservableUpDownCounter(g.Name, metric.WithUnit(g.Unit),
			metric.WithDescription(g.Description))
		if err != nil {
			return nil, err
		}
		m.gauges, observed = append(m.gauges, made), append(observed, made)
	}
	if m.health, err = meter.Int64ObservableGauge("redeliver.health", metric.WithUnit("1"),
		metric.WithDescription("Consumer health: 0 ok, 1 degraded, 2 down.")); err != nil {
		return nil, err
	}
	if m.policy, err = meter.Int64ObservableGauge("redeliver.policy.info", metric.WithUnit("{policy}"),
		metric.WithDescription(statmetrics.PolicyDescription)); err != nil {
		return nil, err
	}
	if m.paused, err = meter.Int64ObservableGauge("redeliver.paused", metric.WithUnit("{topic}"),
		metric.WithDescription(statmetrics.PausedDescription)); err != nil {
		return nil, err
	}
	observed = append(observed, m.setAsideFailed, m.health, m.policy, m.paused)
	_, err = meter.RegisterCallback(m.observe, observed...)
	return m, err
}

// watch adds a consumer to the series of its queue.
func (m *metrics) watch(p *probe) {
	c := p.watched
	key := seriesKey{c.System, c.VHost, c.Topic, c.Queue}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.series[key] == nil {
		m.series[key] = m.newSeries(append(place(c), system(c), semconv.MessagingDestinationName(c.Queue))...)
	}
	p.series = m.series[key]
	p.series.live = append(p.series.live, p)
}

// forget takes a consumer that has ended out of its series. What it counted
// stays: a counter that vanished before its last collection would lose what was
// counted in between, and one that started again from zero would be a reset.
func (m *metrics) forget(p *probe) {
	stats := p.watched.Stats()
	stats.Held, stats.Running, stats.InFlight, stats.LastDeliveries = 0, 0, 0, 0
	m.mu.Lock()
	defer m.mu.Unlock()
	s := p.series
	s.live = slices.DeleteFunc(s.live, func(other *probe) bool { return other == p })
	s.ended = s.ended.Add(stats)
}

// observe reports every series. It is called by each reader of the provider,
// from goroutines of theirs.
func (m *metrics) observe(_ context.Context, o metric.Observer) error {
	type copied struct {
		*series
		stats redeliver.Stats
		live  []*probe
	}
	m.mu.Lock()
	all := make([]copied, 0, len(m.series))
	for _, s := range m.series {
		all = append(all, copied{s, s.ended, slices.Clone(s.live)})
	}
	m.mu.Unlock() // consumers are asked without it: they have locks of their own
	for _, s := range all {
		level, paused := 0, int64(0)
		for _, p := range s.live {
			s.stats = s.stats.Add(p.watched.Stats())
			h := p.watched.Health()
			level = max(level, h.Status.Level())
			if h.Paused {
				paused = 1
			}
			o.ObserveInt64(m.policy, 1, s.attributes, metric.WithAttributes(attribute.String("redeliver.policy", h.Policy)))
		}
		for i, c := range statmetrics.Counters {
			with := s.attributes
			if i == 0 {
				with = s.consumed
			}
			o.ObserveInt64(m.counters[i], signed(c.Value(&s.stats)), with)
		}
		for target, n := range s.stats.SetAsideFailures {
			o.ObserveInt64(m.setAsideFailed, signed(n), s.attributes, metric.WithAttributes(targetKey.String(target)))
		}
		if len(s.live) > 0 {
			for i, g := range statmetrics.Gauges {
				o.ObserveInt64(m.gauges[i], int64(g.Value(&s.stats)), s.attributes)
			}
			o.ObserveInt64(m.health, int64(level), s.attributes)
			o.ObserveInt64(m.paused, paused, s.attributes)
		}
	}
	return nil
}
