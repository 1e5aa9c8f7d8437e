// Package browser_test uses "redeliver ui" in headless Chromium.
package browser_test

import (
	"os"
	"slices"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/commandtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	commandtest.Main(m)
}

// bundle is a vhost with the topic "orders", and a shell whose directory has the manifest orders.json.
type bundle struct {
	*commandtest.Shell
	broker *rmqtest.Broker
	vhost  string
}

func setup(t *testing.T) *bundle {
	t.Helper()
	broker := rmqtest.Shared(t)
	t.Parallel()
	b := &bundle{commandtest.New(t, broker.Password()), broker, rmqtest.VHost(t, broker)}
	b.connect(broker.ManagementURL())
	b.Write("orders.json", must(rmqtopology.Spec{
		Identity:        rmqtopology.Identity{Topic: "orders", VHost: b.vhost},
		DeadLetterQueue: "orders-dlq", ParkedQueue: "orders-parked",
		HoldDelays: []time.Duration{5 * time.Second, 30 * time.Second, 2 * time.Minute},
		Retry:      topology.RetryPolicy{Strategy: topology.Hybrid, MaxRetries: 5, Jitter: topology.DefaultJitter},
	}.Manifest())(t).Encode())
	b.Run("dev up orders.json", 0)
	return b
}

// connect makes later commands use a management endpoint, and further variables.
func (b *bundle) connect(endpoint string, env ...string) {
	b.SetEnv(append(env,
		"REDELIVER_RABBITMQ_ENDPOINTS="+endpoint, "REDELIVER_RABBITMQ_AMQP_ENDPOINTS=amqp://"+b.broker.Address(),
		"REDELIVER_RABBITMQ_USERNAME="+b.broker.Username(), "REDELIVER_RABBITMQ_PASSWORD="+b.broker.Password(),
	)...)
}

// ui serves the page until t ends, and returns its link.
func (b *bundle) ui(t *testing.T, args ...string) string {
	t.Helper()
	shell := *b.Shell
	shell.T = t
	cmd := shell.Command("ui --interval 500ms")
	cmd.Args = append(cmd.Args, args...)
	return commandtest.StartUI(t, cmd, os.Interrupt)
}

func (b *bundle) send(queue string, msgs ...amqp091.Publishing) {
	b.T.Helper()
	rmqtest.Publish(b.T, b.broker, b.vhost, "", queue, msgs...)
}

func (b *bundle) waitDepth(queue string, want int) {
	b.T.Helper()
	rmqtest.WaitDepth(b.T, b.broker, b.vhost, queue, want)
}

// drain removes and returns a queue's messages, which must have these sorted ids.
func (b *bundle) drain(queue string, want ...string) []amqp091.Delivery {
	b.T.Helper()
	messages := rmqtest.Drain(b.T, b.broker, b.vhost, queue)
	var ids []string
	for _, d := range messages {
		ids = append(ids, d.MessageId)
	}
	if slices.Sort(ids); !slices.Equal(ids, want) {
		b.T.Errorf("queue %s has %q, want %q", queue, ids, want)
	}
	return messages
}

func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}
