// Package nats_test tests the command on NATS. It needs no other broker.
package nats_test

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/commandtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	testkit.SetDefaultParallelism(4) // the tests mostly wait for the broker
	commandtest.Main(m)
}

// fixture is a server with the topic orders, whose operator runs the command.
type fixture struct {
	*commandtest.Shell
	server *natstest.Server
	js     jetstream.JetStream
	m      topology.Manifest
}

func spec(topic, dlq string) natstopology.Spec {
	return natstopology.Spec{
		Names: topology.Names{Topic: topic}, Subjects: []string{topic + ".>"}, DeadLetterQueue: dlq,
		Retry: topology.RetryPolicy{MaxRetries: 3, Delays: []time.Duration{time.Minute}},
	}
}

func setup(t *testing.T) *fixture {
	t.Helper()
	t.Parallel()
	f := &fixture{server: natstest.New(t, natstest.Options{})}
	f.Shell = commandtest.New(t, f.server.Password())
	_, f.js = f.server.Connect(t)
	s := spec("orders", "orders-dlq")
	s.ParkedQueue = "orders-parked"
	f.m = f.provision(s)
	f.as(f.server.URLForRole(t, f.m, topology.AccessOperator))
	return f
}

func (f *fixture) provision(s natstopology.Spec) topology.Manifest {
	f.T.Helper()
	m := f.server.Provision(f.T, s)
	f.Write(s.Topic+".json", m.Encode())
	return m
}

func (f *fixture) as(userURL string) { f.SetUser(userURL, f.server.Address(), natsadmin.EnvName) }

// discovering gives the user the operator's permissions on these topics, and those that discovery needs.
func (f *fixture) discovering(manifests ...topology.Manifest) {
	f.T.Helper()
	var p map[string]map[string][]string
	publish := []string{"$JS.API.STREAM.LIST", "$JS.API.CONSUMER.LIST.*"}
	subscribe := []string{natstopology.DiscoveryInbox + ".>"}
	for _, m := range manifests {
		grant, err := natstopology.Broker.Grant(m, topology.AccessOperator)
		f.Must(errors.Join(err, json.Unmarshal([]byte(grant.Policy), &p)))
		publish, subscribe = append(publish, p["publish"]["allow"]...), append(subscribe, p["subscribe"]["allow"]...)
	}
	p["publish"]["allow"], p["subscribe"]["allow"] = publish, subscribe
	text, err := json.Marshal(p)
	f.Must(err)
	userURL, err := f.server.SetUser(f.T.Context(), "oncall", strings.ReplaceAll(string(text), `\u003e`, ">"))
	f.Must(err)
	f.as(userURL)
}

// dead stores dead letters of a topic, with their ids as bodies.
func (f *fixture) dead(queue, topic string, ids ...string) {
	f.T.Helper()
	for _, id := range ids {
		_, err := f.js.PublishMsg(f.T.Context(), deadLetter(queue, topic, id))
		f.Must(err)
	}
}

func deadLetter(queue, topic, id string) *nats.Msg {
	return &nats.Msg{Subject: queue, Data: []byte(id), Header: nats.Header{
		natstopology.HeaderMessageID: {"dead-" + id}, natstopology.HeaderExpectedStream: {queue}, topology.HeaderMessageID: {id},
		topology.HeaderFailedIn: {topic}, topology.HeaderOriginalRoutingKey: {topic + ".created"}, topology.HeaderAttempts: {"4"},
		topology.Redeliver.Headers().Error: {"the card was declined"},
	}}
}

func (f *fixture) stored(name string) (messages []*jetstream.RawStreamMsg) {
	f.T.Helper()
	stream, err := f.js.Stream(f.T.Context(), name)
	f.Must(err)
	for next := uint64(1); ; {
		m, err := stream.GetMsg(f.T.Context(), next, jetstream.WithGetMsgSubject(">"))
		if errors.Is(err, jetstream.ErrMsgNotFound) {
			return messages
		}
		f.Must(err)
		messages, next = append(messages, m), m.Sequence+1
	}
}

// has checks the ids of a stream's messages, in order.
func (f *fixture) has(stream string, want ...string) {
	f.T.Helper()
	var got []string
	for _, m := range f.stored(stream) {
		got = append(got, m.Header.Get(topology.HeaderMessageID))
	}
	if !slices.Equal(got, want) {
		f.T.Errorf("stream %s has %q, want %q", stream, got, want)
	}
}
