package exporter

import (
	"fmt"
	"io"

	"github.com/redeliver/terraform-provider-redeliver/internal/metrics/promtext"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
)

// gauge is a metric of a queue or a topic. A nil value is unknown, and has no sample.
type gauge[T ops.Queue | topic] struct {
	name, help string
	value      func(T) *int64
}

var queueGauges = []gauge[ops.Queue]{
	{"redeliver_queue_messages", "All messages in the queue.", func(q ops.Queue) *int64 { return q.Messages }},
	{"redeliver_queue_ready", "Messages that are not delivered.", func(q ops.Queue) *int64 { return q.Ready }},
	{"redeliver_queue_unacked", "Delivered messages without an ack.", func(q ops.Queue) *int64 { return q.Unacked }},
	{"redeliver_queue_delayed", "Messages that the broker shows as delayed.", func(q ops.Queue) *int64 {
		return q.Delayed
	}},
	{"redeliver_queue_oldest_age_seconds", "Age of the oldest message.", func(q ops.Queue) *int64 {
		return q.OldestSeconds
	}},
	{"redeliver_queue_consumers", "Consumers of the queue.", func(q ops.Queue) *int64 {
		if q.Consumers == nil {
			return nil
		}
		return new(int64(*q.Consumers))
	}},
}

func topicGauges(drift map[string]*driftCount) []gauge[topic] {
	return []gauge[topic]{
		{"redeliver_topic_backlog", "Messages that need a worker now; at least 1 if any is unsettled.", func(t topic) *int64 {
			if b, err := t.status.Backlog(); err == nil {
				return &b.Due
			}
			return nil
		}},
		{"redeliver_topic_problems", "Problems other than dead letters and parked messages.", func(t topic) *int64 {
			if n := t.status.Problems(); n > 0 || len(t.status.Unchecked) == 0 {
				return new(int64(n))
			}
			return nil
		}},
		{"redeliver_topic_paused", "1 while the manifest pauses the topic, and otherwise absent.", func(t topic) *int64 {
			if t.status.Paused {
				return new(int64(1))
			}
			return nil
		}},
		{"redeliver_topic_refusing", "1 while the broker refuses new messages, and otherwise absent.", func(t topic) *int64 {
			if t.status.Refusal != "" {
				return new(int64(1))
			}
			return nil
		}},
		{"redeliver_topic_drifted_objects", "Objects that are missing or differ from the manifest.", func(t topic) *int64 {
			if count := drift[t.labels]; count != nil {
				return &count.objects
			}
			return nil
		}},
		{"redeliver_topic_hazards", "Settings and routes that delete, duplicate or stop messages.", func(t topic) *int64 {
			if count := drift[t.labels]; count != nil {
				return &count.hazards
			}
			return nil
		}},
	}
}

// writeMetrics writes all metrics. If the snapshot is stale, it writes only the exporter's own metrics.
func (e *Exporter) writeMetrics(w io.Writer) {
	writeMetric := func(name, kind, help string, value float64) {
		promtext.Family(w, name, kind, help)
		fmt.Fprintln(w, name, value)
	}
	s, up := e.lastSnapshot.Load(), 0.0
	if s.isFresh() {
		up = 1
		drift := e.driftCounts()
		s.writeTopics(w, drift)
		uncheckedCount := len(s.uncheckedReasons)
		for _, n := range drift {
			if n == nil {
				uncheckedCount++
			}
		}
		writeMetric("redeliver_status_topics", "gauge", "Topics in the last poll.", float64(len(s.topics)))
		writeMetric("redeliver_status_unchecked", "gauge", "Checks that could not be made.", float64(uncheckedCount))
	}
	writeMetric("redeliver_status_up", "gauge", "1 if the last successful poll is recent, and otherwise 0.", up)
	writeMetric("redeliver_status_poll_failures_total", "counter", "Polls that failed.", float64(e.failures.Load()))
	if s != nil {
		writeMetric("redeliver_status_last_success_timestamp_seconds", "gauge", "When the last successful poll ended.",
			float64(s.polledAt.UnixMilli())/1e3)
		writeMetric("redeliver_status_poll_duration_seconds", "gauge", "How long the last successful poll took.",
			s.pollDuration.Seconds())
	}
}

func (s *snapshot) writeTopics(w io.Writer, drift map[string]*driftCount) {
	for _, g := range queueGauges {
		promtext.Family(w, g.name, "gauge", g.help)
		for _, t := range s.topics {
			for _, q := range t.status.Queues {
				if n := g.value(q); n != nil {
					fmt.Fprintf(w, "%s{%s,%s,%s} %d\n", g.name, t.labels,
						promtext.Label("redeliver_queue", q.Name), promtext.Label("redeliver_role", string(q.Role)), *n)
				}
			}
		}
	}
	for _, g := range topicGauges(drift) {
		promtext.Family(w, g.name, "gauge", g.help)
		for _, t := range s.topics {
			if n := g.value(t); n != nil {
				fmt.Fprintf(w, "%s{%s} %d\n", g.name, t.labels, *n)
			}
		}
	}
}
