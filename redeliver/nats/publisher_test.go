package nats_test

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
)

func (o *topic) publisher(retry time.Duration) redeliver.Publisher {
	o.t.Helper()
	cfg := o.config(topology.AccessPublisher)
	cfg.Publisher.RetryTimeout = retry
	p, err := nats.OpenPublisher(o.t.Context(), cfg)
	must(o.t, err)
	o.t.Cleanup(func() { _ = p.Close() })
	return p
}

func TestPublisher(t *testing.T) {
	t.Parallel()
	spec := orders()
	spec.Subjects = []string{"orders.*"}
	o := newTopic(t, spec)
	p := o.publisher(time.Minute)
	out := redeliver.Outgoing{ID: "a", RoutingKey: "orders.eu", Body: []byte("body"), Headers: map[string]any{"n": 7, "Nats-Expected-Stream": "other"}}
	must(t, p.Publish(t.Context(), out))
	o.wires.cut()
	must(t, p.Publish(t.Context(), out)) // a duplicate
	got := o.stored("orders")
	if len(got) != 1 || fmt.Sprintf("%s %s %s %v", got[0].ID, got[0].RoutingKey, got[0].Body, got[0].Headers) != "a orders.eu body map[n:7]" {
		t.Errorf("stored %+v", got)
	}
	many := make([]redeliver.Outgoing, 1500)
	for i := range many {
		many[i] = redeliver.Outgoing{RoutingKey: "orders." + strconv.Itoa(i)}
	}
	must(t, p.Publish(t.Context(), many...))
	if n := o.left(); n != len(many)+1 {
		t.Errorf("%d messages are stored", n)
	}
}

func TestPublisherFailures(t *testing.T) {
	t.Parallel()
	spec := orders()
	spec.MaxMessages = 1
	o := newTopic(t, spec)
	p := o.publisher(-1)
	fails := func(p redeliver.Publisher, out redeliver.Outgoing, kind error, text string) {
		t.Helper()
		if err := p.Publish(t.Context(), out); !errors.Is(err, kind) || errors.Is(err, redeliver.ErrUnconfirmed) || !strings.Contains(err.Error(), text) {
			t.Errorf("got %v, want %q with %q", err, kind, text)
		}
	}
	fails(p, redeliver.Outgoing{Delay: time.Second}, redeliver.ErrUnsupportedDelay, "cannot delay")
	fails(p, redeliver.Outgoing{OrderingKey: "k"}, redeliver.ErrInvalidMessage, "OrderingKey")
	fails(p, redeliver.Outgoing{Exchange: "x"}, redeliver.ErrUnroutable, "Exchange")
	fails(p, redeliver.Outgoing{RoutingKey: "other"}, redeliver.ErrUnroutable, "RoutingKey")
	fails(p, redeliver.Outgoing{Body: make([]byte, 1<<20)}, redeliver.ErrInvalidMessage, "payload")
	fails(p, redeliver.Outgoing{Headers: map[string]any{"a b": "c"}}, redeliver.ErrInvalidMessage, `"a b"`)
	fails(p, redeliver.Outgoing{Headers: map[string]any{"table": map[string]any{}}}, redeliver.ErrInvalidMessage, `"table"`)
	fails(p, redeliver.Outgoing{ID: "a\n"}, redeliver.ErrInvalidMessage, "line breaks")
	must(t, p.Publish(t.Context(), redeliver.Outgoing{}))
	fails(p, redeliver.Outgoing{}, redeliver.ErrRefused, "maximum messages")

	cfg := o.config(topology.AccessPublisher)
	var err error
	cfg.URL, err = o.server.SetUser(t.Context(), "reader", `{publish: ["$JS.API.STREAM.INFO.orders"]}`)
	must(t, err)
	denied, err := nats.OpenPublisher(t.Context(), cfg)
	must(t, err)
	fails(denied, redeliver.Outgoing{}, redeliver.ErrPermission, `publish to "orders"`)
	must(t, denied.Close())

	must(t, o.js.DeleteStream(t.Context(), "orders"))
	fails(p, redeliver.Outgoing{}, redeliver.ErrUnroutable, "no stream")
	if _, err := nats.OpenPublisher(t.Context(), cfg); !errors.Is(err, redeliver.ErrQueueNotFound) {
		t.Errorf("opening without a stream: %v", err)
	}
}
