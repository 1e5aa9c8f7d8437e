package kafkatest

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"sync"
)

// The variables that name a running cluster for [Shared]. The command withkafka sets them.
const (
	EnvBrokers     = "REDELIVER_TEST_KAFKA_BROKERS"
	EnvSASLBrokers = "REDELIVER_TEST_KAFKA_SASL_BROKERS"
)

// Environ returns the variables, as NAME=value, that make [Shared] return this cluster in other processes.
func (c *Cluster) Environ() []string {
	return []string{EnvBrokers + "=" + c.Address(), EnvSASLBrokers + "=" + strings.Join(c.addresses[SASL], ",")}
}

// StartShared starts a cluster for many tests. No test kills its nodes, so it sets a long broker session timeout, which
// keeps the controller from fencing a slow node.
func StartShared(ctx context.Context, nodes int) (*Cluster, error) {
	return Start(ctx, Options{Nodes: nodes, Properties: map[string]string{"broker.session.timeout.ms": "60000"}})
}

var sharedCluster = sync.OnceValues(func() (*Cluster, error) {
	if brokers := os.Getenv(EnvBrokers); brokers != "" {
		return &Cluster{addresses: map[Listener][]string{
			Plaintext: strings.Split(brokers, ","), SASL: strings.Split(os.Getenv(EnvSASLBrokers), ","),
		}}, nil
	}
	ctx := context.Background()
	c, err := StartShared(ctx, 1)
	if err != nil {
		return nil, err
	}
	// No test knows that it is the last, so a shell deletes the data after this process exits. A node stops when its
	// data is gone.
	cleaner := exec.CommandContext(ctx, "sh", "-c", `trap '' INT; read -r _; sleep 1; rm -rf "$0"`, c.dir)
	cleanupPipe, err := cleaner.StdinPipe()
	if err == nil {
		err = cleaner.Start()
	}
	return &Cluster{addresses: c.addresses, cleanupPipe: cleanupPipe}, err
})
