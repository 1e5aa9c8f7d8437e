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

// VHost is a virtual host of a test's own.
type VHost struct {
	t      testing.TB
	broker *rmqtest.Broker
	name   string
}

// NewVHost makes one on the shared broker. Without a broker it skips the test.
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
	// The examples' module lacks the command's dependencies, so the command runs in this one.
	_, self, _, _ := runtime.Caller(0)
	up := exec.CommandContext(v.t.Context(), "go", "run", "../../../cmd/redeliver", "dev", "up", "-")
	up.Dir, up.Stdin = filepath.Dir(self), bytes.NewReader(manifest.Encode())
	up.Env = append(up.Environ(), "REDELIVER_RABBITMQ_ENDPOINTS="+v.broker.ManagementURL(),
		"REDELIVER_RABBITMQ_USERNAME="+v.broker.Username(), "REDELIVER_RABBITMQ_PASSWORD="+v.broker.Password())
	if out, err := up.CombinedOutput(); err != nil {
		v.t.Fatalf("redeliver dev up: %v\n%s", err, out)
	}
	return path
}

// URL is the broker's for a user that may read the queues that match and nothing
// else; the vhost is in the manifest.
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

// WaitDepth waits until a queue has so many messages.
func (v *VHost) WaitDepth(queue string, want int) {
	v.t.Helper()
	rmqtest.WaitDepth(v.t, v.broker, v.name, queue, want)
}
