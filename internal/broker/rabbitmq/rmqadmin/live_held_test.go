package rmqadmin

import (
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// TestLiveHeld: a plan may refuse a queue that holds a message, but not a queue that was just drained.
func TestLiveHeld(t *testing.T) {
	eachWay(t, func(t *testing.T, c *Client, b *rmqtest.Broker, vhost string) {
		queues := []string{"classic", "quorum", "none"}
		for _, kind := range bothTypes {
			makeQueue(t, c, vhost, string(kind), kind, nil)
			rmqtest.Publish(t, b, vhost, "", string(kind), amqp091.Publishing{})
		}
		waitKnown(t, c, vhost, "quorum") // until then, a count of 0 proves nothing
		testkit.WaitFor(t, func() (bool, string) {
			depths, err := c.Depths(t.Context(), vhost, queues)
			testkit.Must(t, err)
			return depths[0].Total == 1 && depths[1].Total == 1, fmt.Sprint(depths)
		})
		held, err := newView(c).NonEmptyQueues(t.Context(), vhost, queues)
		testkit.Must(t, err)
		if len(held) != 2 || held[0].Total != 1 || held[1].Total != 1 {
			t.Errorf("with a message each: %v", held)
		}
		for _, kind := range bothTypes {
			rmqtest.Drain(t, b, vhost, string(kind))
		}
		held, err = newView(c).NonEmptyQueues(t.Context(), vhost, queues)
		testkit.Must(t, err)
		if len(held) != 0 {
			t.Errorf("just drained: %v", held)
		}
	})
}

// TestLiveHeldWithoutItsAMQPEndpoint: a plan tries the endpoint only once, and falls back on the management API's
// counts.
func TestLiveHeldWithoutItsAMQPEndpoint(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testkit.Must(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	var tries atomic.Int64
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			tries.Add(1)
			_ = conn.Close()
		}
	}()
	c, b, vhost := live(t, func(cfg *Config) {
		cfg.AMQPEndpoints, cfg.MaxRetries = []string{"amqp://" + listener.Addr().String()}, 0
	})
	makeQueue(t, c, vhost, "orders", rmqtopology.Classic, nil)
	rmqtest.Publish(t, b, vhost, "", "orders", amqp091.Publishing{})
	first := int64(0)
	for _, fails := range []bool{true, false} {
		held, err := c.View().NonEmptyQueues(t.Context(), vhost, []string{"orders"})
		if (err != nil) != fails || len(held) != 1 || held[0].Total != 1 {
			t.Errorf("held: %v, %v; want an error: %t", held, err, fails)
		}
		if fails {
			first = tries.Load()
		}
	}
	if n := tries.Load(); first == 0 || n != first {
		t.Errorf("%d connections at first and %d in all", first, n)
	}
}

// TestLiveTrials: trial declarations leave nothing behind, whether or not RabbitMQ accepts them.
func TestLiveTrials(t *testing.T) {
	t.Parallel()
	c, _, vhost := live(t, nil)
	queue := func(arguments topology.Arguments) rmqtopology.Queue {
		arguments[rmqtopology.ArgDeadLetterExchange], arguments[rmqtopology.ArgDeadLetterKey] = "none", "none"
		return rmqtopology.Queue{Name: strings.Repeat("ö", 127), Type: rmqtopology.Classic, Arguments: arguments}
	}
	for _, test := range []struct {
		name    string
		try     func() (string, error)
		refusal string
	}{
		{"a queue", func() (string, error) {
			return c.TryQueue(t.Context(), vhost, queue(topology.Arguments{rmqtopology.ArgMaxLength: int64(5)}))
		}, ""},
		{"a bad queue", func() (string, error) {
			return c.TryQueue(t.Context(), vhost, queue(topology.Arguments{rmqtopology.ArgMaxLength: "five"}))
		}, "x-max-length"},
		{"an exchange", func() (string, error) {
			return c.TryExchange(t.Context(), vhost, LiveExchange{Name: "shop", Type: "topic", Durable: true})
		}, ""},
		{"a bad exchange", func() (string, error) {
			return c.TryExchange(t.Context(), vhost, LiveExchange{Name: "shop", Type: "x-none", Durable: true})
		}, "x-none"},
	} {
		refusal, err := test.try()
		if err != nil || !strings.Contains(refusal, test.refusal) || (refusal == "") != (test.refusal == "") || strings.Contains(refusal, "-trial-") {
			t.Errorf("%s: %q, %v", test.name, refusal, err)
		}
	}
	if refusal, err := c.TryQueue(t.Context(), vhost+"-none", queue(topology.Arguments{})); refusal != "" || err != nil {
		t.Errorf("a vhost that does not exist yet: %q, %v", refusal, err)
	}
	queues, err := c.Queues(t.Context(), vhost)
	testkit.Must(t, err)
	exchanges, err := c.Exchanges(t.Context(), vhost)
	testkit.Must(t, err)
	for _, e := range exchanges {
		if strings.Contains(e.Name, "-trial-") {
			t.Errorf("exchange %q is left", e.Name)
		}
	}
	if len(queues) > 0 {
		t.Errorf("left: %v", queues)
	}
}
