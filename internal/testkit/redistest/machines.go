package redistest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testnet"
)

// Machine is a host with several servers, which fail together.
type Machine struct {
	*testnet.Host
	// Entry is the address that a URL lists: that of a sentinel, or of a cluster's node.
	Entry string

	nodes, sentinels []*Server
}

// AddSentinels gives the server, which runs on the first of three hosts, a replica on each of the others. It starts a
// sentinel with default timeouts on every host.
func (s *Server) AddSentinels(t testing.TB, hosts []*testnet.Host) []*Machine {
	t.Helper()
	machines := s.addReplicas(t, hosts, false)
	for _, m := range machines {
		sentinel := s.newSentinel(t, m.Host, "")
		m.Entry, m.sentinels = sentinel.Address(), []*Server{sentinel}
	}
	for _, m := range machines {
		testkit.Must(t, m.sentinels[0].currentProcess().AwaitLog(t.Context(), "+sentinel ", len(hosts)-1))
	}
	return machines
}

// AddShards gives a cluster's only node, which runs on the first of three hosts, a replica on each of the others. Those
// hosts also get a master of one slot, with a replica on the next host. The cluster has default timeouts.
func (s *Server) AddShards(t testing.TB, hosts []*testnet.Host) []*Machine {
	t.Helper()
	machines := s.addReplicas(t, hosts, true)
	for i := 1; i < len(machines); i++ {
		m, next := machines[i], machines[(i+1)%len(machines)]
		master := s.newMaster(t, m.Host)
		s.MoveSlot(t, fmt.Sprint("shard", i), master, nil)
		m.nodes = append(m.nodes, master)
		next.nodes = append(next.nodes, master.NewReplica(t, Options{Cluster: true, Host: next.Host}))
	}
	const masters, replicas = 3, 4
	for _, m := range machines {
		m.Entry = m.nodes[0].Address()
		for _, node := range m.nodes {
			client := node.Client()
			testkit.WaitFor(t, func() (bool, string) {
				list := client.ClusterNodes(t.Context()).Val()
				return strings.Count(list, "master") == masters && strings.Count(list, "slave") == replicas &&
					strings.Contains(client.ClusterInfo(t.Context()).Val(), "cluster_size:3"), list
			})
			_ = client.Close()
		}
	}
	return machines
}

func (s *Server) addReplicas(t testing.TB, hosts []*testnet.Host, cluster bool) []*Machine {
	t.Helper()
	machines := []*Machine{{Host: hosts[0], nodes: []*Server{s}}}
	for _, host := range hosts[1:] {
		replica := s.NewReplica(t, Options{Cluster: cluster, Host: host})
		machines = append(machines, &Machine{Host: host, nodes: []*Server{replica}})
	}
	return machines
}

func (m *Machine) each(do func(*Server) error) (err error) {
	for _, s := range append(m.nodes[:len(m.nodes):len(m.nodes)], m.sentinels...) {
		err = errors.Join(err, do(s))
	}
	return err
}

func (m *Machine) signal(signal os.Signal) error {
	return m.each(func(s *Server) error { return s.currentProcess().Signal(signal) })
}

// Freeze suspends the servers. Their connections stay open, and the kernel accepts new ones.
func (m *Machine) Freeze() error { return m.signal(syscall.SIGSTOP) }

// Thaw resumes frozen servers.
func (m *Machine) Thaw() error { return m.signal(syscall.SIGCONT) }

// Kill ends the servers like a crash.
func (m *Machine) Kill() error { return m.each(func(s *Server) error { s.Kill(); return nil }) }

// Stop shuts the servers down cleanly.
func (m *Machine) Stop() error { return m.each(func(s *Server) error { s.Stop(); return nil }) }

// Restart starts servers that were stopped or killed.
func (m *Machine) Restart(ctx context.Context) error {
	return m.each(func(s *Server) error { return s.Restart(ctx) })
}

// AwaitRejoin waits until the machine's copy of the first server's data follows a master.
func (m *Machine) AwaitRejoin(ctx context.Context) error {
	return m.nodes[0].awaitReplication(ctx, "master_link_status:up")
}

// Client returns a new client of the machine's copy of the first server's data.
func (m *Machine) Client() *redis.Client { return m.nodes[0].Client() }
