// Package redistest runs private Redis servers on loopback for tests, demos and benchmarks. A server starts in a fraction
// of a second, so each test has its own.
package redistest

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testcert"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testnet"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
)

// The builds that "make test-full" runs besides the installed server.
const (
	Redis8 = "redis-server=8.8.0"
	Valkey = "valkey-server=9.1.0"
)

// ErrUnavailable says that a build cannot be installed.
var ErrUnavailable = errors.New("this build of the server needs micromamba")

// Options configure a server.
type Options struct {
	// Build is [Redis8], [Valkey], or "" for the installed server.
	Build string
	// Cluster starts a cluster of one node, which enforces the rules of slots. That takes two seconds.
	Cluster bool
	// TLS adds a port that demands this certificate of clients: see [Server.TLSAddress].
	TLS *testcert.Pair
	// Args are further arguments. By default the server has an append-only file, and never syncs it.
	Args []string
	// Host is the server's network namespace; nil is loopback.
	Host *testnet.Host

	// master is the server whose users the new server copies.
	master *Server
}

// Server is a server whose default user has a password.
type Server struct {
	program, dir, password string
	port, busPort, tlsPort int
	args                   []string
	host                   *testnet.Host
	// readyLine is what the server logs when it has started.
	readyLine string

	mu      sync.Mutex
	process *testproc.Process
}

var installMu sync.Mutex

func installServer(ctx context.Context, build string) (string, error) {
	installMu.Lock()
	defer installMu.Unlock()
	path, err := testproc.Script(ctx, "redis-server.sh", strings.Fields(build)...)
	if err == nil && path == "" {
		err = ErrUnavailable
	}
	return path, err
}

// Start starts a server and waits until it answers.
func Start(ctx context.Context, opts Options) (*Server, error) {
	s, err := start(ctx, opts)
	for attempt := 0; attempt < 3 && err != nil && strings.Contains(err.Error(), "Address already in use"); attempt++ {
		s, err = start(ctx, opts)
	}
	return s, err
}

func start(ctx context.Context, opts Options) (*Server, error) {
	path, err := installServer(ctx, opts.Build)
	if err != nil {
		return nil, err
	}
	ports, err := testproc.Ports(3)
	if err != nil {
		return nil, err
	}
	s := &Server{
		program: path, password: rand.Text(), port: ports[0], busPort: ports[1], tlsPort: ports[2], host: opts.Host,
		readyLine: "Ready to accept connections",
	}
	if s.dir, err = os.MkdirTemp("", "redeliver-redis-"); err != nil {
		return nil, err
	}
	aclFile := filepath.Join(s.dir, "users.acl")
	s.args = []string{
		"--bind", s.host.IP(), "--port", strconv.Itoa(s.port), "--dir", s.dir, "--aclfile", aclFile, "--save", "",
		"--appendonly", "yes", "--appendfsync", "no",
	}
	if opts.Cluster {
		s.args = append(s.args, "--cluster-enabled", "yes", "--cluster-port", strconv.Itoa(ports[1]),
			"--cluster-announce-ip", s.host.IP(), "--cluster-allow-replica-migration", "no")
	}
	if pair := opts.TLS; pair != nil {
		s.args = append(s.args, "--tls-port", strconv.Itoa(s.tlsPort), "--tls-cert-file", pair.CertFile, "--tls-key-file", pair.KeyFile, "--tls-ca-cert-file", pair.CertFile)
	}
	s.args = append(s.args, opts.Args...)
	acl := []byte("user default on >" + s.password + " ~* &* +@all\n")
	if opts.master != nil {
		s.password = opts.master.password
		acl, err = os.ReadFile(filepath.Join(opts.master.dir, "users.acl"))
	}
	s.args = append(s.args, "--masterauth", s.password, "--repl-diskless-sync-delay", "0")
	if err = errors.Join(err, os.WriteFile(aclFile, acl, 0o600)); err == nil {
		err = s.Restart(ctx)
	}
	if err == nil && opts.Cluster && opts.master == nil {
		err = s.formCluster(ctx)
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Client returns a new client of this node, as the default user.
func (s *Server) Client() *redis.Client {
	return redis.NewClient(&redis.Options{Addr: s.Address(), Password: s.password, ReadTimeout: redisapi.RequestTimeout})
}

// Restart starts a server that was stopped or killed, with its data, users and port.
func (s *Server) Restart(ctx context.Context) error {
	logPath := filepath.Join(s.dir, "log")
	_ = os.Remove(logPath)
	argv := s.host.Command(append([]string{s.program}, s.args...)...)
	p, err := testproc.Start(logPath, argv[0], argv[1:]...)
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.process = p
	s.mu.Unlock()
	return p.AwaitLog(ctx, s.readyLine, 1)
}

// Upgrade restarts the server as another build, with its data, users and port.
func (s *Server) Upgrade(ctx context.Context, build string) error {
	program, err := installServer(ctx, build)
	if err != nil {
		return err
	}
	s.Stop()
	s.program = program
	return s.Restart(ctx)
}

func (s *Server) formCluster(ctx context.Context) error {
	client := s.Client()
	defer client.Close()
	if err := client.Do(ctx, "cluster", "addslotsrange", 0, 16383).Err(); err != nil {
		return err
	}
	return s.currentProcess().AwaitLog(ctx, "Cluster state changed: ok", 1)
}

func (s *Server) currentProcess() *testproc.Process {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.process
}

// Address is the server's host and port.
func (s *Server) Address() string { return s.host.IP() + ":" + strconv.Itoa(s.port) }

// TLSAddress is the host and port of [Options.TLS].
func (s *Server) TLSAddress() string { return s.host.IP() + ":" + strconv.Itoa(s.tlsPort) }

// Password is the password of every user.
func (s *Server) Password() string { return s.password }

// URL returns the server's URL with the credentials of the default user, who may do everything.
func (s *Server) URL() string { return s.url("default") }

func (s *Server) url(user string) string {
	return fmt.Sprintf("redis://%s:%s@%s", user, s.password, s.Address())
}

// SetUser adds or changes a user with ACL rules, and returns its URL.
func (s *Server) SetUser(ctx context.Context, name, rules string) (string, error) {
	client := s.Client()
	defer client.Close()
	err := client.ACLSetUser(ctx, name, append([]string{"reset", "on", ">" + s.password}, strings.Fields(rules)...)...).Err()
	if err == nil {
		err = client.Do(ctx, "acl", "save").Err()
	}
	return s.url(name), err
}

// Kill ends the server like a crash.
func (s *Server) Kill() { s.currentProcess().Stop(os.Kill) }

// Freeze suspends the server. Its connections stay open.
func (s *Server) Freeze() error { return s.currentProcess().Signal(syscall.SIGSTOP) }

// Thaw ends [Server.Freeze].
func (s *Server) Thaw() error { return s.currentProcess().Signal(syscall.SIGCONT) }

// Stop shuts the server down cleanly.
func (s *Server) Stop() { s.currentProcess().Stop(os.Interrupt) }

// Close kills the server and deletes its data.
func (s *Server) Close() {
	if s.currentProcess() != nil {
		s.Kill()
	}
	_ = os.RemoveAll(s.dir)
}
