package redistest

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testnet"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
)

// MasterName is the name under which a sentinel monitors its master.
const MasterName = "main"

// NewSentinel starts a sentinel of this server that ends with the test, and returns its address once it knows a
// replica. It starts no failover by itself: call the returned function for that. The parameter password sets the
// sentinel's requirepass, and may be "".
func (s *Server) NewSentinel(t testing.TB, password string) (address string, failover func()) {
	t.Helper()
	sentinel := s.newSentinel(t, s.host, password)
	p := sentinel.currentProcess()
	return sentinel.Address(), func() {
		client := redis.NewSentinelClient(&redis.Options{Addr: sentinel.Address(), Password: password})
		defer client.Close()
		testkit.Must(t, p.Await(t.Context(), func() error { return client.Failover(t.Context(), MasterName).Err() }))
		testkit.Must(t, p.AwaitLog(t.Context(), "+switch-master", 1))
	}
}

// newSentinel starts a sentinel with a quorum of two.
func (s *Server) newSentinel(t testing.TB, host *testnet.Host, password string) *Server {
	t.Helper()
	ports, err := testproc.Ports(1)
	testkit.Must(t, err)
	dir := t.TempDir()
	config := filepath.Join(dir, "sentinel.conf")
	testkit.Must(t, os.WriteFile(config, fmt.Appendf(nil,
		"bind %s\nport %d\nsentinel monitor %s %s %d 2\nsentinel auth-pass %[3]s %[6]s\nrequirepass %[7]q\n",
		host.IP(), ports[0], MasterName, s.host.IP(), s.port, s.password, password), 0o600))
	sentinel := &Server{
		program: s.program, dir: dir, password: password, port: ports[0], host: host, readyLine: "+monitor",
		args: []string{config, "--sentinel", "--dir", dir},
	}
	t.Cleanup(sentinel.Close)
	testkit.Must(t, sentinel.Restart(t.Context()))
	testkit.Must(t, sentinel.currentProcess().AwaitLog(t.Context(), "+slave", 1))
	return sentinel
}
