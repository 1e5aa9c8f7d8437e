package interop_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
)

// backlog is a topic on a private NATS server. Each of its messages has three attempts.
type backlog struct {
	// file is the path of the manifest, and env is the variable that connects the command.
	file, env string
	manifest  topology.Manifest
	js        jetstream.JetStream
}

// newBacklog publishes messages to a new topic, and writes its manifest to orders.json in dir.
func newBacklog(t *testing.T, dir string, messages ...redeliver.Outgoing) backlog {
	t.Helper()
	server := natstest.New(t, natstest.Options{})
	b := backlog{file: filepath.Join(dir, "orders.json"), env: "REDELIVER_NATS_URL=" + server.URL()}
	_, b.js = server.Connect(t)
	b.manifest = server.Provision(t, natstopology.Spec{
		Names: topology.Names{Topic: "orders"}, DeadLetterQueue: "orders-dlq",
		Retry: topology.RetryPolicy{MaxRetries: 2, Delays: []time.Duration{100 * time.Millisecond}},
	})
	text, err := json.Marshal(b.manifest)
	testkit.Must(t, err)
	testkit.Must(t, os.WriteFile(b.file, text, 0o644))
	m, err := redeliver.LoadManifest(b.file)
	testkit.Must(t, err)
	publisher, err := nats.OpenPublisher(t.Context(), nats.Config{URL: server.URL(), Manifest: m})
	testkit.Must(t, err)
	defer publisher.Close()
	for _, message := range messages {
		testkit.Must(t, publisher.Publish(t.Context(), message))
	}
	return b
}

// drain waits until the work queue is empty, stops the sidecar, and checks the number of dead letters.
func (b backlog) drain(t *testing.T, sidecar *testproc.Process, limit time.Duration, dead int) {
	t.Helper()
	count := func(name string) int {
		stream, err := b.js.Stream(t.Context(), name)
		testkit.Must(t, err)
		return int(stream.CachedInfo().State.Msgs)
	}
	for end := time.Now().Add(limit); count(b.manifest.WorkQueue.Name) > 0 && time.Now().Before(end); {
		time.Sleep(100 * time.Millisecond)
	}
	sidecar.Stop(syscall.SIGTERM)
	if left, got := count(b.manifest.WorkQueue.Name), count("orders-dlq"); left != 0 || got != dead {
		t.Errorf("the broker has %d messages and %d dead letters, want 0 and %d", left, got, dead)
	}
}

// checkGroups checks that "dlq summary" shows one group for each cause.
func (b backlog) checkGroups(t *testing.T, causes []string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), tftest.CommandBinary(t), "dlq", "summary", b.file, "--output", "json")
	cmd.Env = []string{b.env}
	out, err := cmd.Output()
	testkit.Must(t, err)
	var s ops.Summary
	testkit.Must(t, json.Unmarshal(out, &s))
	for _, g := range s.Groups {
		t.Logf("dlq summary: %s", g.Example)
	}
	for _, cause := range causes {
		hasCause := func(g ops.Group) bool { return strings.Contains(g.Error, cause) }
		if len(s.Groups) != len(causes) || !slices.ContainsFunc(s.Groups, hasCause) {
			t.Errorf("want %d groups, and one for %q", len(causes), cause)
		}
	}
}

// serve runs a process until the test ends. args are its only variables, as NAME=VALUE, and then its command line.
func serve(t *testing.T, args ...string) *testproc.Process {
	t.Helper()
	p, err := testproc.Start(filepath.Join(t.TempDir(), "log"), "env", append([]string{"-i"}, args...)...)
	testkit.Must(t, err)
	t.Cleanup(func() {
		p.Stop(syscall.SIGTERM)
		if t.Failed() {
			t.Log(p.Log())
		}
	})
	return p
}
