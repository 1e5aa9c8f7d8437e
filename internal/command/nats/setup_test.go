// Package nats_test tests the command on NATS. It needs no other broker.
package nats_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/command"
	"github.com/redeliver/terraform-provider-redeliver/internal/nats/config"
	"github.com/redeliver/terraform-provider-redeliver/internal/nats/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	natstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/nats"
)

// asCommand makes the test binary the command, which saves a build.
const asCommand = "REDELIVER_TEST_AS_COMMAND"

func TestMain(m *testing.M) {
	if os.Getenv(asCommand) != "" {
		os.Exit(command.Run(context.Background(), "test", os.Args[1:], command.Streams{In: os.Stdin, Out: os.Stdout, Err: os.Stderr}))
	}
	os.Exit(m.Run())
}

// fixture is a server with the topic orders, whose operator runs the command.
type fixture struct {
	t      *testing.T
	server *natstest.Server
	js     jetstream.JetStream
	m      topology.Manifest
	dir    string
	env    []string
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
	f := &fixture{t: t, server: natstest.New(t, natstest.Options{}), dir: t.TempDir()}
	_, f.js = f.server.Connect(t)
	s := spec("orders", "orders-dlq")
	s.ParkedQueue = "orders-parked"
	f.m = f.provision(s)
	f.as(f.server.As(t, f.m, topology.AccessOperator))
	return f
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) provision(s natstopology.Spec) topology.Manifest {
	f.t.Helper()
	m := f.server.Provision(f.t, s)
	f.must(os.WriteFile(filepath.Join(f.dir, s.Topic+".json"), m.Encode(), 0o600))
	return m
}

// as sets the whole environment, so the command knows of no other broker.
func (f *fixture) as(userURL string) {
	u, err := url.Parse(userURL)
	f.must(err)
	f.env = []string{
		asCommand + "=1", "GORACE=atexit_sleep_ms=0", config.EnvName("url") + "=" + f.server.Address(),
		config.EnvName("username") + "=" + u.User.Username(), config.EnvName("password") + "=" + f.server.Password(),
	}
}

// discovering gives the user the operator's permissions on these topics, and those that discovery needs.
func (f *fixture) discovering(manifests ...topology.Manifest) {
	f.t.Helper()
	var p map[string]map[string][]string
	publish := []string{"$JS.API.STREAM.LIST", "$JS.API.CONSUMER.LIST.*"}
	subscribe := []string{natstopology.DiscoveryInbox + ".>"}
	for _, m := range manifests {
		grant, err := natstopology.Broker.Grant(m, topology.AccessOperator)
		f.must(errors.Join(err, json.Unmarshal([]byte(grant.Policy), &p)))
		publish, subscribe = append(publish, p["publish"]["allow"]...), append(subscribe, p["subscribe"]["allow"]...)
	}
	p["publish"]["allow"], p["subscribe"]["allow"] = publish, subscribe
	text, err := json.Marshal(p)
	f.must(err)
	userURL, err := f.server.SetUser(f.t.Context(), "oncall", strings.ReplaceAll(string(text), `\u003e`, ">"))
	f.must(err)
	f.as(userURL)
}

// dead stores dead letters of a topic, with their ids as bodies.
func (f *fixture) dead(queue, topic string, ids ...string) {
	f.t.Helper()
	for _, id := range ids {
		_, err := f.js.PublishMsg(f.t.Context(), deadLetter(queue, topic, id))
		f.must(err)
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
	f.t.Helper()
	stream, err := f.js.Stream(f.t.Context(), name)
	f.must(err)
	for next := uint64(1); ; {
		m, err := stream.GetMsg(f.t.Context(), next, jetstream.WithGetMsgSubject(">"))
		if errors.Is(err, jetstream.ErrMsgNotFound) {
			return messages
		}
		f.must(err)
		messages, next = append(messages, m), m.Sequence+1
	}
}

// has checks the ids of a stream's messages, in order.
func (f *fixture) has(stream string, want ...string) {
	f.t.Helper()
	var got []string
	for _, m := range f.stored(stream) {
		got = append(got, m.Header.Get(topology.HeaderMessageID))
	}
	if !slices.Equal(got, want) {
		f.t.Errorf("stream %s has %q, want %q", stream, got, want)
	}
}

func (f *fixture) command(line string) *exec.Cmd {
	self, err := os.Executable()
	f.must(err)
	cmd := exec.CommandContext(f.t.Context(), self, strings.Fields(line)...)
	cmd.Dir, cmd.Env = f.dir, f.env
	return cmd
}

// run checks a command's exit code, and that it prints all texts and no password.
func (f *fixture) run(line string, code int, texts ...string) string {
	f.t.Helper()
	cmd := f.command(line)
	raw, err := cmd.CombinedOutput()
	out := string(raw)
	if cmd.ProcessState.ExitCode() != code || strings.Contains(out, f.server.Password()) {
		f.t.Fatalf("redeliver %s: %v, want exit code %d and no password:\n%s", line, err, code, out)
	}
	for _, text := range texts {
		if !strings.Contains(out, text) {
			f.t.Errorf("redeliver %s: %q is not in:\n%s", line, text, out)
		}
	}
	return out
}
