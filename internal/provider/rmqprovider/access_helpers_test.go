package provider

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

const servicePassword = "first-s3cret"

// payments is this test's name for the vhost "payments" of the examples, and the prefix of its users.
func (b *bundle) payments() string { return b.vhost + "-pay" }

// service is this test's name for the user "payments-service" of the examples.
func (b *bundle) service() string { return b.payments() + "-service" }

var beforeWriteOnly = regexp.MustCompile(`^\w+ v1\.(8|9|10)\.`)

// withOwnAccess renames the vhost and the user in a configuration, sets the password, and deletes both when the test ends.
func (c *commandLine) withOwnAccess(config string) string {
	b := c.b
	b.t.Helper()
	if strings.Contains(config, "password_wo") && beforeWriteOnly.MatchString(c.must("version")) {
		b.t.Skip("write-only attributes need Terraform or OpenTofu 1.11")
	}
	b.t.Cleanup(func() {
		rmqtest.Request(b.t, b.broker, "DELETE", "/api/vhosts/"+b.payments(), nil)
		rmqtest.Request(b.t, b.broker, "DELETE", "/api/users/"+b.service(), nil)
	})
	c.env = append(c.env, "TF_VAR_service_password="+servicePassword)
	const label = `"payments" {` // of a resource, which keeps its address
	return strings.NewReplacer(label, label, `"payments`, `"`+b.payments()).Replace(config)
}

// accessLine is a working directory with a configuration that uses the names of the examples.
func (b *bundle) accessLine(config string) *commandLine {
	b.t.Helper()
	c := b.commandLine("")
	c.configure(b.provider + c.withOwnAccess(config))
	return c
}

// edit replaces a text in the configuration.
func (c *commandLine) edit(from, to string) {
	c.b.t.Helper()
	text := c.read("main.tf")
	if !strings.Contains(text, from) {
		c.b.t.Fatalf("%q is not in\n%s", from, text)
	}
	c.write("main.tf", strings.Replace(text, from, to, 1))
}

func (c *commandLine) read(name string) string {
	c.b.t.Helper()
	text, err := os.ReadFile(filepath.Join(c.dir, name))
	if err != nil {
		c.b.t.Fatal(err)
	}
	return string(text)
}

// mustLogIn checks whether the service's user can connect to a vhost with a password.
func (b *bundle) mustLogIn(vhost, password string, want bool) {
	b.t.Helper()
	conn, err := amqp091.Dial(b.broker.AMQPURLAs(vhost, b.service(), password))
	if err == nil {
		conn.Close()
	}
	if want && err != nil || !want && !errors.Is(err, amqp091.ErrCredentials) {
		b.t.Errorf("logging in with %q: %v, want success: %t", password, err, want)
	}
}

// liveAccess has the fields of a vhost, a user and permissions.
type liveAccess struct {
	Description            string
	Tags                   []string
	DefaultQueueType       string `json:"default_queue_type"`
	Protected              bool   `json:"protected_from_deletion"`
	Configure, Write, Read string
}

// access reads a vhost, a user or permissions; format is as for [bundle.request].
func (b *bundle) access(format string) (live liveAccess) {
	b.t.Helper()
	if err := json.Unmarshal(b.request("GET", format, nil), &live); err != nil {
		b.t.Fatal(err)
	}
	return live
}

// The formats of this test's own objects for [bundle.request].
const (
	paymentsVHost      = "vhosts/%s-pay"
	serviceUser        = "users/%s-pay-service"
	servicePermissions = "permissions/%[1]s/%[1]s-pay-service"
)

func mustEqual[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}
