package kafkatest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testnet"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
)

var errPortInUse = errors.New("another process took a port")

// node is one Java process with its directory.
type node struct {
	dir     string
	jvmArgs []string
	host    *testnet.Host

	// isAway is true from the start of a fault to its end.
	isAway atomic.Bool

	mu      sync.Mutex
	process *testproc.Process
}

func javaArgs(jars string, opts Options) []string {
	args := []string{
		"-cp", filepath.Join(jars, "*"), "-XX:-UsePerfData", "-Djava.net.preferIPv4Stack=true",
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-Dorg.slf4j.simpleLogger.log.kafka.server.KafkaRaftServer=info",
		"-Dorg.slf4j.simpleLogger.showDateTime=true", "-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS",
	}
	args = append(args, opts.jvmArgs...)
	if opts.Benchmark {
		return append(args, "-Xms1g", "-Xmx1g", "-XX:+UseParallelGC")
	}
	return append(args, "-Xms256m", "-Xmx1g", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1",
		"-XX:ReservedCodeCacheSize=128m", "-XX:+UnlockDiagnosticVMOptions", "-XX:-BytecodeVerificationRemote")
}

func (n *node) configPath() string { return filepath.Join(n.dir, "server.properties") }

// format writes the node's configuration and prepares its storage.
func (n *node) format(ctx context.Context, clusterID string, properties map[string]string) error {
	properties["log.dirs"] = filepath.Join(n.dir, "data")
	var text []byte
	for key, value := range properties {
		text = fmt.Appendf(text, "%s=%s\n", key, strings.ReplaceAll(value, "\n", `\n`))
	}
	if err := errors.Join(os.Mkdir(n.dir, 0o700), os.WriteFile(n.configPath(), text, 0o600)); err != nil {
		return err
	}
	args := slices.Concat(n.jvmArgs, []string{"kafka.tools.StorageTool", "format", "-t", clusterID, "-c", n.configPath()})
	if out, err := exec.CommandContext(ctx, "java", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("formatting Kafka's storage: %w\n%s", err, out)
	}
	return nil
}

func (n *node) start(ctx context.Context) error {
	logPath := filepath.Join(n.dir, "log")
	_ = os.Remove(logPath)
	java := slices.Concat([]string{"java"}, n.jvmArgs, []string{"kafka.Kafka", n.configPath()})
	argv := n.host.Command(java...)
	p, err := testproc.Start(logPath, argv[0], argv[1:]...)
	if err != nil {
		return err
	}
	n.mu.Lock()
	n.process = p
	n.mu.Unlock()
	err = p.AwaitLog(ctx, "Kafka Server started", 1)
	if err != nil && strings.Contains(p.Log(), "Address already in use") {
		err = errors.Join(errPortInUse, err)
	}
	return err
}

func (n *node) currentProcess() *testproc.Process {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.process
}

func (n *node) stop(signal os.Signal) {
	if p := n.currentProcess(); p != nil {
		p.Stop(signal)
	}
}
