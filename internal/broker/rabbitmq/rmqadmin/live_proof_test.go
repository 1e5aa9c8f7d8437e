package rmqadmin

import (
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// TestLiveSafeDeleteWhenCountsAreOld: operators raise the interval at which quorum queues count, and no API reports it.
func TestLiveSafeDeleteWhenCountsAreOld(t *testing.T) {
	t.Parallel()
	b := rmqtest.Dedicated(t, rmqtest.Options{DefaultStatistics: true, Settings: []string{"quorum_tick_interval 20000"}})
	t.Run("empty", func(t *testing.T) { deleteWithoutNewCounts(t, b) })
	for _, way := range []string{"found", "statistics"} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			c, vhost := liveClient(t, b, nil), rmqtest.VHost(t, b)
			if way == "statistics" {
				withoutAMQP(c)
			}
			makeQueue(t, c, vhost, "q", rmqtopology.Quorum, nil)
			makeQueue(t, c, vhost, "taken", rmqtopology.Quorum, nil)
			waitKnown(t, c, vhost, "taken")
			rmqtest.Publish(t, b, vhost, "", "q", amqp091.Publishing{}, amqp091.Publishing{}, amqp091.Publishing{})
			result, err := c.SafeDelete(t.Context(), SafeDelete{VHost: vhost, Queues: []string{"q"}})
			_ = wantRefused(t, result, err, "q")
			if n := rmqtest.Depth(t, b, vhost, "q"); n != 3 {
				t.Errorf("%d messages are left", n)
			}
			rmqtest.Publish(t, b, vhost, "", "taken", amqp091.Publishing{})
			if _, ok, err := rmqtest.Channel(t, b, vhost).Get("taken", false); !ok || err != nil {
				t.Fatal(ok, err)
			}
			result, err = c.SafeDelete(t.Context(), SafeDelete{VHost: vhost, Queues: []string{"taken"}})
			_ = wantRefused(t, result, err, "taken")
		})
	}
}

// deleteWithoutNewCounts: an exact count needs no wait, with a configured or a discovered AMQP endpoint.
func deleteWithoutNewCounts(t *testing.T, b *rmqtest.Broker) {
	t.Parallel()
	for name, change := range map[string]func(*Config){"configured": withAMQP(t, b), "found": nil} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, vhost := liveClient(t, b, change), rmqtest.VHost(t, b)
			makeQueue(t, c, vhost, "dlq", rmqtopology.Quorum, nil)
			makeQueue(t, c, vhost, "work", rmqtopology.Quorum, keepsDeadLetters("dlq"))
			makeQueue(t, c, vhost, "hold", rmqtopology.Quorum, keepsDeadLetters("work"))

			forbidCountWaits(t, c)
			testkit.Must(t, second(c.SafeDelete(t.Context(), SafeDelete{
				VHost: vhost, Queues: []string{"work"}, AlsoEmpty: []string{"hold"},
			})))
			testkit.Must(t, second(c.SafeDelete(t.Context(), SafeDelete{VHost: vhost, Queues: []string{"hold"}})))
			testkit.Must(t, second(c.SafeDelete(t.Context(), SafeDelete{VHost: vhost, Queues: []string{"dlq"}})))
		})
	}
}

// TestLiveSafeDeleteWithoutStatistics: no count is known to be new, so only an exact count is evidence.
func TestLiveSafeDeleteWithoutStatistics(t *testing.T) {
	t.Parallel()
	b := rmqtest.Dedicated(t, rmqtest.Options{DefaultStatistics: true, Config: []string{"management_agent.disable_metrics_collector = true"}})
	vhost := rmqtest.VHost(t, b)
	alone, exact := liveClient(t, b, nil), liveClient(t, b, withAMQP(t, b))
	withoutAMQP(alone)
	for _, queue := range []string{"empty", "full", "consumed"} {
		makeQueue(t, exact, vhost, queue, rmqtopology.Quorum, keepsDeadLetters("empty"))
	}
	makeQueue(t, exact, vhost, "classic", rmqtopology.Classic, nil)
	rmqtest.Publish(t, b, vhost, "", "full", amqp091.Publishing{})
	result, err := alone.SafeDelete(t.Context(), SafeDelete{VHost: vhost, Queues: []string{"full"}})
	_ = wantRefused(t, result, err, "full")
	result, err = alone.SafeDelete(t.Context(), SafeDelete{VHost: vhost, Queues: []string{"empty"}})
	_ = wantRefused(t, result, err, "empty")
	if !strings.Contains(err.Error(), "keeps no statistics") || !strings.Contains(err.Error(), "set the provider's rabbitmq.amqp_endpoints") {
		t.Error(err)
	}
	testkit.Must(t, second(alone.SafeDelete(t.Context(), SafeDelete{VHost: vhost, Queues: []string{"classic"}})))

	result, err = exact.SafeDelete(t.Context(), SafeDelete{VHost: vhost, Queues: []string{"full"}})
	_ = wantRefused(t, result, err, "full")
	testkit.Must(t, second(rmqtest.Channel(t, b, vhost).Consume("consumed", "", false, false, false, false, nil)))
	result, err = exact.SafeDelete(t.Context(), SafeDelete{VHost: vhost, Queues: []string{"consumed"}})
	_ = wantRefused(t, result, err, "consumed")
	if !strings.Contains(err.Error(), "stop the queue's consumers") {
		t.Error(err)
	}
	testkit.Must(t, second(exact.SafeDelete(t.Context(), SafeDelete{VHost: vhost, Queues: []string{"empty"}})))
}

// TestLiveAMQPOfAnotherBroker: two brokers of one host have the same cluster name, user and queues, and the port that is found
// leads to the wrong one.
func TestLiveAMQPOfAnotherBroker(t *testing.T) {
	t.Parallel()
	b, other := rmqtest.Shared(t), rmqtest.Dedicated(t, rmqtest.Options{})
	vhost := rmqtest.VHost(t, b)
	user, password := rmqtest.User(t, b, vhost, ".*", ".*", ".*", "management")
	for path, body := range map[string]map[string]string{
		"/api/users/" + user: {"password": password, "tags": "management"}, "/api/vhosts/" + vhost: {},
	} {
		if status, answer := rmqtest.Request(t, other, http.MethodPut, path, body); status >= http.StatusBadRequest {
			t.Fatalf("%s: %d %s", path, status, answer)
		}
	}
	all := map[string]string{"configure": ".*", "write": ".*", "read": ".*"}
	if status, answer := rmqtest.Request(t, other, http.MethodPut, "/api/permissions/"+vhost+"/"+user, all); status >= http.StatusBadRequest {
		t.Fatalf("%d %s", status, answer)
	}
	as := func(cfg *Config) { cfg.Username, cfg.Password = user, password }
	c := liveClient(t, b, as)
	makeQueue(t, c, vhost, "q", rmqtopology.Quorum, nil)
	makeQueue(t, liveClient(t, other, as), vhost, "q", rmqtopology.Quorum, nil)
	rmqtest.Publish(t, b, vhost, "", "q", amqp091.Publishing{})

	wrong := c.newAMQPCounter([]*url.URL{{Scheme: "amqp", Host: other.Address()}})
	vhostList, err := liveClient(t, other, as).Ping(t.Context())
	testkit.Must(t, err)
	wrong.discovery = &discoveredAMQP{cluster: vhostList.ClusterName}
	wrong.dialTimeout = time.Minute
	c.discovery.hasSearched, c.discovery.counter = true, wrong
	if exact, err := c.exactDepths(t.Context(), vhost, []string{"q"}); exact != nil || err != nil {
		t.Errorf("the wrong broker was believed: %+v, %v", exact, err)
	}
	if !strings.Contains(c.discovery.unavailableReason, "reach different brokers") {
		t.Error(c.discovery.unavailableReason)
	}
	result, err := c.SafeDelete(t.Context(), SafeDelete{VHost: vhost, Queues: []string{"q"}})
	_ = wantRefused(t, result, err, "q")
}

// TestSilentPortIsGivenUpOnce: a port accepts connections but never answers, and several deletions ask at the same
// time.
func TestSilentPortIsGivenUpOnce(t *testing.T) {
	t.Parallel()
	silent, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	testkit.Must(t, err)
	defer silent.Close()
	c, _ := newClient(t, nil, "http://"+silent.Addr().String())
	port := tcpproxy.New(t, silent.Addr().String(), nil)
	depths := c.newAMQPCounter([]*url.URL{{Scheme: "amqp", Host: port.Address()}})
	depths.cfg.MaxRetries, depths.dialTimeout, depths.discovery = 0, time.Second, &discoveredAMQP{}
	c.discovery.hasSearched, c.discovery.counter = true, depths

	var wg sync.WaitGroup
	for range 10 {
		wg.Go(func() {
			if exact, err := c.exactDepths(t.Context(), "/", []string{"q"}); exact != nil || err != nil {
				t.Errorf("%+v, %v", exact, err)
			}
		})
	}
	wg.Wait()

	testkit.WaitFor(t, func() (bool, string) { return port.Accepted() > 0, "no deletion has tried the port" })
	if n := port.Accepted(); n != 1 {
		t.Errorf("the port was tried %d times", n)
	}
}

// TestEndpointsBeside: credentials go to no other host, and AMQP uses TLS if the management API does.
func TestEndpointsBeside(t *testing.T) {
	t.Parallel()
	both := []listener{{"a", "amqp", 5672}, {"b", "amqp", 5672}, {"a", "amqp/ssl", 5671}, {"a", "http", 15672}}
	proxy := &url.URL{Scheme: "http", Host: "proxy.example:3128"}
	for name, test := range map[string]struct {
		endpoint  string
		listeners []listener
		change    func(*Config)
		want      string
	}{
		"plain":             {"http://localhost:15672", both, nil, "[amqp://localhost:5672]"},
		"tls":               {"https://localhost/prefix", both, nil, "[amqps://localhost:5671]"},
		"tls, plain AMQP":   {"https://localhost", both[:2], nil, "[]"},
		"plain, secure":     {"http://[::1]:15672", both[2:], nil, "[amqps://[::1]:5671]"},
		"behind a proxy":    {"http://localhost:15672", both, func(cfg *Config) { cfg.Proxy = proxy }, "[]"},
		"no credentials":    {"http://localhost:15672", both, func(cfg *Config) { cfg.Username, cfg.Password = "", "" }, "[]"},
		"by a certificate":  {"http://localhost:15672", both, func(cfg *Config) { cfg.External = true }, "[amqps://localhost:5671]"},
		"no AMQP listeners": {"http://localhost:15672", both[3:], nil, "[]"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, _ := newClient(t, test.change, test.endpoint)
			c.broker = &Broker{listeners: test.listeners}
			found, why := c.discoverEndpoints(t.Context())
			if got := fmt.Sprint(found); got != test.want || len(found) == 0 && why == "" {
				t.Errorf("%s (%s), want %s", got, why, test.want)
			}
		})
	}
}
