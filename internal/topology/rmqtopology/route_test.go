package rmqtopology

import (
	"errors"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestSelectBinding(t *testing.T) {
	t.Parallel()
	one := func(key string) []topology.ManifestBinding {
		return []topology.ManifestBinding{{Exchange: "a", RoutingKey: key}}
	}
	several := []topology.ManifestBinding{{Exchange: "fanout"}, {Exchange: "a", RoutingKey: "order.*"}, {Exchange: "b", RoutingKey: "order.paid"}}
	for _, tc := range []struct {
		bindings      []topology.ManifestBinding
		exchange, key string
		want          string // exchange/key, or empty for unroutable
	}{
		{one("order"), "", "", "a/order"},
		{one("order"), "", "invoice", ""},
		{one("order"), "b", "order", ""},
		{one("order.*"), "", "", ""},
		{one("order.*"), "", "order", ""},
		{one("order.*"), "", "order.paid.late", ""},
		{one("order.#"), "", "order", "a/order"},
		{one("#.late"), "", "order.paid.late", "a/order.paid.late"},
		{one("#"), "", "", "a/"},
		{one("*"), "", "", ""},
		{several, "", "order.paid", "a/order.paid"},
		{several, "b", "", "b/order.paid"},
		{several, "", "invoice", "fanout/invoice"},
		{several[1:], "", "", ""},
	} {
		exchange, key, err := selectBinding(tc.bindings, tc.exchange, tc.key)
		if got := exchange + "/" + key; tc.want == "" && !errors.Is(err, topology.ErrUnroutable) || tc.want != "" && got != tc.want {
			t.Errorf("%+v: got %q, %v", tc, got, err)
		}
	}
}

func TestDelayInAnUnorderedLadder(t *testing.T) {
	t.Parallel()
	delays := []time.Duration{time.Minute, 5 * time.Second, 30 * time.Second}
	spec := Spec{
		Identity: Identity{Topic: "orders", Convention: topology.RabbitKit}, DeadLetterQueue: "orders.dlq", HoldDelays: delays,
		Retry: topology.RetryPolicy{Strategy: topology.Republish, MaxRetries: 3, Delays: delays},
	}
	m, err := spec.Manifest()
	if err != nil {
		t.Fatal(err)
	}
	for delay, want := range map[time.Duration]string{time.Second: "orders.retry.2", 6 * time.Second: "orders.retry.3", time.Minute: "orders.retry.1", time.Hour: ""} {
		to, err := route(&m, topology.Publishing{Delay: delay, Headers: map[string]any{}})
		if to.Queue != want || errors.Is(err, topology.ErrUnsupportedDelay) != (want == "") {
			t.Errorf("a delay of %s goes to %q (%v), want %q", delay, to.Queue, err, want)
		}
	}
}
