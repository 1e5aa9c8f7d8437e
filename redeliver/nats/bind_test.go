package nats_test

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

// refuses checks that Open fails with a BindError of a kind that has a text and no password.
func (o *topic) refuses(cfg nats.Config, kind error, text string) {
	o.t.Helper()
	cfg.Handler = always(redeliver.Ack())
	c, err := nats.Open(o.t.Context(), cfg)
	if err == nil {
		_ = c.Close()
	}
	_, isBind := errors.AsType[*redeliver.BindError](err)
	if !isBind || !errors.Is(err, kind) || !strings.Contains(err.Error(), text) || strings.Contains(err.Error(), o.server.Password()) {
		o.t.Errorf("got %v, want a BindError of %q with %q", err, kind, text)
	}
}

func TestOpenNamesWhatIsMissing(t *testing.T) {
	t.Parallel()
	o := newTopic(t, orders())
	cfg := o.config(topology.AccessConsumer)
	wrong := cfg
	wrong.URL = strings.Replace(cfg.URL, "@", "x@", 1)
	o.refuses(wrong, redeliver.ErrCredentials, "check the user")
	testkit.Must(t, o.js.DeleteConsumer(t.Context(), "orders", "orders-consumer"))
	o.refuses(cfg, redeliver.ErrQueueNotFound, `consumer "orders-consumer"`)
	testkit.Must(t, o.js.DeleteStream(t.Context(), "orders"))
	o.refuses(cfg, redeliver.ErrQueueNotFound, `stream "orders"`)
	o.changeStream("orders-dlq", func(c *jetstream.StreamConfig) { c.Subjects = []string{"other"} })
	o.refuses(cfg, redeliver.ErrRefused, "does not store subject")
	testkit.Must(t, o.js.DeleteStream(t.Context(), "orders-dlq"))
	o.refuses(cfg, redeliver.ErrQueueNotFound, `stream "orders-dlq"`)
	_, err := o.js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "orders-dlq", Retention: jetstream.InterestPolicy})
	testkit.Must(t, err)
	o.refuses(cfg, redeliver.ErrRefused, "drops every message")
}

// Without any one of the computed permissions, Open fails and names it. The checks take and store no message.
func TestOpenNeedsEveryPermission(t *testing.T) {
	t.Parallel()
	spec := orders()
	spec.ParkedQueue = "orders-parked"
	o := newTopic(t, spec)
	o.publish("a", nil, nil)
	grant, err := natstopology.Broker.Grant(o.doc, topology.AccessConsumer)
	testkit.Must(t, err)
	var all map[string]map[string][]string
	testkit.Must(t, json.Unmarshal([]byte(grant.Policy), &all))
	cfg := o.config(topology.AccessConsumer)
	for verb, rule := range all {
		allowed := rule["allow"]
		for _, subject := range allowed {
			if strings.Contains(subject, "*") { // the newer format of acks, which this server does not use
				continue
			}
			rule["allow"] = append(slices.DeleteFunc(slices.Clone(allowed), func(s string) bool { return s == subject }), "nothing")
			text, err := json.Marshal(all)
			testkit.Must(t, err)
			cfg.URL, err = o.server.SetUser(t.Context(), "limited", strings.ReplaceAll(string(text), `\u003e`, ">"))
			testkit.Must(t, err)
			o.refuses(cfg, redeliver.ErrPermission, verb+` to "`+strings.TrimSuffix(subject, ">"))
		}
		rule["allow"] = allowed
	}
	if delivered, dead := o.durable().Delivered.Consumer, len(o.stored("orders-dlq")); delivered > 0 || dead > 0 {
		t.Errorf("the checks took %d messages and stored %d", delivered, dead)
	}
}

func TestOpenRefusesHarmfulSettings(t *testing.T) {
	t.Parallel()
	spec := orders()
	spec.ExistingStream, spec.Subjects = "events", []string{"events.orders"}
	o := newTopic(t, spec)
	for name, config := range map[string]jetstream.ConsumerConfig{
		natstopology.BackOff:        {BackOff: []time.Duration{time.Second}},
		natstopology.MaxDeliver:     {MaxDeliver: 100},
		natstopology.AckPolicy:      {AckPolicy: jetstream.AckAllPolicy},
		natstopology.HeadersOnly:    {HeadersOnly: true},
		natstopology.DeliverSubject: {DeliverSubject: "pushed"},
	} {
		config.Durable = "orders-consumer"
		testkit.Must(t, o.js.DeleteConsumer(t.Context(), "events", config.Durable))
		var err error
		if config.DeliverSubject == "" {
			_, err = o.js.CreateConsumer(t.Context(), "events", config)
		} else {
			_, err = o.js.CreatePushConsumer(t.Context(), "events", config)
		}
		testkit.Must(t, err)
		o.refuses(o.config(topology.AccessConsumer), redeliver.ErrRefused, name+" = ")
	}
}

func TestRunningConsumerFollowsItsDurable(t *testing.T) {
	t.Parallel()
	o := newTopic(t, orders())
	c := o.consume(redeliver.Config{}, always(redeliver.Ack()))
	config := o.durable().Config
	config.MaxDeliver = 2
	_, err := o.js.UpdateConsumer(t.Context(), "orders", config)
	testkit.Must(t, err)
	conformance.WaitForHealth(t, c, redeliver.HealthDown, natstopology.MaxDeliver)
	o.server.Provision(t, orders())
	conformance.WaitForHealth(t, c, redeliver.HealthOK, "")
	testkit.Must(t, o.js.DeleteConsumer(t.Context(), "orders", config.Durable))
	conformance.WaitForHealth(t, c, redeliver.HealthDown, "does not exist")
	o.server.Provision(t, orders())
	o.publish("a", nil, nil)
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Acked == 1 })
}

func TestNoHandlerGetsAMessageWithoutItsBody(t *testing.T) {
	t.Parallel()
	o := newTopic(t, orders())
	c := o.consume(redeliver.Config{}, always(redeliver.Ack()))
	conformance.WaitForHealth(t, c, redeliver.HealthOK, "")

	config := o.durable().Config
	config.HeadersOnly = true
	_, err := o.js.UpdateConsumer(t.Context(), "orders", config)
	testkit.Must(t, err)
	o.publish("a", []byte("body"), nil)

	conformance.WaitForHealth(t, c, redeliver.HealthDown, natstopology.HeadersOnly)
	if delivered, stored := c.Stats().Delivered, len(o.stored("orders")); delivered != 0 || stored != 1 {
		t.Errorf("%d messages were delivered, and %d are stored", delivered, stored)
	}
}

// A stream that republishes only headers sends such messages.
func TestMessagesThatWereStoredWithoutABodyAreHandled(t *testing.T) {
	t.Parallel()
	o := newTopic(t, orders())
	c := o.consume(redeliver.Config{}, always(redeliver.Ack()))
	for _, id := range []string{"a", "b", "c"} {
		o.publish(id, nil, natsgo.Header{natsgo.MsgSize: {"4"}})
	}

	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Acked == 3 })
	if s := c.Stats(); s.Delivered != 3 || s.SessionsLost > 0 {
		t.Errorf("%+v", s)
	}
}

func TestOpenRefusesConfigurations(t *testing.T) {
	t.Parallel()
	own := redelivertest.Manifest(t, redelivertest.Topic{Broker: "nats"})
	for text, cfg := range map[string]nats.Config{
		"no manifest":     {},
		"RabbitMQ":        {Manifest: redelivertest.Manifest(t, redelivertest.Topic{})},
		"Config.Sequence": {Manifest: own, Consumer: redeliver.Config{Sequence: &redeliver.Sequence{}}},
		"URL is empty":    {Manifest: own},
	} {
		cfg.Handler = always(redeliver.Ack())
		if _, err := nats.Open(t.Context(), cfg); err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("got %v, want an error with %q", err, text)
		}
	}
}
