package dev

import (
	"bufio"
	"strings"
	"sync"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
)

// behind makes the command reach the broker through a new port, under a host name. Like a container's port, the proxy
// closes connections until it has a target.
func (f *fixture) behind(host string) *tcpproxy.Proxy {
	p := tcpproxy.New(f.T, "", nil)
	address := strings.Replace(p.Address(), "127.0.0.1", host, 1)
	f.SetEnv(strings.Fields(strings.ReplaceAll(strings.Join(f.env, " "), f.address, address))...)
	return p
}

func onEachBroker(t *testing.T, test func(*fixture)) {
	t.Helper()
	for name, on := range map[string]func(*testing.T) (*fixture, spec){
		"rabbitmq": func(t *testing.T) (*fixture, spec) { t.Helper(); return onRabbitMQ(t) },
		"sqs":      func(t *testing.T) (*fixture, spec) { t.Helper(); return onSQS(t, "fauxqs") },
		"nats":     func(t *testing.T) (*fixture, spec) { t.Helper(); return onNATS(t, "") },
		"redis":    func(t *testing.T) (*fixture, spec) { t.Helper(); return onRedis(t) },
		"kafka":    func(t *testing.T) (*fixture, spec) { t.Helper(); return onKafka(t) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f, s := on(t)
			f.save("a", s)
			test(f)
		})
	}
}

func TestAHostNameNeedsTheFlag(t *testing.T) {
	t.Parallel()
	onEachBroker(t, func(f *fixture) {
		p := f.behind("compose-broker")
		p.SetTarget(f.address)
		out := f.Run("dev up a", 2, "compose-broker:", "not loopback", "--allow-remote")
		if n := p.Accepted(); n > 0 || strings.Contains(out, lookedUp) {
			f.T.Errorf("the refusal made %d connections, and printed:\n%s", n, out)
		}
		f.Run("dev up a --allow-remote", 0, lookedUp, "created ")
	})
}

func TestUpWaitsForTheBroker(t *testing.T) {
	t.Parallel()
	onEachBroker(t, func(f *fixture) {
		p := f.behind("localhost")
		cmd := f.Command("dev up a --wait-for-broker 5m")
		stderr, err := cmd.StderrPipe()
		f.Must(err)
		f.Must(cmd.Start())
		for lines := bufio.NewScanner(stderr); lines.Scan(); {
			if f.T.Log(lines.Text()); strings.HasPrefix(lines.Text(), "Waiting up to 5m") {
				p.SetTarget(f.address)
			}
		}
		f.Must(cmd.Wait())
		p.Close()
		f.Run("dev up a --wait-for-broker 0s", 2, "not ready within")
	})
}

func TestEveryAddressCounts(t *testing.T) {
	t.Parallel()
	f, s := onRedis(t)
	f.save("redis", s)
	n, orders := onNATS(t, "")
	f.save("nats", orders)
	named := func(f *fixture) string { return f.address + "," + strings.Replace(f.address, "127.0.0.1", "other", 1) }
	f.Run("dev up redis --redis-url redis+sentinel://"+named(f)+"/main", 2, "other:", "not loopback")
	f.Run("dev up redis nats --nats-url nats://"+named(n), 2, "other:", "not loopback")
	f.Run("verify redis", 1, "missing")
	if out := f.Run("dev up nats --nats-url nats://"+n.address, 2, "password"); strings.Contains(out, "Waiting") {
		t.Errorf("a refused login was repeated: %s", out)
	}
}

// Each service of a Compose file may run its own "dev up".
func TestConcurrentRuns(t *testing.T) {
	t.Parallel()
	onEachBroker(t, func(f *fixture) {
		var runs sync.WaitGroup
		for range 3 {
			cmd := f.Command("dev up a")
			runs.Go(func() {
				if out, err := cmd.CombinedOutput(); err != nil {
					f.T.Errorf("%v: %s", err, out)
				}
			})
		}
		runs.Wait()
	})
}
