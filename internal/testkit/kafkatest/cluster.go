// Package kafkatest runs Apache Kafka on loopback for tests, demos and benchmarks. A node takes seconds to start, so
// tests use [Shared] with their own topics and groups, unless they kill or reconfigure a node.
//
// Every cluster enforces ACLs, and creates no topic by itself. Its plaintext listener makes each client a super user.
package kafkatest

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testcert"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testnet"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
)

// Oldest is the oldest supported version, for [Options.Version].
const Oldest = "oldest"

// Options configure a cluster.
type Options struct {
	// Nodes is the number of nodes, 1 by default. Their ids start at 1. With three, a topic has three replicas by
	// default and needs two in sync.
	Nodes int
	// Version is a version of Kafka, [Oldest], or "" for the version that scripts/kafka.sh selects.
	Version string
	// TLS adds the listeners [TLS] and [SASLTLS] with this certificate.
	TLS *testcert.Pair
	// MutualTLS makes those listeners demand the same certificate of clients.
	MutualTLS bool
	// Properties adds or overrides entries of server.properties.
	Properties map[string]string
	// Benchmark gives Java its optimizing compiler and a large heap. The default uses less CPU.
	Benchmark bool
	// Partitionable makes [New] give each node a network namespace, for [Cluster.Partition].
	Partitionable bool

	hosts []*testnet.Host
	// jvmArgs are further arguments for Java.
	jvmArgs []string
}

// Listener is a way to connect.
type Listener string

// The listeners. On Plaintext and TLS every client is a super user.
const (
	Plaintext  Listener = "PLAINTEXT"
	SASL       Listener = "SASL_PLAINTEXT"
	TLS        Listener = "SSL"
	SASLTLS    Listener = "SASL_SSL"
	controller Listener = "CONTROLLER"
)

// Cluster is one or more nodes, each a broker and a controller.
type Cluster struct {
	addresses map[Listener][]string
	// dir and nodes are empty if another process owns the cluster.
	dir   string
	nodes []*node
	// cleanupPipe is a pipe to a shell that deletes the data when the pipe is closed.
	cleanupPipe io.Closer
}

// Start starts a cluster and waits until it can serve a consumer group.
func Start(ctx context.Context, opts Options) (*Cluster, error) {
	if opts.MutualTLS && opts.TLS == nil {
		return nil, errors.New("MutualTLS needs a certificate: set TLS too")
	}
	jars, err := install(ctx, opts.Version)
	if err != nil {
		return nil, err
	}
	opts.jvmArgs = []string{"-XX:SharedArchiveFile=" + archiveOf(jars)}
	return startFrom(ctx, jars, opts)
}

func startFrom(ctx context.Context, jars string, opts Options) (*Cluster, error) {
	for attempt := 0; ; attempt++ {
		c := &Cluster{addresses: map[Listener][]string{}}
		err := c.start(ctx, jars, opts)
		if err == nil {
			return c, nil
		}
		c.Close()
		if attempt == 3 || !errors.Is(err, errPortInUse) {
			return nil, err
		}
	}
}

func (c *Cluster) start(ctx context.Context, jars string, opts Options) error {
	count, listeners := max(opts.Nodes, 1), []Listener{Plaintext, SASL, controller}
	if opts.TLS != nil {
		listeners = append(listeners, TLS, SASLTLS)
	}
	if opts.hosts == nil {
		opts.hosts = make([]*testnet.Host, count)
	}
	ports, err := testproc.Ports(count * len(listeners))
	if err != nil {
		return err
	}
	for i, port := range ports {
		listener := listeners[i/count]
		c.addresses[listener] = append(c.addresses[listener], opts.hosts[i%count].IP()+":"+strconv.Itoa(port))
	}
	if c.dir, err = os.MkdirTemp("", "redeliver-kafka-"); err != nil {
		return err
	}
	clusterID := rand.Text()[:21] + "A" // 16 bytes in base64
	group, startCtx := errgroup.WithContext(ctx)
	for i := range count {
		n := &node{dir: filepath.Join(c.dir, strconv.Itoa(i+1)), jvmArgs: javaArgs(jars, opts), host: opts.hosts[i]}
		c.nodes = append(c.nodes, n)
		group.Go(func() error {
			if err := n.format(startCtx, clusterID, c.properties(i, opts)); err != nil {
				return err
			}
			return n.start(startCtx)
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	return c.prepare(ctx)
}

// Addresses returns the addresses of a listener, in the order of the nodes.
func (c *Cluster) Addresses(l Listener) []string { return append([]string(nil), c.addresses[l]...) }

// Address is the plaintext addresses, separated by commas.
func (c *Cluster) Address() string { return strings.Join(c.addresses[Plaintext], ",") }

// Nodes is the number of nodes.
func (c *Cluster) Nodes() int { return len(c.addresses[Plaintext]) }

// Config returns settings that connect as a super user, without TLS and SASL.
func (c *Cluster) Config() kafkaapi.Config { return kafkaapi.Config{Brokers: c.Addresses(Plaintext)} }

// Log is the output of a node since its last start.
func (c *Cluster) Log(id int32) string { return c.node(id).currentProcess().Log() }

func (c *Cluster) node(id int32) *node {
	if len(c.nodes) == 0 {
		panic("kafkatest: other tests use the shared cluster; start one with New")
	}
	return c.nodes[id-1]
}

// Close kills the nodes and deletes their data.
func (c *Cluster) Close() {
	for _, n := range c.nodes {
		n.stop(os.Kill)
	}
	_ = os.RemoveAll(c.dir)
}
