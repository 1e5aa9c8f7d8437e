// Package natstest runs private NATS servers on loopback for tests, demos and benchmarks. A server starts in a fraction
// of a second, so each test has its own.
package natstest

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testnet"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
)

// Options configure a server.
type Options struct {
	// Nodes is the size of the cluster; 0 is one server.
	Nodes int
	// Config and JetStream are added to the configuration file and to its jetstream block.
	Config, JetStream string
	// NoUsers leaves authentication to Config. Start then waits only for the server's log.
	NoUsers bool
	// Partitionable makes [New] give each node a network namespace, for [Server.Partition].
	Partitionable bool

	hosts []*testnet.Host
}

// Server is one server or a cluster.
type Server struct {
	opts         Options
	program, dir string
	password     string

	ports, routePorts, monitorPorts []int
	// isAway is true for a node from the start of a fault to its end.
	isAway []atomic.Bool

	mu    sync.Mutex
	users []string
	nodes []*testproc.Process
}

var serverProgram = sync.OnceValues(func() (string, error) {
	return testproc.Script(context.Background(), "nats-server.sh")
})

// Start starts a server and waits until JetStream answers.
func Start(ctx context.Context, opts Options) (*Server, error) {
	s, err := start(ctx, opts)
	for attempt := 0; attempt < 3 && err != nil && strings.Contains(err.Error(), "address already in use"); attempt++ {
		s, err = start(ctx, opts)
	}
	return s, err
}

func start(ctx context.Context, opts Options) (*Server, error) {
	n := max(1, opts.Nodes)
	if opts.hosts == nil {
		opts.hosts = make([]*testnet.Host, n)
	}
	path, err := serverProgram()
	if err != nil {
		return nil, err
	}
	ports, err := testproc.Ports(3 * n)
	if err != nil {
		return nil, err
	}
	s := &Server{
		opts: opts, program: path, password: "p" + rand.Text(), nodes: make([]*testproc.Process, n),
		ports: ports[:n], routePorts: ports[n : 2*n], monitorPorts: ports[2*n:], isAway: make([]atomic.Bool, n),
	}
	s.users = []string{fmt.Sprintf("{user: admin, password: %q}", s.password)}
	if s.dir, err = os.MkdirTemp("", "redeliver-nats-"); err != nil {
		return nil, err
	}
	err = s.writeConfig()
	for i := 0; i < n && err == nil; i++ {
		err = s.launch(ctx, i)
	}
	if err == nil {
		err = s.awaitJetStream(ctx, 0)
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// NodeName is the server name of a node, which JetStream reports as a leader's name.
func NodeName(node int) string { return fmt.Sprintf("n%d", node) }

// StoreDir is the directory of a node's data.
func (s *Server) StoreDir(node int) string { return s.path(node, "") }

func (s *Server) path(node int, suffix string) string {
	return filepath.Join(s.dir, NodeName(node)+suffix)
}

func (s *Server) address(node, port int) string {
	return fmt.Sprint(s.opts.hosts[node].IP(), ":", port)
}

func (s *Server) writeConfig() error {
	var routes []string
	for i, port := range s.routePorts {
		routes = append(routes, fmt.Sprintf(`"nats://%s"`, s.address(i, port)))
	}
	for i, port := range s.ports {
		text := fmt.Sprintf("server_name: %s\nlisten: %q\nhttp: %q\njetstream {\nstore_dir: %q\n%s\n}\n%s\n",
			NodeName(i), s.address(i, port), s.address(i, s.monitorPorts[i]), s.StoreDir(i), s.opts.JetStream, s.opts.Config)
		if !s.opts.NoUsers {
			text += fmt.Sprintf("authorization {\ntimeout: 30\nusers: [\n%s\n]\n}\n", strings.Join(s.users, "\n"))
		}
		if len(routes) > 1 {
			text += fmt.Sprintf("cluster {\nname: test\nlisten: %q\nroutes: [%s]\n}\n",
				s.address(i, s.routePorts[i]), strings.Join(routes, ", "))
		}
		if err := os.WriteFile(s.path(i, ".conf"), []byte(text), 0o600); err != nil {
			return err
		}
	}
	return nil
}

func (s *Server) launch(ctx context.Context, node int) error {
	_ = os.Remove(s.path(node, ".log"))
	argv := s.opts.hosts[node].Command(s.program, "-c", s.path(node, ".conf"))
	p, err := testproc.Start(s.path(node, ".log"), argv[0], argv[1:]...)
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.nodes[node] = p
	s.mu.Unlock()
	return p.AwaitLog(ctx, "Server is ready", 1)
}

// awaitJetStream waits until a stream can be placed on all nodes.
func (s *Server) awaitJetStream(ctx context.Context, node int) error {
	if s.opts.NoUsers || len(s.ports) == 1 {
		return nil
	}
	conn, err := natsapi.Dial(ctx, natsapi.Config{URL: s.URL()})
	if err != nil {
		return err
	}
	defer conn.Close()
	return s.node(node).Await(ctx, func() error {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		_, err := natsapi.Call[natsapi.Stream](ctx, conn, "STREAM.CREATE.ready", fmt.Appendf(nil, `{"name":"ready","subjects":["natstest.ready"],"num_replicas":%d}`, len(s.ports)))
		if err == nil {
			_, err = natsapi.Call[struct{}](ctx, conn, "STREAM.DELETE.ready", nil)
		}
		return err
	})
}

func (s *Server) node(i int) *testproc.Process {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.nodes[i]
}

// URL returns the comma-separated URLs of all nodes, with the credentials of a user who may do everything.
func (s *Server) URL() string {
	if s.opts.NoUsers {
		return s.Address()
	}
	return s.url("admin:" + s.password + "@")
}

// Address returns the comma-separated URLs of all nodes, without credentials.
func (s *Server) Address() string { return s.url("") }

// Password is the password of every user.
func (s *Server) Password() string { return s.password }

func (s *Server) url(userinfo string) string {
	urls := make([]string, len(s.ports))
	for i, port := range s.ports {
		urls[i] = "nats://" + userinfo + s.address(i, port)
	}
	return strings.Join(urls, ",")
}

// SetUser adds or changes a user with permissions in JSON, and returns its URL. All nodes must be running.
func (s *Server) SetUser(ctx context.Context, name, permissions string) (string, error) {
	for node := range s.ports {
		if err := s.awaitLogins(ctx, node); err != nil {
			return "", err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	prefix := fmt.Sprintf("{user: %q, ", name)
	s.users = slices.DeleteFunc(s.users, func(user string) bool { return strings.HasPrefix(user, prefix) })
	s.users = append(s.users, fmt.Sprintf("%spassword: %q, permissions: %s}", prefix, s.password, permissions))
	err := s.writeConfig()
	for _, p := range s.nodes {
		const reloadMessage = "Reloaded server configuration"
		earlierReloads := strings.Count(p.Log(), reloadMessage)
		err = errors.Join(err, p.Signal(syscall.SIGHUP), p.AwaitLog(ctx, reloadMessage, earlierReloads+1))
	}
	return s.url(name + ":" + s.password + "@"), err
}

// Close kills all nodes and deletes their data.
func (s *Server) Close() {
	for i := range s.ports {
		if p := s.node(i); p != nil {
			p.Stop(os.Kill)
		}
	}
	_ = os.RemoveAll(s.dir)
}
