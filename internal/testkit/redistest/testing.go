package redistest

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// New starts a server that ends with the test.
func New(t testing.TB, opts Options) *Server {
	t.Helper()
	testtier.Require(t, testtier.Server)
	s, err := Start(t.Context(), opts)
	if errors.Is(err, ErrUnavailable) {
		testtier.Missing(t, opts.Build+" is missing: install micromamba")
	}
	testkit.Must(t, err)
	t.Cleanup(s.Close)
	return s
}

// ForEachBuild runs a test in parallel on the installed server. "make test-full" adds cluster mode, Redis 8 and Valkey.
func ForEachBuild(t *testing.T, test func(*testing.T, Options)) {
	t.Helper()
	all := []Options{{}, {Cluster: true}, {Build: Redis8}, {Build: Valkey}}
	for _, opts := range all[:testtier.Size(1, len(all))] {
		t.Run(fmt.Sprintf("%s,cluster=%t", cmp.Or(opts.Build, "installed"), opts.Cluster), func(t *testing.T) {
			t.Parallel()
			test(t, opts)
		})
	}
}

// Connect connects as the default user until the test ends.
func (s *Server) Connect(t testing.TB) *redisapi.Conn {
	t.Helper()
	conn, err := redisapi.Dial(t.Context(), redisapi.Config{URL: s.URL()})
	testkit.Must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// Apply creates a topic with its dead-letter and parked queues, as the provider would.
func (s *Server) Apply(ctx context.Context, spec redistopology.Spec) (topology.Manifest, error) {
	m, err := spec.Manifest()
	if err != nil {
		return m, err
	}
	conn, err := redisapi.Dial(ctx, redisapi.Config{URL: s.URL()})
	if err != nil {
		return m, err
	}
	defer conn.Close()
	for _, role := range []topology.Role{topology.RoleDeadLetter, topology.RoleParked, topology.RoleWork} {
		if q := redistopology.QueueOf(m, role); q != nil && err == nil {
			_, err = redisadmin.CreateMissing(ctx, conn, *q)
		}
	}
	return m, err
}

// Provision is [Server.Apply] for a test.
func (s *Server) Provision(t testing.TB, spec redistopology.Spec) topology.Manifest {
	t.Helper()
	m, err := s.Apply(t.Context(), spec)
	testkit.Must(t, err)
	return m
}

// URLForRole returns the URL of a new user who has exactly the permissions that a client in the given role, such as a
// consumer, needs on the manifest's topic.
func (s *Server) URLForRole(t testing.TB, m topology.Manifest, role topology.AccessRole) string {
	t.Helper()
	grant, err := redistopology.Broker.Grant(m, role)
	testkit.Must(t, err)
	url, err := s.SetUser(t.Context(), string(role)+"-"+rand.Text(), grant.Rules)
	testkit.Must(t, err)
	return url
}
