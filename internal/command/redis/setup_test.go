// Package redis_test tests the command on Redis. It needs no other broker.
package redis_test

import (
	"slices"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/commandtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	testkit.SetDefaultParallelism(4) // the tests mostly wait for the broker
	commandtest.Main(m)
}

const dlq, parked = "{orders}-dlq", "{orders}-parked"

// fixture is a server with the topic orders, whose operator runs the command.
type fixture struct {
	*commandtest.Shell
	server *redistest.Server
	conn   *redisapi.Conn
	m      topology.Manifest
}

func spec(topic, dlq string) redistopology.Spec {
	return redistopology.Spec{
		Identity: redistopology.Identity{Names: topology.Names{Topic: topic}}, DeadLetterQueue: dlq,
		Retry: topology.RetryPolicy{MaxRetries: 3, Delays: []time.Duration{time.Minute}},
	}
}

func setup(t *testing.T, opts redistest.Options) *fixture {
	t.Helper()
	f := &fixture{server: redistest.New(t, opts)}
	f.Shell, f.conn = commandtest.New(t, f.server.Password()), f.server.Connect(t)
	s := spec("orders", dlq)
	s.ParkedQueue = parked
	f.m = f.provision(s)
	f.as(f.server.URLForRole(t, f.m, topology.AccessOperator))
	return f
}

// each runs a test on each build of the server.
func each(t *testing.T, test func(*fixture)) {
	t.Helper()
	t.Parallel()
	redistest.ForEachBuild(t, func(t *testing.T, opts redistest.Options) {
		t.Helper()
		test(setup(t, opts))
	})
}

func (f *fixture) provision(s redistopology.Spec) topology.Manifest {
	f.T.Helper()
	m := f.server.Provision(f.T, s)
	f.Write(s.Topic+".json", m.Encode())
	return m
}

func (f *fixture) url() string { return "redis://" + f.server.Address() }

func (f *fixture) as(userURL string) { f.SetUser(userURL, f.url(), redisadmin.EnvName) }

// discovery has the rules that the operator's note names.
const discovery = "+scan +info %R~*"

// operator gives the user the operator's rules on these topics, and further ones.
func (f *fixture) operator(rules string, manifests ...topology.Manifest) {
	f.T.Helper()
	for _, m := range manifests {
		grant, err := redistopology.Broker.Grant(m, topology.AccessOperator)
		f.Must(err)
		rules += " " + grant.Rules
	}
	userURL, err := f.server.SetUser(f.T.Context(), "oncall", rules)
	f.Must(err)
	f.as(userURL)
}

func (f *fixture) do(args ...any) {
	f.T.Helper()
	client := f.server.Client()
	defer client.Close()
	f.Must(client.Do(f.T.Context(), args...).Err())
}

// dead stores dead letters of a topic, with their ids as bodies.
func (f *fixture) dead(queue, topic string, ids ...string) {
	f.T.Helper()
	for _, id := range ids {
		f.do("xadd", queue, "*", "payload", id, topology.HeaderMessageID, id, topology.HeaderFailedIn, topic,
			topology.HeaderAttempts, 4, topology.Redeliver.Headers().Error, "the card was declined")
	}
}

func (f *fixture) stored(stream string) (messages []redistopology.Message) {
	f.T.Helper()
	entries, err := f.conn.Do(f.T.Context(), "xrange", stream, "-", "+").Slice()
	f.Must(err)
	for _, entry := range entries {
		id, fields := redisapi.EntryOf(entry)
		messages = append(messages, redistopology.Decode(id, "payload", fields))
	}
	return messages
}

// has checks the ids of a stream's messages, in order.
func (f *fixture) has(stream string, want ...string) {
	f.T.Helper()
	var got []string
	for _, m := range f.stored(stream) {
		got = append(got, m.ID)
	}
	if !slices.Equal(got, want) {
		f.T.Errorf("stream %s has %q, want %q", stream, got, want)
	}
}
