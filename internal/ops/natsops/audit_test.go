package natsops

import (
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology/natsdiscover"
)

func newOrders(t *testing.T) (orders, topology.Manifest) {
	t.Helper()
	server := natstest.New(t, natstest.Options{})
	o := orders{T: t}
	o.conn, o.js = server.Connect(t)

	return o, server.Provision(t, natstopology.Spec{
		Names: topology.Names{Topic: "orders"}, DeadLetterQueue: "orders-dlq",
		Retry: topology.RetryPolicy{MaxRetries: 3, Delays: []time.Duration{time.Minute}},
	})
}

// audit returns the ids of the account's findings.
func (o orders) audit() string {
	streams, err := o.conn.Streams(o.Context())
	o.must(err)

	var account natsdiscover.Account
	for _, live := range streams {
		s, err := readStream(o.Context(), o.conn, live)
		o.must(err)
		account = append(account, s)
	}

	var ids []string
	for _, f := range account.Audit() {
		ids = append(ids, f.AuditID())
	}
	return strings.Join(ids, " ")
}

func editStream(name string, edit func(*jetstream.StreamConfig)) func(orders) {
	return func(o orders) {
		stream, err := o.js.Stream(o.Context(), name)
		o.must(err)

		config := stream.CachedInfo().Config
		edit(&config)
		_, err = o.js.UpdateStream(o.Context(), config)
		o.must(err)
	}
}

func addConsumedStream(o orders, config jetstream.StreamConfig, filter string) {
	stream, err := o.js.CreateStream(o.Context(), config)
	o.must(err)
	_, err = stream.CreateConsumer(o.Context(), jetstream.ConsumerConfig{Durable: "reader", FilterSubject: filter})
	o.must(err)
}

func deleteConsumer(o orders) { o.must(o.js.DeleteConsumer(o.Context(), "orders", "orders-consumer")) }

func TestAuditFindsThePlansHazards(t *testing.T) {
	t.Parallel()
	type config = jetstream.StreamConfig

	for name, tc := range map[string]struct {
		act  func(orders)
		want string
	}{
		"ordinary streams": {act: func(o orders) {
			addConsumedStream(o, config{Name: "capture", Subjects: []string{"log.>"}, NoAck: true}, "log.app")
			editStream("orders-dlq", func(c *config) { c.MaxBytes = 1 << 20 })(o)
		}},
		"deleted consumer": {deleteConsumer, "nats-no-consumer:orders"},
		"paused consumer": {
			func(o orders) {
				_, err := o.js.PauseConsumer(o.Context(), "orders", "orders-consumer", time.Now().Add(time.Hour))
				o.must(err)
			},
			"nats-consumer-paused:orders/orders-consumer",
		},
		"filter outside the stream": {
			func(o orders) {
				addConsumedStream(o, config{Name: "events", Subjects: []string{"event.>"}}, "evnet.paid")
			},
			"nats-subject-not-stored:events/reader",
		},
		"no confirms": {editStream("orders", func(c *config) { c.NoAck = true }), "nats-setting:orders"},
		"no deletes": {
			editStream("orders-dlq", func(c *config) { c.DenyDelete = true }), "nats-permanent-setting:orders-dlq",
		},
		"two small limits": {
			editStream("orders-dlq", func(c *config) { c.MaxMsgs, c.MaxBytes = 5, 5000 }), "nats-limit:orders-dlq",
		},
		"copies": {
			editStream("orders-dlq", func(c *config) { c.Sources = []*jetstream.StreamSource{{Name: "orders"}} }),
			"nats-copies:orders-dlq",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o, _ := newOrders(t)

			tc.act(o)
			if got := o.audit(); got != tc.want {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}

func TestStatusNamesAMissingConsumer(t *testing.T) {
	t.Parallel()
	o, m := newOrders(t)
	o.publish(3)
	deleteConsumer(o)

	s, err := newTopic(o.conn, m, new(natsadmin.Refusals)).Status(t.Context())
	o.must(err)

	problems := strings.Join(s.NeedsAttention, "\n")
	if s.Queues[0].Missing || s.Messages(topology.RoleWork) != 3 || !strings.Contains(problems, `"orders-consumer"`) {
		t.Errorf("got %d messages, and the problems %q", s.Messages(topology.RoleWork), problems)
	}
	if _, err := s.Backlog(); err == nil {
		t.Error("the backlog is known without a consumer")
	}
}
