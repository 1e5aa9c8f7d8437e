package rabbitmq

import (
	"errors"
	"testing"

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
