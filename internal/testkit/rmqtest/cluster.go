package rmqtest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testnet"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

// Nodes are the nodes of one cluster. Each is a [Broker] that can be killed, halted, frozen or partitioned separately.
// Call Stop only at the end, because it also stops the cluster's epmd.
type Nodes []*Broker

// Cluster starts a cluster for this test alone, and stops it when the test ends. It skips the test if the nodes would
// run in Docker, whose containers need their own network to find one another. The options are the same as for
// [Dedicated].
//
// A client connects to any node. A queue is led by the node through which it was declared.
func Cluster(t testing.TB, size int, opts Options) Nodes {
	t.Helper()
	testtier.Require(t, testtier.OwnRabbitMQ)
	if opts.Version == "" {
		opts.Version = os.Getenv(EnvVersion)
	}
	if opts.Progress == nil {
		opts.Progress = io.Discard
	}
	src, err := findSource(t.Context(), opts)
	if err != nil {
		t.Fatal(err)
	}
	native, ok := src.(native)
	if !ok {
		testtier.Optional(t, "a cluster cannot run in Docker: install the package rabbitmq-server")
	}
	hosts := make([]*testnet.Host, size)
	if opts.Partitionable {
		if hosts = opts.Hosts; hosts == nil {
			hosts = testnet.Hosts(t, size)
		}
		config := []string{"net_ticktime = 10"}
		if usesMnesia(native.version) {
			config = append(config, "cluster_partition_handling = pause_minority")
		}
		opts.Config = append(config, opts.Config...)
	}
	nodes, err := startCluster(t.Context(), native, hosts, opts)
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range nodes {
		b.cluster = nodes
		stopAtEnd(t, b)
	}
	return nodes
}

// Addresses returns the host and port of every node.
func (c Nodes) Addresses() []string {
	var list []string
	for _, b := range c {
		list = append(list, b.Address())
	}
	return list
}

// Without returns the other nodes.
func (c Nodes) Without(b *Broker) Nodes {
	return slices.DeleteFunc(slices.Clone(c), func(other *Broker) bool { return other == b })
}

// Name returns the name of a cluster's node, such as "n1@localhost".
func (b *Broker) Name() string { return b.node.name }

// Leader returns the node that leads a queue, or its last leader if the queue is down. It asks the first node that
// answers, and waits if the leader is not known yet.
func (c Nodes) Leader(t testing.TB, vhost, queue string) *Broker {
	t.Helper()
	var leader *Broker
	testkit.WaitFor(t, func() (bool, string) {
		state := "no node answers"
		for _, b := range c {
			status, body, err := b.request(context.WithoutCancel(t.Context()), http.MethodGet,
				"/api/queues/"+url.PathEscape(vhost)+"/"+url.PathEscape(queue), nil)
			if err != nil {
				continue
			}
			var q struct{ Leader, Node string } // a classic queue has no leader but a node
			if status != http.StatusOK || json.Unmarshal(body, &q) != nil {
				return false, fmt.Sprintf("asking for queue %q: status %d: %s", queue, status, body)
			}
			state = fmt.Sprintf("queue %q is led by %q at %q", queue, q.Leader, q.Node)
			for _, candidate := range c {
				if name := candidate.node.name; name == q.Leader || q.Leader == "" && name == q.Node {
					leader = candidate
					return true, ""
				}
			}
		}
		return false, state
	})
	return leader
}

// startCluster starts the nodes and waits until each has joined the others. On failure it leaves nothing behind.
func startCluster(ctx context.Context, src native, hosts []*testnet.Host, opts Options) (Nodes, error) {
	startSemaphore <- struct{}{}
	defer func() { <-startSemaphore }()
	for attempt := 1; ; attempt++ {
		nodes, err := tryCluster(ctx, src, hosts, opts)
		if err == nil {
			return nodes, nil
		}
		if attempt == startAttempts || !errors.Is(err, errPortInUse) {
			return nil, fmt.Errorf("starting a cluster of %d nodes from %s: %w", len(hosts), src, err)
		}
	}
}

func tryCluster(ctx context.Context, src native, hosts []*testnet.Host, opts Options) (cluster Nodes, err error) {
	var nodes []*node
	defer func() {
		if err == nil {
			return
		}
		for _, n := range nodes {
			err = errors.Join(err, n.close())
		}
	}()
	opts.Config = append(slices.Clone(opts.Config), "cluster_formation.peer_discovery_backend = classic_config")
	size := len(hosts)
	names := make([]string, size)
	for i, host := range hosts {
		if names[i] = nodeName(i + 1); host != nil {
			names[i] = fmt.Sprintf("n%d@%s", i+1, host.IP())
		}
		opts.Config = append(opts.Config, fmt.Sprintf("cluster_formation.classic_config.nodes.%d = %s", i+1, names[i]))
	}
	for i, host := range hosts {
		n, err := newNode(ctx, src, opts)
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, n)
		// All nodes use the first node's cookie for authentication, and its epmd port for discovery.
		first := nodes[0]
		n.name, n.cookie, n.password, n.ports.epmd = names[i], first.cookie, first.password, first.ports.epmd
		n.ports.host = host
		if err := n.configure(); err != nil {
			return nil, err
		}
	}
	if err := nodes[0].bootEpmd(ctx); err != nil {
		return nil, nodes[0].annotateStartError(err, 0)
	}
	bootErrs := make([]error, size)
	var boots sync.WaitGroup
	for i, n := range nodes {
		if n.ports.host == nil { // Otherwise boot starts an epmd in the node's namespace.
			n.epmd = nodes[0].epmd
		}
		boots.Go(func() { bootErrs[i] = n.boot(ctx) })
	}
	boots.Wait()
	if err := errors.Join(bootErrs...); err != nil {
		return nil, err
	}
	for _, n := range nodes {
		b := brokerOf(n)
		if err := errors.Join(b.awaitMembers(ctx, size), n.awaitStartup(ctx)); err != nil {
			return nil, n.annotateStartError(err, 0)
		}
		if b.version, err = b.fetchVersion(ctx); err != nil {
			return nil, err
		}
		cluster = append(cluster, b)
	}
	return cluster, nil
}

// awaitStartup waits for the end of a node's first boot. Until then, it misses the vhosts that other nodes create.
func (n *node) awaitStartup(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for {
		log, err := os.ReadFile(n.dir.file(consoleLog))
		if err != nil || bytes.Contains(log, []byte("Server startup complete")) {
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s does not finish its boot: %w", n.name, ctx.Err())
		case <-time.After(pollInterval):
		}
	}
}

// awaitMembers waits until the node sees size running nodes in its cluster.
func (b *Broker) awaitMembers(ctx context.Context, size int) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for {
		_, body, err := b.request(ctx, http.MethodGet, "/api/nodes?columns=name,running", nil)
		var members []struct {
			Name    string
			Running bool
		}
		runningNodes := 0
		if err == nil && json.Unmarshal(body, &members) == nil {
			for _, m := range members {
				if m.Running {
					runningNodes++
				}
			}
		}
		if runningNodes == size {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s sees %d running nodes of %d (last answer: %s): %w",
				b.node.name, runningNodes, size, body, ctx.Err())
		case <-ticker.C:
		}
	}
}
