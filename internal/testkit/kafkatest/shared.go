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

// Environ is the variables that make this cluster the shared one of other processes, as NAME=value.
func (c *Cluster) Environ() []string {
	return []string{EnvBrokers + "=" + c.Address(), EnvSASLBrokers + "=" + strings.Join(c.addresses[SASL], ",")}
}

// StartShared starts a cluster for many tests. No test kills its nodes, so they may be slow without being fenced.
func StartShared(ctx context.Context, nodes int) (*Cluster, error) {
	return Start(ctx, Options{Nodes: nodes, Properties: map[string]string{"broker.session.timeout.ms": "60000"}})
}

var shared = sync.OnceValues(func() (*Cluster, error) {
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
	// No test knows that it is the last. A shell deletes the data after this process; a node without its data ends.
	cleaner := exec.CommandContext(ctx, "sh", "-c", `trap '' INT; read -r _; sleep 1; rm -rf "$0"`, c.dir)
	lifeline, err := cleaner.StdinPipe()
	if err == nil {
		err = cleaner.Start()
	}
	return &Cluster{addresses: c.addresses, lifeline: lifeline}, err
})
