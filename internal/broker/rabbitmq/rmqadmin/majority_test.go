package rmqadmin

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
)

func TestRequestsGoToTheMajority(t *testing.T) {
	t.Parallel()
	const (
		all      = `{"a": "running", "b": "running", "c": "running"}`
		most     = `{"b": "running", "c": "running"}`
		alone    = `{"a": "running"}`
		aloneOld = `{"a": "running", "b": "nodedown", "c": "nodedown"}`
	)
	for name, tc := range map[string]struct {
		states [3]string
		want   int
	}{
		"a healthy cluster":      {[3]string{all, all, all}, 0},
		"another node is away":   {[3]string{most, most, alone}, 0},
		"the first is cut off":   {[3]string{alone, most, most}, 1},
		"the same on 3.10":       {[3]string{aloneOld, most, most}, 1},
		"three URLs of one node": {[3]string{alone, alone, alone}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var nodes []*fakeBroker
			var urls []string
			for _, state := range tc.states {
				node := fake(t, func(w http.ResponseWriter, r *http.Request) {
					if r.URL.Path == "/api/vhosts" {
						reply(w, http.StatusOK, `[{"cluster_state": `+state+`}]`)
					} else {
						reply(w, http.StatusOK, queueJSON)
					}
				})
				nodes, urls = append(nodes, node), append(urls, node.URL)
			}
			c, _ := newClient(t, nil, urls...)
			for range 3 {
				_, err := c.Queue(t.Context(), "v", "q")
				testkit.Must(t, err)
			}
			if node := nodes[tc.want]; node.queueReads() != 3 || node.count() != 4 {
				t.Errorf("endpoint %d got %q, want one check and three reads", tc.want, node.requests())
			}
		})
	}
}

func TestAClientBehindABalancerKeepsToTheMajority(t *testing.T) {
	t.Parallel()
	const most, alone = `{"b": "running", "c": "running"}`, `{"a": "running"}`
	for name, tc := range map[string]struct {
		states []string
		// wantChecks is how often the last node is asked for its peers.
		wantChecks int
	}{
		"the first node is cut off": {[]string{alone, most}, 2},
		"a single node":             {[]string{alone}, balancerTries + 1},
		"a healthy cluster":         {[]string{most}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var last *fakeBroker
			var addresses []string
			for _, state := range tc.states {
				last = fake(t, func(w http.ResponseWriter, r *http.Request) {
					if r.URL.Path == "/api/vhosts" {
						reply(w, http.StatusOK, `[{"cluster_state": `+state+`}]`)
					} else {
						reply(w, http.StatusOK, queueJSON)
					}
				})
				addresses = append(addresses, strings.TrimPrefix(last.URL, "http://"))
			}
			balancer := tcpproxy.New(t, "", nil)
			balancer.Balance(addresses...)
			c, _ := newClient(t, nil, "http://"+balancer.Address())
			c.FollowBalancer()
			for i := range 3 {
				if i == 2 {
					c.http.current().CloseIdleConnections() // the next connection goes to the first node again
					c.majority.checkedAt = time.Time{}
				}
				_, err := c.Queue(t.Context(), "v", "q")
				testkit.Must(t, err)
			}
			if reads := last.queueReads(); reads != 3 || last.count()-reads != tc.wantChecks {
				t.Errorf("the last node got %q", last.requests())
			}
		})
	}
}

func TestAClientBehindABalancerAcceptsASmallerCluster(t *testing.T) {
	t.Parallel()
	f := fake(t, func(w http.ResponseWriter, _ *http.Request) {
		reply(w, http.StatusOK, `[{"cluster_state": {"a": "running"}}]`)
	})
	c, _ := newClient(t, nil, f.URL)
	c.FollowBalancer()
	c.majority.balancer.mostNodes = 3
	for check := range maxFailedChecks + 3 {
		before, want := f.count(), balancerTries
		if check > maxFailedChecks {
			want = 1
		}
		c.majority.checkedAt = time.Time{}
		c.Endpoint(t.Context())
		if got := f.count() - before; got != want {
			t.Fatalf("check %d made %d requests, want %d", check, got, want)
		}
	}
}

func TestAMQPFollowsTheManagementEndpoint(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		management []string
		amqp       [2]string
		want       string
	}{
		"by host":     {[]string{"http://a", "http://b"}, [2]string{"b:1", "a:1"}, "b:1"},
		"by position": {[]string{"http://a:1", "http://a:2"}, [2]string{"a:3", "a:4"}, "a:4"},
		"other names": {[]string{"http://a", "http://b"}, [2]string{"x:1", "y:1"}, "y:1"},
	} {
		c, _ := newClient(t, nil, tc.management...)
		got := c.nearest(1, []*url.URL{{Host: tc.amqp[0]}, {Host: tc.amqp[1]}})
		if len(got) != 2 || got[0].Host != tc.want {
			t.Errorf("%s: the order is %v, want %s first", name, got, tc.want)
		}
	}
}
