package redistest

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
)

// MasterName is the name under which a sentinel monitors its master.
const MasterName = "main"

// NewSentinel starts a sentinel of this server that ends with the test, and returns its address once it knows a
// replica. It starts no failover by itself: call the returned function for that. The parameter password sets the
// sentinel's requirepass, and may be "".
func (s *Server) NewSentinel(t testing.TB, password string) (address string, failover func()) {
	t.Helper()
	ports, err := testproc.Ports(1)
	testkit.Must(t, err)
	dir := t.TempDir()
	config := filepath.Join(dir, "sentinel.conf")
	testkit.Must(t, os.WriteFile(config, fmt.Appendf(nil,
		"bind 127.0.0.1\nport %d\nsentinel monitor %s 127.0.0.1 %d 2\nsentinel auth-pass %[2]s %[4]s\n"+
			"requirepass %[5]q\n", ports[0], MasterName, s.port, s.password, password), 0o600))
	p, err := testproc.Start(filepath.Join(dir, "log"), s.program, config, "--sentinel", "--dir", dir)
	testkit.Must(t, err)
	t.Cleanup(func() { p.Stop(os.Kill) })
	testkit.Must(t, p.AwaitLog(t.Context(), "+slave", 1))
	address = "127.0.0.1:" + strconv.Itoa(ports[0])
	return address, func() {
		client := redis.NewSentinelClient(&redis.Options{Addr: address, Password: password})
		defer client.Close()
		testkit.Must(t, p.Await(t.Context(), func() error { return client.Failover(t.Context(), MasterName).Err() }))
		testkit.Must(t, p.AwaitLog(t.Context(), "+switch-master", 1))
	}
}
