// Package exampletest gives the tests of examples/consumer a vhost, a manifest and a user with few permissions.
package exampletest

import (
	"bytes"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// VHost is a virtual host that belongs to one test.
type VHost struct {
	t      testing.TB
	broker *rmqtest.Broker
	name   string
}

// NewVHost creates a virtual host on the shared broker. Without a broker it skips the test.
func NewVHost(t testing.TB) *VHost {
	t.Helper()
	b := rmqtest.Shared(t)
	return &VHost{t, b, rmqtest.VHost(t, b)}
}

// Topic provisions a topic with a dead-letter queue and a retry policy of a few
// milliseconds, and writes its manifest to a file.
func (v *VHost) Topic(name string) (manifestPath string) {
	v.t.Helper()
	spec := rmqtopology.Spec{
		Identity:        rmqtopology.Identity{Topic: name, VHost: v.name},
		DeadLetterQueue: name + "-dlq",
		Retry:           topology.RetryPolicy{MaxRetries: 2, Delays: []time.Duration{20 * time.Millisecond}},
	}
	manifest, err := spec.Manifest()
	if err != nil {
		v.t.Fatal(err)
	}
	path := filepath.Join(v.t.TempDir(), name+".manifest.json")
	if err := os.WriteFile(path, manifest.Encode(), 0o600); err != nil {
		v.t.Fatal(err)
	}
	// The examples' module lacks the command's dependencies, so the command runs in the root module.
	_, thisFile, _, _ := runtime.Caller(0)
	devUp := exec.CommandContext(v.t.Context(), "go", "run", "../../../cmd/redeliver", "dev", "up", "-")
	devUp.Dir, devUp.Stdin = filepath.Dir(thisFile), bytes.NewReader(manifest.Encode())
	devUp.Env = append(devUp.Environ(), "REDELIVER_RABBITMQ_ENDPOINTS="+v.broker.ManagementURL(),
		"REDELIVER_RABBITMQ_USERNAME="+v.broker.Username(), "REDELIVER_RABBITMQ_PASSWORD="+v.broker.Password())
	if out, err := devUp.CombinedOutput(); err != nil {
		v.t.Fatalf("redeliver dev up: %v\n%s", err, out)
	}
	return path
}

// URL returns the broker's URL for a user that may only read the queues that match the pattern. The URL has no vhost,
// because the manifest names it.
func (v *VHost) URL(queues string) string {
	v.t.Helper()
	return v.url("^$", queues)
}

// PublisherURL is the broker's URL for a user that may only publish to topics without bindings.
func (v *VHost) PublisherURL() string {
	v.t.Helper()
	return v.url(`^amq\.default$`, "^$")
}

func (v *VHost) url(write, read string) string {
	v.t.Helper()
	user, password := rmqtest.User(v.t, v.broker, v.name, "^$", write, read)
	u, err := url.Parse(v.broker.AMQPURLAs(v.name, user, password))
	if err != nil {
		v.t.Fatal(err)
	}
	u.Path, u.RawPath = "", ""
	return u.String()
}

// Publish publishes messages to a queue.
func (v *VHost) Publish(queue string, msgs ...amqp091.Publishing) {
	v.t.Helper()
	rmqtest.Publish(v.t, v.broker, v.name, "", queue, msgs...)
}

// WaitDepth waits until a queue has want messages.
func (v *VHost) WaitDepth(queue string, want int) {
	v.t.Helper()
	rmqtest.WaitDepth(v.t, v.broker, v.name, queue, want)
}
