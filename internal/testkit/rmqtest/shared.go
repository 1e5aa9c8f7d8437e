package rmqtest

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

// These environment variables describe the shared broker to tests. The withbroker command sets all three.
const (
	// EnvAMQPURL is the shared broker's AMQP URL, with an administrator's credentials.
	EnvAMQPURL = "REDELIVER_TEST_AMQP_URL"
	// EnvManagementURL is the address of its management API, with the same credentials.
	EnvManagementURL = "REDELIVER_TEST_MANAGEMENT_URL"
	// EnvVersion is the RabbitMQ release series that Dedicated starts, such as "4.3". It is the shared broker's series.
	EnvVersion = "REDELIVER_TEST_BROKER_VERSION"
)

// Shared returns the broker that the environment names. All tests use it concurrently: call [VHost] for isolation, and
// use [Dedicated] for anything that would affect other tests.
func Shared(t testing.TB) *Broker {
	t.Helper()
	testtier.Require(t, testtier.RabbitMQ)
	b, err := brokerFromURLs(os.Getenv(EnvAMQPURL), os.Getenv(EnvManagementURL))
	if err != nil {
		t.Fatal(err)
	}
	if b.version, err = b.fetchVersion(t.Context()); err != nil {
		t.Fatal(err)
	}
	return b
}

// brokerFromURLs returns the Broker for a node that another process started.
func brokerFromURLs(amqpURL, managementURL string) (*Broker, error) {
	amqp, err := parseBrokerURL(EnvAMQPURL, amqpURL, "amqp")
	if err != nil {
		return nil, err
	}
	management, err := parseBrokerURL(EnvManagementURL, managementURL, "http")
	if err != nil {
		return nil, err
	}
	password, _ := management.User.Password()
	b := newBroker(amqp.Host, management.Host, management.User.Username(), password)
	b.amqp.User = amqp.User
	return b, nil
}

func parseBrokerURL(name, raw, scheme string) (*url.URL, error) {
	u, err := url.Parse(raw)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", name, err)
	}
	if u.Scheme != scheme || u.Host == "" || u.User == nil {
		return nil, fmt.Errorf("reading %s: want %s://USER:PASSWORD@HOST:PORT, got %s", name, scheme, u.Redacted())
	}
	return u, nil
}

// Dedicated starts a node for this test alone, and stops it when the test ends. opts.Version defaults to the shared
// broker's series, so that one run tests one version.
func Dedicated(t testing.TB, opts Options) *Broker {
	t.Helper()
	testtier.Require(t, testtier.OwnRabbitMQ)
	if opts.Version == "" {
		opts.Version = os.Getenv(EnvVersion)
	}
	b, err := Start(t.Context(), opts)
	if err != nil {
		t.Fatal(err)
	}
	stopAtEnd(t, b)
	return b
}

// AtLeast returns a broker of the given series, such as "4.3", or newer. If the shared broker is too old, it starts a
// dedicated node. If that would need a build or a download, it skips the test; CI runs it on the newest series.
func AtLeast(t testing.TB, series string) *Broker {
	t.Helper()
	if b := Shared(t); HasVersion(b, series) {
		return b
	}
	if !isAvailableLocally(t.Context(), series) {
		testtier.Optional(t, fmt.Sprintf("RabbitMQ %s is missing: set RABBITMQ=%[1]s", series))
	}
	return Dedicated(t, Options{Version: series})
}

// stopAtEnd stops a node when the test ends, and shows the end of its log if the test failed.
func stopAtEnd(t testing.TB, b *Broker) {
	t.Helper()
	n := b.node
	t.Cleanup(func() {
		if t.Failed() && !b.isStopped() {
			t.Logf("--- end of the log of %s ---\n%s", n.name, n.logTail())
		}
		if err := b.Stop(); err != nil {
			t.Errorf("stopping %s: %v", n.name, err)
		}
	})
}

// Request does one request to the broker's management API as the administrator, with a JSON body unless that is nil.
// The path begins with "/api/" and is sent as it is, so that names in it have to be percent-encoded. Request returns
// any HTTP status; only a broken connection fails the test.
func Request(t testing.TB, b *Broker, method, path string, body any) (status int, response []byte) {
	t.Helper()
	// The request ignores cancellation, because cleanups also call it, and they run after the test's context has ended.
	status, response, err := b.request(context.WithoutCancel(t.Context()), method, path, body)
	if err != nil {
		t.Fatal(err)
	}
	return status, response
}

// mustRequest is Request for a test's preparations, which have to succeed.
func mustRequest(t testing.TB, b *Broker, method, path string, body any) {
	t.Helper()
	if status, response := Request(t, b, method, path, body); status >= http.StatusMultipleChoices {
		t.Fatalf("%s %s: status %d: %s", method, path, status, response)
	}
}
