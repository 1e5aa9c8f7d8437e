package command_test

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// countLookups sends the command through a proxy, which counts the requests for the statistics of a queue.
func (b *bundle) countLookups(queue string) *atomic.Int64 {
	var lookups atomic.Int64
	proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(b.broker.ManagementURL()))(b.t))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// A new queue has no statistics yet. The requests that count its messages instead are no further lookups.
		isStatistics := r.URL.Query().Has("lengths_age")
		if path := "/api/queues/" + b.vhost; isStatistics && (r.URL.Path == path || r.URL.Path == path+"/"+queue) {
			lookups.Add(1)
		}
		proxy.ServeHTTP(w, r)
	}))
	b.t.Cleanup(server.Close)
	b.setenv("endpoints", server.URL)
	return &lookups
}

// TestManyRetriesOfOneInstanceNeedNoWait has so many retries that the instance replaces its consumer several times. A
// quorum queue counts each of those.
func TestManyRetriesOfOneInstanceNeedNoWait(t *testing.T) {
	b := setup(t)
	b.provision(b.spec(func(s *rmqtopology.Spec) { s.HoldDelays, s.Retry = nil, longWaits }))
	in := startIncident(b)
	b.publish("orders", numbered("card", 120)...)
	in.await(125, 1)

	lookups := b.countLookups("orders")
	in.retries("summary").exits(0).says("125 messages").lacks("note:")
	perCount := lookups.Swap(0)
	if perCount < 1 || perCount > 2 {
		t.Errorf("the summary asked %d times for the statistics", perCount)
	}

	in.retries("dead-letter", "--search", "db-", "--yes").exits(0).says("3 dead-lettered")
	if n := lookups.Load(); n > perCount {
		t.Errorf("the action asked %d times for the statistics", n)
	}
	b.waitDepth("orders-dlq", 3)

	// An instance that is not asked must still be noticed.
	args := amqp091.Table{rmqtopology.ArgConsumerPriority: int32(100)}
	deliveries, err := rmqtest.Channel(t, b.broker, b.vhost).Consume("orders", "", false, false, false, false, args)
	testkit.Must(t, err)
	b.publish("orders", numbered("other", 50)...)
	for range 50 {
		<-deliveries
	}
	testkit.WaitFor(t, func() (bool, string) {
		r := in.retries("summary")
		return r.code == 1 && strings.Contains(r.out+r.err, "50 messages that no instance accounts for"), r.out + r.err
	})
}
