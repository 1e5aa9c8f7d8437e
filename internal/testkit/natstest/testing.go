package natstest

import (
	"context"
	"crypto/rand"
	"fmt"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testnet"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// New starts a server that ends with the test.
func New(t testing.TB, opts Options) *Server {
	t.Helper()
	testtier.Require(t, testtier.Server)
	if opts.Partitionable {
		opts.hosts = testnet.Hosts(t, opts.Nodes)
	}
	s, err := Start(t.Context(), opts)
	testkit.Must(t, err)
	t.Cleanup(s.Close)
	return s
}

// NewLeaf starts a server in the JetStream domain "hub", and a leaf node of it in another domain.
func NewLeaf(t testing.TB) (hub, leaf *Server) {
	t.Helper()
	ports, err := testproc.Ports(1)
	testkit.Must(t, err)
	address := fmt.Sprint("127.0.0.1:", ports[0])
	hub = New(t, Options{JetStream: "domain: hub", Config: fmt.Sprintf("leafnodes { listen: %q }", address)})
	leaf = New(t, Options{
		JetStream: "domain: edge",
		Config: fmt.Sprintf("server_name: leaf\nleafnodes { remotes: [{url: %q}] }",
			"nats://admin:"+hub.password+"@"+address),
	})
	conn, err := natsapi.Dial(t.Context(), natsapi.Config{URL: leaf.URL(), Domain: "hub"})
	testkit.Must(t, err)
	defer conn.Close()
	testkit.Must(t, leaf.node(0).Await(t.Context(), func() error {
		_, err := conn.Streams(t.Context())
		return err
	}))
	return hub, leaf
}

// Connect connects as the administrator until the test ends.
func (s *Server) Connect(t testing.TB) (*natsapi.Conn, jetstream.JetStream) {
	t.Helper()
	conn, err := natsapi.Dial(t.Context(), natsapi.Config{URL: s.URL()})
	testkit.Must(t, err)
	t.Cleanup(conn.Close)
	js, err := jetstream.New(conn.Conn, jetstream.WithDefaultTimeout(natsapi.RequestTimeout))
	testkit.Must(t, err)
	return conn, js
}

// Apply creates a topic with its dead-letter and parked queues, as the provider would. It returns when every
// node has them.
func (s *Server) Apply(ctx context.Context, spec natstopology.Spec) (topology.Manifest, error) {
	m, err := spec.Manifest()
	if err != nil {
		return m, err
	}
	conn, err := natsapi.Dial(ctx, natsapi.Config{URL: s.URL(), Domain: spec.Domain})
	if err != nil {
		return m, err
	}
	defer conn.Close()
	for _, name := range []string{spec.DeadLetterQueue, spec.ParkedQueue} {
		if name != "" && err == nil {
			err = natsadmin.Apply(ctx, conn, natstopology.FailureQueue{Name: name, StreamOptions: natstopology.StreamOptions{Replicas: spec.Replicas}}.Queue())
		}
	}
	if err == nil {
		err = natsadmin.Apply(ctx, conn, spec.Queue())
	}
	return m, s.settleAfter(err)
}

// Provision is [Server.Apply] for a test.
func (s *Server) Provision(t testing.TB, spec natstopology.Spec) topology.Manifest {
	t.Helper()
	m, err := s.Apply(t.Context(), spec)
	testkit.Must(t, err)
	return m
}

// URLForRole returns the URL of a new user who has exactly the permissions that a client in the given role, such as a
// consumer, needs on the manifest's topic.
func (s *Server) URLForRole(t testing.TB, m topology.Manifest, role topology.AccessRole) string {
	t.Helper()
	grant, err := natstopology.Broker.Grant(m, role)
	testkit.Must(t, err)
	url, err := s.SetUser(t.Context(), string(role)+"-"+rand.Text(), grant.Policy)
	testkit.Must(t, err)
	return url
}
