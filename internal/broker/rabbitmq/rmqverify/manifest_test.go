package rmqverify

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// bundle is a vhost of a test's own, and how to reach it.
type bundle struct {
	t      *testing.T
	broker *rmqtest.Broker
	vhost  string
}

func setup(t *testing.T) *bundle {
	t.Helper()
	t.Parallel()
	b := rmqtest.Shared(t)
	return &bundle{t: t, broker: b, vhost: rmqtest.VHost(t, b)}
}

func (b *bundle) client() *rmqadmin.Client {
	b.t.Helper()
	return b.clientAs(b.broker.Username(), b.broker.Password())
}

func (b *bundle) clientAs(user, password string) *rmqadmin.Client {
	b.t.Helper()
	c, err := rmqadmin.New(rmqadmin.Config{Endpoints: []string{b.broker.ManagementURL()}, Username: user, Password: password})
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(c.Close)
	return c
}

// report is what a fresh client says of a manifest.
func (b *bundle) report(m topology.Manifest) verify.Report {
	b.t.Helper()
	r, err := Manifest(b.t.Context(), b.client().View(), m)
	if err != nil {
		b.t.Fatal(err)
	}
	return r
}

// make makes everything that a manifest needs.
func (b *bundle) make(objects rmqtopology.Objects) {
	b.t.Helper()
	c := b.client()
	for _, e := range objects.Exchanges {
		b.must(c.CreateExchange(b.t.Context(), b.vhost, rmqadmin.LiveExchange{Name: e.Name, Type: e.Type, Durable: true}))
	}
	for _, q := range objects.Queues {
		_, err := c.DeclareQueue(b.t.Context(), b.vhost, q)
		b.must(err)
	}
	for _, binding := range objects.Bindings {
		b.must(c.Bind(b.t.Context(), b.vhost, binding))
	}
}

func (b *bundle) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// request sends a request to the management API; the path is below the vhost's of the kind.
func (b *bundle) request(method, kind, name string, body any) {
	b.t.Helper()
	path := "/api/" + kind + "/" + url.PathEscape(b.vhost) + "/" + name
	if status, answer := rmqtest.Request(b.t, b.broker, method, path, body); status >= http.StatusMultipleChoices {
		b.t.Fatalf("%s %s: %d %s", method, path, status, answer)
	}
}

// statuses are the objects that are not present, with what they are.
func statusesOf(r verify.Report) []string {
	var out []string
	for _, o := range r.Objects {
		if o.Status != verify.Present {
			keys := ""
			for _, d := range o.Differences {
				keys += " " + d.Key
			}
			for _, e := range o.OverriddenBy {
				keys += fmt.Sprintf(" %s=%s by %s", e.Key, e.Effective, e.Policy)
			}
			out = append(out, fmt.Sprintf("%s %s %s%s", o.Kind, o.Name, o.Status, keys))
		}
	}
	slices.Sort(out)
	return out
}

func spec(c topology.Convention, vhost string) rmqtopology.Spec {
	s := rmqtopology.Spec{
		Identity: rmqtopology.Identity{Topic: "orders", VHost: vhost, Convention: c}, HoldDelays: []time.Duration{time.Second, time.Minute},
		Retry: topology.RetryPolicy{MaxRetries: 2, Jitter: 0.2}, Bindings: []rmqtopology.Binding{{Source: "amq.topic", RoutingKey: "order.*"}},
	}
	if c == topology.Queuey {
		s.HoldDelays, s.Retry.Delays = nil, s.HoldDelays
	}
	s.DeadLetterQueue, s.ParkedQueue = s.DeadLetterQueueName(), s.ParkedQueueName()
	return s
}

func TestEveryConventionIsInOrder(t *testing.T) {
	for _, c := range topology.Conventions() {
		t.Run(string(c), func(t *testing.T) {
			b := setup(t)
			m, err := spec(c, b.vhost).Manifest()
			b.must(err)
			if r := b.report(m); r.AllPresent() || len(statusesOf(r)) != len(r.Objects) ||
				!strings.Contains(strings.Join(statusesOf(r), " "), "queue orders missing") {
				t.Errorf("of a topology that is not there: %q", statusesOf(r))
			}
			objects, err := spec(c, b.vhost).Build()
			b.must(err)
			b.make(objects)
			r := b.report(m)
			if !r.AllPresent() || r.Unseen != nil ||
				len(r.Objects) != len(objects.Exchanges)+len(objects.Queues)+len(objects.Bindings) {
				t.Errorf("not in order: %q, %q", statusesOf(r), r.Unseen)
			}
			for _, o := range r.Objects {
				if o.Kind == verify.Queue && (o.Role == "" || o.Consumers == nil || *o.Consumers != 0) {
					t.Errorf("queue %+v", o)
				}
			}
		})
	}
}

// TestVHostThatNobodySees: of what is in a vhost that is not there, nothing is concluded, unless the user may see that.
func TestVHostThatNobodySees(t *testing.T) {
	b := setup(t)
	m, err := spec(topology.Redeliver, b.vhost+"-absent").Manifest()
	b.must(err)
	user, password := rmqtest.User(t, b.broker, b.vhost, ".*", ".*", ".*", "management")
	for want, client := range map[verify.Status]*rmqadmin.Client{verify.Unknown: b.clientAs(user, password), verify.Missing: b.client()} {
		r, err := Manifest(t.Context(), client.View(), m)
		b.must(err)
		if (len(r.Unseen) > 0) != (want == verify.Unknown) {
			t.Errorf("unseen: %q", r.Unseen)
		}
		for _, o := range r.Objects {
			if o.Status != want {
				t.Errorf("%s %s is %s, want %s", o.Kind, o.Name, o.Status, want)
			}
		}
	}
}

// TestExtraArgumentsOfOtherQueues: a dead-letter queue may have a TTL of its own, which its resource says and the manifest does
// not.
func TestExtraArgumentsOfOtherQueues(t *testing.T) {
	b := setup(t)
	s := spec(topology.Redeliver, b.vhost)
	m, err := s.Manifest()
	b.must(err)
	s.Extra = map[topology.Role]topology.Arguments{
		topology.RoleDeadLetter: {rmqtopology.ArgMessageTTL: (14 * 24 * time.Hour).Milliseconds()}, topology.RoleHold: {rmqtopology.ArgMaxLength: int64(1000)},
	}
	objects, err := s.Build()
	b.must(err)
	b.make(objects)
	if r := b.report(m); !r.AllPresent() {
		t.Errorf("not in order: %q", statusesOf(r))
	}
	s.Extra = map[topology.Role]topology.Arguments{topology.RoleWork: {rmqtopology.ArgMaxLength: int64(1000)}}
	m, err = s.Manifest()
	b.must(err)
	if got := strings.Join(statusesOf(b.report(m)), "; "); got != "queue orders drifted x-max-length" {
		t.Errorf("of the work queue the manifest says everything: %s", got)
	}
}

func TestWhatDiffers(t *testing.T) {
	b := setup(t)
	s := spec(topology.Redeliver, b.vhost)
	m, err := s.Manifest()
	b.must(err)
	objects, err := s.Build()
	b.must(err)
	b.make(objects)
	b.request("DELETE", "queues", "orders-parked", nil)
	b.request("DELETE", "queues", "orders-hold-1s", nil)
	b.request("PUT", "queues", "orders-hold-1s", map[string]any{"durable": true, "arguments": map[string]any{
		"x-queue-type": "quorum", "x-message-ttl": 2000, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "orders", "x-dead-letter-strategy": "at-least-once", "x-overflow": "reject-publish",
	}})
	b.request("PUT", "policies", "odd", map[string]any{"pattern": "^orders$", "apply-to": "queues", "definition": map[string]any{"max-length": 10}})
	want := []string{
		"binding orders-retry -> orders-hold-1s (orders-hold-1s) missing", "binding orders-retry -> orders-parked (orders-parked) missing",
		"queue orders drifted x-max-length=10 by policy \"odd\"", "queue orders-hold-1s drifted x-message-ttl", "queue orders-parked missing",
	}
	if got := statusesOf(b.report(m)); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	// Another kind of exchange.
	b.request("DELETE", "policies", "odd", nil)
	b.request("DELETE", "exchanges", "orders-retry", nil)
	b.request("PUT", "exchanges", "orders-retry", map[string]any{"type": "fanout", "durable": true})
	if got := strings.Join(statusesOf(b.report(m)), "; "); !strings.Contains(got, "exchange orders-retry drifted type") {
		t.Errorf("with another kind of exchange: %s", got)
	}
}

// TestMessagesThatWait: messages that were rejected to a queue that is not there have left the queue, and are in no other.
func TestMessagesThatWait(t *testing.T) {
	b := setup(t)
	s := spec(topology.Redeliver, b.vhost)
	m, err := s.Manifest()
	b.must(err)
	objects, err := s.Build()
	b.must(err)
	b.make(objects)
	b.request("DELETE", "queues", "orders-dlq", nil)
	rmqtest.Publish(t, b.broker, b.vhost, "", "orders", amqp091.Publishing{}, amqp091.Publishing{})
	ch := rmqtest.Channel(t, b.broker, b.vhost)
	for range 2 {
		d, ok, err := ch.Get("orders", false)
		b.must(err)
		if !ok {
			t.Fatal("there is no message")
		}
		b.must(d.Reject(false))
	}
	testkit.WaitFor(t, func() (bool, string) { // counts are late
		got := strings.Join(statusesOf(b.report(m)), "; ")
		return strings.Contains(got, "queue orders drifted messages_waiting"), got
	})
}

// TestSettingsOfAPolicy: what a policy sets in the place of arguments is as good.
func TestSettingsOfAPolicy(t *testing.T) {
	b := setup(t)
	s := spec(topology.Redeliver, b.vhost)
	s.HoldDelays, s.Retry.Delays = nil, s.HoldDelays
	m, err := s.Manifest()
	b.must(err)
	objects, err := s.Build()
	b.must(err)
	var definition map[string]any
	for i, q := range objects.Queues {
		if q.Role != topology.RoleWork {
			continue
		}
		definition = map[string]any{}
		for key, value := range q.Arguments {
			if key != rmqtopology.ArgQueueType {
				definition[strings.TrimPrefix(key, "x-")] = value
			}
		}
		objects.Queues[i].Arguments = topology.Arguments{rmqtopology.ArgQueueType: "quorum"}
	}
	put := func(name string, definition map[string]any) {
		b.request("PUT", "policies", url.PathEscape(name), map[string]any{"pattern": "^orders$", "apply-to": "queues", "priority": 1000, "definition": definition})
	}
	put(rmqtopology.OwnPolicyName("orders"), definition)
	b.make(objects)
	if r := b.report(m); !r.AllPresent() {
		t.Errorf("not in order: %q", statusesOf(r))
	}
	// What was merged into the queue's own policy is no contradiction; another value of one of its settings is.
	definition["max-length"] = 5000
	put(rmqtopology.OwnPolicyName("orders"), definition)
	if r := b.report(m); !r.AllPresent() {
		t.Errorf("not in order with a merged policy: %q", statusesOf(r))
	}
	definition["delivery-limit"] = 3
	put(rmqtopology.OwnPolicyName("orders"), definition)
	if got := strings.Join(statusesOf(b.report(m)), "; "); !strings.HasPrefix(got, "queue orders drifted x-delivery-limit") {
		t.Errorf("with another limit: %s", got)
	}
	b.request("DELETE", "policies", url.PathEscape(rmqtopology.OwnPolicyName("orders")), nil)
	got := strings.Join(statusesOf(b.report(m)), "; ")
	for _, key := range []string{"x-dead-letter-exchange", "x-delivery-limit", "x-overflow"} {
		if !strings.Contains(got, key) {
			t.Errorf("without the policy: %s", got)
		}
	}
}

func TestNobodyAnswers(t *testing.T) {
	t.Parallel()
	c, err := rmqadmin.New(rmqadmin.Config{Endpoints: []string{"http://127.0.0.1:1"}, MaxRetries: -1})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	m, err := spec(topology.Redeliver, "/").Manifest()
	if err != nil {
		t.Fatal(err)
	}
	if r, err := Manifest(t.Context(), c.View(), m); err == nil {
		t.Errorf("a report without a broker: %q", statusesOf(r))
	}
}

// TestLowDeliveryLimit uses the broker's default limit if it has one, and a policy otherwise.
func TestLowDeliveryLimit(t *testing.T) {
	b := setup(t)
	m, err := spec(topology.RabbitKit, b.vhost).Manifest()
	b.must(err)
	b.make(rmqtopology.ObjectsOf(m))
	setLimit := func(limit int) {
		b.request(http.MethodPut, "policies", "limit", map[string]any{"pattern": `\.dlq$`, "definition": map[string]int{"delivery-limit": limit}})
	}
	hasDefault := rmqtest.HasVersion(b.broker, "4.0")
	if !hasDefault {
		setLimit(20)
	}
	r := b.report(m)
	if len(r.Warnings()) != 1 || !strings.Contains(r.Warnings()[0], `"orders.dlq" has a delivery limit of 20`) ||
		hasDefault && !r.AllPresent() {
		t.Errorf("warnings %q, findings %q", r.Warnings(), statusesOf(r))
	}
	setLimit(1_000_000)
	if r := b.report(m); len(r.Warnings()) > 0 || !r.AllPresent() {
		t.Errorf("with a high limit: warnings %q, findings %q", r.Warnings(), statusesOf(r))
	}
}
