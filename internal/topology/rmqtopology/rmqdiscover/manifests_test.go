package rmqdiscover_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/rmqdiscover"
)

type queues = []definitions.Queue

// queue is a transient queue, which import would skip. It dead-letters to another queue, if one is named.
func queue(name, to string, ttl int64) definitions.Queue {
	q := definitions.Queue{Name: name, Type: rmqtopology.Classic, Arguments: topology.Arguments{rmqtopology.ArgExpires: int64(3_600_000)}}
	if to != "" {
		q.Arguments[rmqtopology.ArgDeadLetterExchange], q.Arguments[rmqtopology.ArgDeadLetterKey] = "", to
	}
	if ttl > 0 {
		q.Arguments[rmqtopology.ArgMessageTTL] = ttl
	}
	return q
}

func TestManifests(t *testing.T) {
	t.Parallel()
	consumed := queue("jobs", "", 0)
	consumed.Consumers = new(1)
	for name, tc := range map[string]struct {
		queues queues
		want   string // each topic's queues; "-" is no work queue
	}{
		"expiring":        {queues{queue("a", "dead", 0), queue("a.wait", "a", 5000), queue("dead", "", 0)}, "a a.wait dead"},
		"shared":          {queues{queue("a", "dead", 0), queue("b", "dead", 0), queue("dead", "", 0)}, "a dead; b dead"},
		"lone":            {queues{queue("a", "", 0), queue("x-dlq", "", 0), queue("y.wait", "gone", 5000)}, "a; - x-dlq; - y.wait"},
		"missing":         {queues{queue("a", "gone", 0)}, "a gone"},
		"chain":           {queues{queue("a", "b", 0), queue("b", "dead", 0), queue("dead", "", 0)}, "a; b dead"},
		"consumed target": {queues{consumed, queue("later", "jobs", 5000)}, "jobs; later"},
		"cycle":           {queues{queue("a", "b", 0), queue("b", "a", 0)}, "a; b"},
		"stream":          {queues{{Name: "log", Type: "stream", Arguments: topology.Arguments{}}}, "log"},
		"named after an event": {
			queues{queue("pay.failed", "pay.failed.dlq", 0), queue("pay.failed.dlq", "", 0), queue("wait", "pay.failed", 5000)},
			"pay.failed wait pay.failed.dlq",
		},
		"an event without dead letters": {
			queues{queue("error-reports", "", 0), queue("error-reports.retry", "error-reports", 5000)},
			"error-reports error-reports.retry",
		},
		"an event in a loop": {
			queues{queue("pay.failed", "pay.failed.retry", 0), queue("pay.failed.retry", "pay.failed", 5000)},
			"pay.failed pay.failed.retry",
		},
		"errors after a wait": {queues{queue("a.retry", "a.error", 5000), queue("a.error", "", 0)}, "a.retry a.error"},
		"errors in two stages": {
			queues{queue("a", "a.error", 0), queue("a.error", "a.error.dlq", 0), queue("a.error.dlq", "", 0)},
			"a a.error; - a.error.dlq",
		},
		"server-named": {queues{queue("amq.gen-x", "", 0)}, "amq.gen-x"},
	} {
		var got []string
		manifests := rmqdiscover.Manifests(definitions.Snapshot{VHost: "/", Queues: tc.queues})
		for _, m := range manifests {
			names := m.QueueNames()
			if len(m.WorkQueues()) == 0 {
				names = append([]string{"-"}, names...)
			}
			got = append(got, strings.Join(names, " "))
		}
		if text := strings.Join(got, "; "); text != tc.want {
			t.Errorf("%s: got %q, want %q", name, text, tc.want)
		}
		if text := brokers.All.Draw(manifests...).Mermaid(); strings.Contains(text, "at most") || strings.Contains(text, "discarded") {
			t.Errorf("%s: the diagram states a guess:\n%s", name, text)
		}
	}
}

// vhost has n topics of the default convention, each with three hold queues.
func vhost(tb testing.TB, n int) definitions.Snapshot {
	tb.Helper()
	s := definitions.Snapshot{VHost: "/"}
	for i := range n {
		id := rmqtopology.Identity{Topic: fmt.Sprintf("topic%04d", i), VHost: "/"}
		objects, err := rmqtopology.Spec{
			Identity: id, DeadLetterQueue: id.DeadLetterQueueName(), ParkedQueue: id.ParkedQueueName(),
			HoldDelays: []time.Duration{5 * time.Second, 30 * time.Second, 2 * time.Minute},
		}.Build()
		if err != nil {
			tb.Fatal(err)
		}
		for _, q := range objects.Queues {
			s.Queues = append(s.Queues, definitions.Queue{Name: q.Name, Type: q.Type, Durable: true, Arguments: q.Arguments})
		}
		for _, e := range objects.Exchanges {
			s.Exchanges = append(s.Exchanges, definitions.Exchange{Name: e.Name, Type: e.Type, Durable: true})
		}
		s.Bindings = append(s.Bindings, objects.Bindings...)
	}
	return s
}

func TestDriftKeepsTheConvention(t *testing.T) {
	t.Parallel()
	s := vhost(t, 1)
	s.Queues = slices.DeleteFunc(s.Queues, func(q definitions.Queue) bool { return q.Name == "topic0000-dlq" })
	got := rmqdiscover.Manifests(s)
	if len(got) != 1 || got[0].Convention != topology.Redeliver || len(got[0].QueueNames()) != 6 {
		t.Errorf("got %+v", got)
	}
}

func TestDriftedHoldQueueStaysInItsTopic(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(topology.Arguments){
		"another TTL": func(a topology.Arguments) { a[rmqtopology.ArgMessageTTL] = int64(7000) },
		"no TTL":      func(a topology.Arguments) { delete(a, rmqtopology.ArgMessageTTL) },
		"another key": func(a topology.Arguments) { a[rmqtopology.ArgDeadLetterKey] = "elsewhere" },
	} {
		s := vhost(t, 1)
		const hold = "topic0000-hold-5s"
		change(s.Queues[slices.IndexFunc(s.Queues, func(q definitions.Queue) bool { return q.Name == hold })].Arguments)

		got := rmqdiscover.Manifests(s)
		if len(got) != 1 || len(got[0].HoldQueues) != 3 || got[0].HoldQueues[0].Name != hold {
			t.Fatalf("%s: got %+v", name, got)
		}
		if drift := got[0].Discovery.Drift; len(drift) != 1 || !strings.Contains(drift[0], hold) {
			t.Errorf("%s: the reasons are %q", name, drift)
		}
	}
}

func BenchmarkManifests(b *testing.B) {
	for _, n := range []int{100, 1000} {
		s := vhost(b, n)
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			for b.Loop() {
				if got := len(rmqdiscover.Manifests(s)); got != n {
					b.Fatalf("%d topics", got)
				}
			}
		})
	}
}

func TestRoutingKeyIsNoMissingQueue(t *testing.T) {
	t.Parallel()
	s := vhost(t, 1)
	work := slices.IndexFunc(s.Queues, func(q definitions.Queue) bool { return q.Name == "topic0000" })
	arguments := s.Queues[work].Arguments
	arguments[rmqtopology.ArgDeadLetterKey] = "failed"
	s.Bindings = append(s.Bindings, rmqtopology.Binding{
		Source:      fmt.Sprint(arguments[rmqtopology.ArgDeadLetterExchange]),
		Destination: "topic0000-dlq", RoutingKey: "failed",
	})

	if got := rmqdiscover.Manifests(s)[0].DeadLetter; got == nil || got.Name != "topic0000-dlq" {
		t.Errorf("got the dead-letter queue %+v", got)
	}
}
