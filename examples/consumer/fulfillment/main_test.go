//go:build unix

package main

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/exampletest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
)

// asService makes the test's program run the service, so that it can get real signals.
const asService = "REDELIVER_TEST_AS_SERVICE"

const token = "the-operators-token"

func TestMain(m *testing.M) {
	if os.Getenv(asService) != "" {
		main()
		return
	}
	m.Run()
}

func TestServiceStartsBeforeItsBroker(t *testing.T) {
	t.Parallel()
	vhost := exampletest.NewVHost(t)
	flags := []string{"-orders", vhost.Topic("orders"), "-shipments", vhost.Topic("shipments")}
	broker, err := url.Parse(vhost.ServiceURL("^orders$"))
	testkit.Must(t, err)

	password, _ := broker.User.Password()
	flags = append(flags, "-user", broker.User.Username())
	flags = append(flags, "-password-file", secretFile(t, password), "-token-file", secretFile(t, token))
	broker.User = nil

	proxy := tcpproxy.New(t, broker.Host, nil)
	amqpURL := proxy.Rewrite(broker.String())
	proxy.SetTarget("")

	s := start(t, amqpURL, flags)
	testkit.WaitFor(t, func() (bool, string) { return proxy.Accepted() > 1, "the service has not tried twice" })
	s.await("/livez", "^200")
	s.await("/readyz", "^503.*starting")
	s.await("/metrics", "^200")

	interrupted := start(t, amqpURL, flags)
	interrupted.await("/livez", "^200")
	interrupted.stop()

	proxy.SetTarget(broker.Host)
	s.await("/readyz", "^200")
	s.await("/retries", "^200.*orders")

	vhost.Publish("orders", amqp091.Publishing{Body: []byte(`{"id": "1"}`)}, amqp091.Publishing{Body: []byte(`{}`)})
	s.await("/metrics", `redeliver_acked_total{.*"orders".*} 1\n`)
	s.await("/metrics", `redeliver_dead_lettered_total{.*"orders".*} 1\n`)
	s.await("/metrics", `redeliver_published_total{.*"shipments".*} 1\n`)

	s.stop()
	vhost.WaitDepth("orders", 0)
	vhost.WaitDepth("orders-dlq", 1)
	vhost.WaitDepth("shipments", 1)
}

func secretFile(t *testing.T, secret string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "secret")
	testkit.Must(t, os.WriteFile(name, []byte(secret+"\n"), 0o600))
	return name
}

type service struct {
	t       *testing.T
	cmd     *exec.Cmd
	address string
}

func start(t *testing.T, amqpURL string, flags []string) service {
	t.Helper()
	ports, err := testproc.Ports(1)
	testkit.Must(t, err)
	address := fmt.Sprint("127.0.0.1:", ports[0])

	cmd := exec.CommandContext(t.Context(), os.Args[0], append([]string{"-listen", address}, flags...)...)
	cmd.Env = append(cmd.Environ(), asService+"=1", "AMQP_URL="+amqpURL)
	cmd.Stderr = t.Output()
	testkit.Must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the test's context kills it

	return service{t, cmd, address}
}

// await waits until a path's status and body match a pattern.
func (s service) await(path, pattern string) {
	s.t.Helper()
	request, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, "http://"+s.address+path, nil)
	testkit.Must(s.t, err)
	request.Header.Set("Authorization", "Bearer "+token)

	testkit.WaitFor(s.t, func() (bool, string) {
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return false, err.Error()
		}
		defer response.Body.Close()

		body, err := io.ReadAll(response.Body)
		answer := response.Status + " " + string(body)
		return err == nil && regexp.MustCompile(pattern).MatchString(answer), answer
	})
}

// stop expects the exit code 0 after SIGTERM.
func (s service) stop() {
	s.t.Helper()
	testkit.Must(s.t, s.cmd.Process.Signal(syscall.SIGTERM))
	testkit.Must(s.t, s.cmd.Wait())
}
