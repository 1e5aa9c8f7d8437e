package rmqprovider_test

import (
	"encoding/json"
	"errors"
	"testing"

	"github.com/rabbitmq/amqp091-go"
)

// payments is this test's name for the vhost "payments" of the examples, and the prefix of its users.
func (b *bundle) payments() string { return b.vhost + "-pay" }

// service is this test's name for the user "payments-service" of the examples.
func (b *bundle) service() string { return b.payments() + "-service" }

// accessLine is a working directory with a configuration that uses the names of the examples.
func (b *bundle) accessLine(config string) *commandLine {
	b.t.Helper()
	c := b.commandLine("")
	c.Configure(b.provider + c.WithOwnAccess(b.broker, b.payments(), config))
	return c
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
