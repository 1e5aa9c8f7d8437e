package redistest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testnet"
)

// Machine is a host with several servers, which fail together.
type Machine struct {
	// Entry is the address that a URL lists: that of a sentinel, or of a cluster's node.
	Entry string

	host             *testnet.Host
	nodes, sentinels []*Server
	// all has the machines of the deployment. isAway is true from the start of a fault to its end.
	all    []*Machine
	isAway atomic.Bool
}

// AddSentinels gives the server, which runs on the first of three hosts, a replica on each of the others. It starts a
// sentinel with default timeouts on every host.
func (s *Server) AddSentinels(t testing.TB, hosts []*testnet.Host) []*Machine {
	t.Helper()
	machines := s.addReplicas(t, hosts, false)
	for _, m := range machines {
		sentinel := s.newSentinel(t, m.host, "")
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
		master := s.newMaster(t, m.host)
		s.MoveSlot(t, fmt.Sprint("shard", i), master, nil)
		m.nodes = append(m.nodes, master)
		next.nodes = append(next.nodes, master.NewReplica(t, Options{Cluster: true, Host: next.host}))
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
	machines := []*Machine{{host: hosts[0], nodes: []*Server{s}}}
	for _, host := range hosts[1:] {
		replica := s.NewReplica(t, Options{Cluster: cluster, Host: host})
		machines = append(machines, &Machine{host: host, nodes: []*Server{replica}})
	}
	for _, m := range machines {
		m.all = machines
	}
	return machines
}

// each returns a function that acts on all servers of the machine.
func (m *Machine) each(do func(*Server) error) func() error {
	return func() (err error) {
		for _, s := range slices.Concat(m.nodes, m.sentinels) {
			err = errors.Join(err, do(s))
		}
		return err
	}
}

// Partition cuts the machine from the others, but not from its clients. It returns when the others have a master.
func (m *Machine) Partition() error {
	if err := m.Sudden().Partition(); err != nil {
		return err
	}
	return m.settle()
}

// Sudden returns the machine's faults, which do not wait for the other machines. A frozen server's connections stay
// open, and the kernel accepts new ones.
func (m *Machine) Sudden() testkit.Node {
	leave := func(fault func() error) func() error {
		return func() error {
			m.isAway.Store(true)
			return fault()
		}
	}
	rejoin := func(end func() error) func() error {
		return func() error {
			m.isAway.Store(false)
			if err := end(); err != nil {
				return err
			}
			return m.settle()
		}
	}
	return testkit.Node{
		Stop:      leave(m.each(func(s *Server) error { s.Stop(); return nil })),
		Kill:      leave(m.each(func(s *Server) error { s.currentProcess().Stop(os.Kill); return nil })),
		Freeze:    leave(m.each(func(s *Server) error { return s.currentProcess().Signal(syscall.SIGSTOP) })),
		Partition: leave(m.host.Partition),
		Restart:   rejoin(m.each(func(s *Server) error { return s.Restart(context.Background()) })),
		Thaw:      rejoin(m.each(func(s *Server) error { return s.currentProcess().Signal(syscall.SIGCONT) })),
		Heal:      rejoin(m.host.Heal),
	}
}

// settle waits until one present machine is the master of the first server's data, and the others follow it.
func (m *Machine) settle() error {
	return testkit.Await(context.Background(), func(ctx context.Context) error {
		var masters, followed []string
		for _, other := range m.all {
			if other.isAway.Load() {
				continue
			}
			client := other.Client()
			info, err := client.InfoMap(ctx, "replication").Result()
			_ = client.Close()
			switch replication := info["Replication"]; {
			case err != nil:
				return err
			case replication["role"] == "master":
				masters = append(masters, other.host.IP())
			case replication["master_link_status"] == "up":
				followed = append(followed, replication["master_host"])
			default:
				return fmt.Errorf("the replica on %s has no link to a master", other.host.IP())
			}
		}
		if len(masters) != 1 || slices.ContainsFunc(followed, func(ip string) bool { return ip != masters[0] }) {
			return fmt.Errorf("the masters are %v, and the replicas follow %v", masters, followed)
		}
		return nil
	})
}

// Client returns a new client of the machine's copy of the first server's data.
func (m *Machine) Client() *redis.Client { return m.nodes[0].Client() }
