package command_test

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/commandtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// overview returns the page's rows after one poll and one check.
func (b *bundle) overview(args ...string) []commandtest.OverviewRow {
	b.t.Helper()
	return commandtest.CheckedOverview(b.t, b.ui(append(args, "--interval", "1h")...)).Topics
}

func TestOverviewChecksAVHostInFewRequests(t *testing.T) {
	b := setup(t)
	var requests atomic.Int64
	forward := httputil.NewSingleHostReverseProxy(must(url.Parse(b.broker.ManagementURL()))(t))
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)

	b.as(rmqtest.User(t, b.broker, b.vhost, "^$", "^$", "^$", "management"))
	b.setenv("endpoints", proxy.URL)

	const few, many = 10, 20
	counts := map[string][]int64{}
	for _, topics := range []int{few, many} {
		for i := range topics {
			b.provision(b.spec(func(s *rmqtopology.Spec) {
				s.Topic = fmt.Sprint("topic", i)
				s.DeadLetterQueue = s.Topic + "-dlq"
				s.ParkedQueue = ""
				s.HoldDelays = []time.Duration{time.Minute}
			}))
		}
		testkit.WaitFor(t, func() (bool, string) { // until the queues have statistics
			r := b.run("status", ".")
			return r.code == 0, r.out
		})

		for _, args := range []string{".", "--vhost=" + b.vhost} {
			requests.Store(0)
			for _, row := range b.overview(args) {
				if !row.IsOK() {
					t.Errorf("%s: a sound topic: %+v", args, row)
				}
			}
			counts[args] = append(counts[args], requests.Load())
		}
	}

	for args, n := range counts {
		t.Logf("%s: %d requests for %d topics, and %d for %d", args, n[0], few, n[1], many)
		if n[1]-n[0] >= many-few {
			t.Errorf("%s: each topic costs a request", args)
		}
	}
}

func TestOverviewChecksSQSWithoutFurtherRequests(t *testing.T) {
	b, service := &onSQS{bundle: offline(t)}, fake.New()
	server := httptest.NewServer(service)
	t.Cleanup(server.Close)
	b.env = append(b.env, "AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test", "AWS_EC2_METADATA_DISABLED=true")
	b.reach(server.URL)

	const topics = 10
	service.CreateQueue(t, "dlq", map[string]string{sqstopology.AttrRetention: "1209600"})
	service.CreateQueue(t, "of-another-team", nil)
	for i := range topics {
		m := must(sqstopology.Spec{
			Identity: sqstopology.Identity{Topic: fmt.Sprint("topic-", i), Region: fake.Region, Account: fake.Account},
			Retry:    topology.RetryPolicy{Strategy: topology.InPlace}, Endpoint: server.URL, DeadLetterQueue: "dlq",
		}.Manifest())(t)
		b.write(m.Topic+".json", m.Encode())

		attributes := maps.Clone(m.WorkQueue.Attributes)
		if i == 7 {
			attributes[sqstopology.AttrRedrivePolicy] = strings.Replace(attributes[sqstopology.AttrRedrivePolicy],
				":dlq", ":short", 1)
			service.CreateQueue(t, "short", map[string]string{sqstopology.AttrRetention: "60"})
		}
		service.CreateQueue(t, m.Topic, attributes)
	}

	rows := b.overview(".")
	if errs := rows[0].Verdict.Errors; rows[0].Name != "topic-7" || len(errs) != 2 || errs[1].Source != "Audit" {
		t.Errorf("the first row: %+v", rows[0])
	}
	for _, row := range rows[1:] {
		if !row.IsOK() {
			t.Errorf("a sound topic: %+v", row)
		}
	}

	// The poll reads each queue of the manifests. The check adds only the queue "short".
	want := map[string]int{"GetQueueAttributes": topics + 2, "ListQueueTags": topics + 1}
	got := service.Requests()
	delete(got, "CreateQueue")
	if !maps.Equal(got, want) {
		t.Errorf("the requests are %v, want %v", got, want)
	}
}

func TestStatusMarksTheCountOfASharedQueue(t *testing.T) {
	b := byName(t, map[string]amqp091.Table{"dead": nil, "mail": deadLettersTo("dead"), "sms": deadLettersTo("dead")})
	b.publish("dead", "a")

	testkit.WaitFor(t, func() (bool, string) {
		r := b.run("status")
		return strings.Count(r.out, "(shared) 1") == 2, r.out
	})
	b.run("status", "mail").says("(shared) 1")
}
