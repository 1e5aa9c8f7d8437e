package nats_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// The streams of a topic. Each has its name as its subject. NAME stands for the topic's name in all steps.
const (
	work = "NAME"
	dlq  = "NAME-dlq"
)

// backlog is the number of messages in each stream before the change.
const backlog = 5

// cluster is the workspace with three servers.
const cluster = "cluster"

type broker struct {
	server *natstest.Server
	conn   *natsapi.Conn
	js     jetstream.JetStream
}

func open(t *testing.T) *broker {
	var options natstest.Options
	if strings.HasSuffix(t.Name(), cluster) {
		options.Nodes = 3
	}

	server := natstest.New(t, options)
	conn, js := server.Connect(t)
	return &broker{server: server, conn: conn, js: js}
}

func (b *broker) Config() string {
	return fmt.Sprintf("provider \"redeliver\" {\n  nats = { url = %q }\n}", b.server.URL())
}

func (b *broker) Env() []string { return []string{natsadmin.EnvName("url") + "=" + b.server.URL()} }

func (b *broker) Fill(t *testing.T, topic *topic) {
	steps(publish(work, backlog), publish(dlq, backlog))(t, b, topic)
}

func (b *broker) Count(t *testing.T, topic *topic) int {
	return b.count(t, named(work, topic)) + b.count(t, named(dlq, topic))
}

func (b *broker) count(t *testing.T, stream string) int {
	live, err := b.conn.Stream(t.Context(), stream)
	if !natsapi.IsMissing(err) {
		testkit.Must(t, err)
	}
	return int(live.State.Msgs)
}

func named(text string, topic *topic) string { return strings.ReplaceAll(text, "NAME", topic.Name) }

func (b *broker) try(t *testing.T, topic *topic, operation, body string) error {
	_, err := natsapi.Call[struct{}](t.Context(), b.conn, named(operation, topic), []byte(named(body, topic)))
	return err
}

// call sends a request to the JetStream API.
func call(operation, body string) step {
	return func(t *testing.T, b *broker, topic *topic) { testkit.Must(t, b.try(t, topic, operation, body)) }
}

// patched returns a configuration with these JSON members.
func patched(t *testing.T, config natstopology.Config, members string) string {
	testkit.Must(t, json.Unmarshal([]byte("{"+members+"}"), &config))
	text, err := json.Marshal(config)
	testkit.Must(t, err)
	return string(text)
}

func createStream(stream, members string) step {
	return call("STREAM.CREATE."+stream, fmt.Sprintf(`{"name":%q,%s}`, stream, members))
}

func deleteStream(stream string) step { return call("STREAM.DELETE."+stream, "") }

func updateStream(stream, members string) step {
	return func(t *testing.T, b *broker, topic *topic) {
		live, err := b.conn.Stream(t.Context(), named(stream, topic))
		testkit.Must(t, err)
		call("STREAM.UPDATE."+stream, patched(t, live.Config, members))(t, b, topic)
	}
}

// recreateStream replaces a stream, and gives it the same consumer.
func recreateStream(stream, members string) step {
	return func(t *testing.T, b *broker, topic *topic) {
		live, err := b.conn.Stream(t.Context(), named(stream, topic))
		testkit.Must(t, err)

		create := call("STREAM.CREATE."+stream, patched(t, live.Config, members))
		updateConsumer(stream, "", deleteStream(stream), create)(t, b, topic)
	}
}

func writeConsumer(stream, name, config string) step {
	return call("CONSUMER.CREATE."+stream+"."+name, fmt.Sprintf(`{"stream_name":%q,"config":%s}`, stream, config))
}

func deleteConsumer(stream string) step {
	return call("CONSUMER.DELETE."+stream+"."+stream+"-consumer", "")
}

// updateConsumer reads a stream's consumer, runs the steps, and writes the consumer with these members.
func updateConsumer(stream, members string, between ...step) step {
	return func(t *testing.T, b *broker, topic *topic) {
		live, err := b.conn.Consumer(t.Context(), named(stream, topic), named(stream+"-consumer", topic))
		testkit.Must(t, err)

		steps(between...)(t, b, topic)
		writeConsumer(stream, live.Name, patched(t, live.Config, members))(t, b, topic)
	}
}

func recreateConsumer(stream, members string) step {
	return updateConsumer(stream, members, deleteConsumer(stream))
}

// streamHas checks that a stream still has a setting.
func streamHas(stream, setting string) step {
	return func(t *testing.T, b *broker, topic *topic) {
		live, err := b.conn.Stream(t.Context(), named(stream, topic))
		testkit.Must(t, err)
		if live.Config[setting] == nil {
			t.Errorf("the apply removed %s", setting)
		}
	}
}
