package nats_test

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
)

func (o *topic) publisher(retry time.Duration) redeliver.Publisher {
	o.t.Helper()
	cfg := o.config(topology.AccessPublisher)
	cfg.Publisher.RetryTimeout = retry
	p, err := nats.OpenPublisher(o.t.Context(), cfg)
	testkit.Must(o.t, err)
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
	testkit.Must(t, p.Publish(t.Context(), out))
	o.wires.cut()
	testkit.Must(t, p.Publish(t.Context(), out)) // a duplicate
	got := o.stored("orders")
	const want = "a orders.eu body map[n:7 x-message-id:a]"
	if len(got) != 1 || fmt.Sprintf("%s %s %s %v", got[0].ID, got[0].RoutingKey, got[0].Body, got[0].Headers) != want {
		t.Errorf("stored %+v", got)
	}
	many := make([]redeliver.Outgoing, 1500)
	for i := range many {
		many[i] = redeliver.Outgoing{RoutingKey: "orders." + strconv.Itoa(i)}
	}
	testkit.Must(t, p.Publish(t.Context(), many...))
	if n := o.left(); n != len(many)+1 {
		t.Errorf("%d messages are stored", n)
	}
}

func TestOnlyAnIdenticalMessageIsADuplicate(t *testing.T) {
	t.Parallel()
	spec := orders()
	spec.Subjects = []string{"orders.*"}
	o := newTopic(t, spec)
	p := o.publisher(time.Minute)
	explicit := map[string]any{"Nats-Msg-Id": "chosen"}

	for _, out := range slices.Repeat([]redeliver.Outgoing{
		{ID: "1", RoutingKey: "orders.created", Body: []byte("a")},
		{ID: "1", RoutingKey: "orders.paid", Body: []byte("a")},
		{ID: "1", RoutingKey: "orders.paid", Body: []byte("b")},
		{ID: "2", RoutingKey: "orders.paid", Body: []byte("b")},
		{ID: "3", RoutingKey: "orders.paid", Body: []byte("c"), Headers: explicit},
		{ID: "4", RoutingKey: "orders.created", Body: []byte("d"), Headers: explicit},
	}, 2) {
		testkit.Must(t, p.Publish(t.Context(), out))
	}

	var got []string
	for _, m := range o.stored("orders") {
		got = append(got, fmt.Sprintf("%s %s %s", m.ID, m.RoutingKey, m.Body))
	}
	want := []string{"1 orders.created a", "1 orders.paid a", "1 orders.paid b", "2 orders.paid b", "3 orders.paid c"}
	if !slices.Equal(got, want) {
		t.Errorf("stored %q, want %q", got, want)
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
	fails(p, redeliver.Outgoing{Headers: map[string]any{"struct": struct{}{}}}, redeliver.ErrInvalidMessage, `"struct"`)
	fails(p, redeliver.Outgoing{ID: "a\n"}, redeliver.ErrInvalidMessage, "line breaks")
	testkit.Must(t, p.Publish(t.Context(), redeliver.Outgoing{}))
	fails(p, redeliver.Outgoing{}, redeliver.ErrRefused, "maximum messages")

	cfg := o.config(topology.AccessPublisher)
	var err error
	cfg.URL, err = o.server.SetUser(t.Context(), "reader", `{publish: ["$JS.API.STREAM.INFO.orders"]}`)
	testkit.Must(t, err)
	denied, err := nats.OpenPublisher(t.Context(), cfg)
	testkit.Must(t, err)
	fails(denied, redeliver.Outgoing{}, redeliver.ErrPermission, `publish to "orders"`)
	testkit.Must(t, denied.Close())

	testkit.Must(t, o.js.DeleteStream(t.Context(), "orders"))
	fails(p, redeliver.Outgoing{}, redeliver.ErrUnroutable, "no stream")
	if _, err := nats.OpenPublisher(t.Context(), cfg); !errors.Is(err, redeliver.ErrQueueNotFound) {
		t.Errorf("opening without a stream: %v", err)
	}
}

// The server closes the connection of a client that exceeds one of its limits.
func TestOversizedMessageFailsAlone(t *testing.T) {
	t.Parallel()
	spec := orders()
	spec.Subjects = []string{"orders.*"}
	o := newTopic(t, spec)
	o.changeStream("orders", func(c *jetstream.StreamConfig) { c.MaxMsgSize = 500_000 })
	p := o.publisher(-1)
	testkit.Must(t, p.Publish(t.Context(), redeliver.Outgoing{RoutingKey: "orders." + strings.Repeat("x", 3990)}))
	for name, large := range map[string]redeliver.Outgoing{
		"max_payload":      {RoutingKey: "orders.a", Body: make([]byte, 17<<20)},
		"max_msg_size":     {RoutingKey: "orders.a", Body: make([]byte, 600_000)},
		"headers":          {RoutingKey: "orders.a", Headers: map[string]any{"h": strings.Repeat("x", 70_000)}},
		"max_control_line": {RoutingKey: "orders." + strings.Repeat("x", 5000)},
	} {
		all := slices.Repeat([]redeliver.Outgoing{{RoutingKey: "orders.a"}}, 100)
		all[50] = large
		err := p.Publish(t.Context(), all...)
		if e, _ := errors.AsType[*redeliver.PublishError](err); e == nil || len(e.Failed) != 1 ||
			!errors.Is(err, redeliver.ErrInvalidMessage) || errors.Is(err, redeliver.ErrUnconfirmed) {
			t.Errorf("%s: %.300v", name, err)
		}
	}
}

// inOrder is a configuration that tries these addresses in order. "" stands for the server.
func (o *topic) inOrder(role topology.AccessRole, addresses ...string) nats.Config {
	cfg, server := o.config(role), strings.TrimPrefix(o.server.Address(), "nats://")
	var urls []string
	for _, address := range addresses {
		urls = append(urls, strings.Replace(cfg.URL, server, cmp.Or(address, server), 1))
	}
	cfg.URL, cfg.Options = strings.Join(urls, ","), append(cfg.Options, natsgo.DontRandomize())
	return cfg
}

func TestNodeThatDropsTheHandshakeIsSkipped(t *testing.T) {
	t.Parallel()
	o := newTopic(t, orders())
	for _, greeting := range []string{"", `INFO {"auth_required":true,"max_payload":1024}` + "\r\n"} {
		listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
		testkit.Must(t, err)
		t.Cleanup(func() { _ = listener.Close() })
		go func() {
			for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
				_, _ = conn.Write([]byte(greeting))
				_ = conn.Close()
			}
		}()
		_, err = nats.OpenPublisher(t.Context(), o.inOrder(topology.AccessPublisher, listener.Addr().String()))
		if !errors.Is(err, redeliver.ErrUnreachable) || strings.Contains(err.Error(), "password") {
			t.Errorf("got %v", err)
		}
		p, err := nats.OpenPublisher(t.Context(), o.inOrder(topology.AccessPublisher, listener.Addr().String(), ""))
		testkit.Must(t, err)
		testkit.Must(t, errors.Join(p.Publish(t.Context(), redeliver.Outgoing{}), p.Close()))
	}
}

// The client reports only the failure of the last address.
func TestErrorOfACredentialsCallbackIsReported(t *testing.T) {
	t.Parallel()
	o := newTopic(t, orders())
	closed, err := testproc.Ports(1)
	testkit.Must(t, err)
	sign := func([]byte) ([]byte, error) { return nil, errBoom }
	for _, credentials := range []natsgo.Option{
		func(o *natsgo.Options) error { o.UserJWT = func() (string, error) { return "", errBoom }; return nil },
		natsgo.UserJWT(func() (string, error) { return "jwt", nil }, sign),
	} {
		cfg := o.inOrder(topology.AccessPublisher, "", "127.0.0.1:"+strconv.Itoa(closed[0]))
		cfg.Options = append(cfg.Options, credentials)
		if _, err := nats.OpenPublisher(t.Context(), cfg); !errors.Is(err, errBoom) {
			t.Errorf("got %v", err)
		}
	}
}
