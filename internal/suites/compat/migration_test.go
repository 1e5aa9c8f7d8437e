package compat_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// kills lists the updates of migration/main.tf that the latest release begins, and the management request before which
// each is killed. Without a request, the update ends, and the apply is killed before the next resource. Only -update
// uses the list.
var kills = []struct{ resource, request string }{
	{`redeliver_rabbitmq_exchange.dlx`, ``},
	{`redeliver_rabbitmq_dead_letter_queue.failed`, ``},
	{`redeliver_rabbitmq_dead_letter_queue.errors`, ``},
	{`redeliver_rabbitmq_hold_ladder.wait`, ``},
	{`redeliver_rabbitmq_exchange.events`, `DELETE /api/exchanges/.*/events-old$`},
	{`redeliver_rabbitmq_topic.renamed`, `DELETE /api/queues/.*/renamed-old$`},
	{`redeliver_rabbitmq_topic.recreated["emptied"]`, `DELETE /api/queues/.*/emptied$`},
	{`redeliver_rabbitmq_topic.recreated["deleted"]`, `PUT /api/queues/.*/deleted$`},
	{`redeliver_rabbitmq_topic.recreated["returning"]`, `POST .*/e/returning-migrating-migrating/q/returning$`},
	{`redeliver_rabbitmq_topic.recreated["rebinding"]`, `POST .*/e/amq.topic/q/rebinding$`},
}

// TestUnfinishedMigrations restores the objects, messages and state that a release's killed applies left. One apply
// must then end with the same objects as the release did, and with every message in the same queue.
func TestUnfinishedMigrations(t *testing.T) {
	t.Parallel()
	eachSince(t, dc70f74c, func(t *testing.T, r release) {
		v := vhost{t, rmqtest.Shared(t), "compat-" + string(r) + "-migration"}
		if r.updating() {
			t.Run("kill", func(t *testing.T) { r.killApplies(vhost{t, v.broker, v.name}) })
		}
		r.checkResumed(v, "migration")
	})
}

// checkResumed restores the broker.json and state.json in a directory of the release, and applies its main.tf.
func (r release) checkResumed(v vhost, dir string) {
	t := v.t
	t.Helper()
	c := r.newWorkspace(t, dir, reach(t, v.broker, v.name))
	c.Write("terraform.tfstate", string(read(t, r.fixture(dir, "state.json"))))
	var left contents
	testkit.Must(t, json.Unmarshal(read(t, r.fixture(dir, "broker.json")), &left))
	v.restore(left)
	if out, err := c.Try("apply", "-no-color", "-auto-approve"); err != nil {
		r.broken(t, "their killed apply is not resumed: %v\n%s", err, out)
		return
	}
	if out, err := c.Try("plan", "-no-color", "-detailed-exitcode"); err != nil {
		r.broken(t, "their killed apply is not finished: %v\n%s", err, out)
	}
	finished := v.take()
	if got, want := finished.messageCount(), left.messageCount(); got != want {
		r.broken(t, "%d of their %d messages are left", got, want)
	}
	now := finished.describe()
	old := r.pinned(t, now, dir, "finished.txt")
	for _, line := range missing(old, now) {
		r.broken(t, "after their killed apply is resumed, there is no %s", line)
	}
	for _, line := range missing(now, old) {
		r.broken(t, "after their killed apply is resumed, there is still the %s", line)
	}
}

// killApplies writes the release's state.json and broker.json.
func (r release) killApplies(v vhost) {
	t := v.t
	t.Helper()
	c := r.newWorkspace(t, "migration", reach(t, v.broker, v.name))
	c.Apply("-var=edited=false")
	before := v.take()
	for i, q := range before.Queues {
		before.Queues[i].Messages = []string{q.Name + "/1", q.Name + "/2"}
	}
	v.restore(contents{Queues: before.Queues})
	for _, kill := range kills {
		if kill.request == "" {
			c.Apply("-target=" + kill.resource)
		} else {
			v.killBefore(c, kill.resource, regexp.MustCompile(kill.request))
		}
	}
	left := v.take()
	if got, want := left.messageCount(), before.messageCount(); got != want {
		t.Fatalf("%d of %d messages are left", got, want)
	}
	text, err := json.MarshalIndent(left, "", "  ")
	testkit.Must(t, err)
	for _, kind := range []string{"new_queue", "new_exchange", "update", "move", "rename", "unbind"} {
		if !strings.Contains(string(text), `\"kind\":\"`+kind+`\"`) {
			t.Errorf("the journal has no step %s", kind)
		}
	}
	r.keep(t, append(text, '\n'), "migration", "broker.json")
	r.keep(t, []byte(c.Read("terraform.tfstate")), "migration", "state.json")
}

// vhost is a virtual host that belongs to one test.
type vhost struct {
	t      *testing.T
	broker *rmqtest.Broker
	name   string
}

// killBefore updates a resource through a proxy that refuses a request and all later ones. It then discards the state
// that the failed apply wrote, so the result is that of a kill.
func (v vhost) killBefore(c *tftest.CLI, resource string, request *regexp.Regexp) {
	v.t.Helper()
	target, err := url.Parse(v.broker.ManagementURL())
	testkit.Must(v.t, err)
	forward := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) }}
	var isKilled atomic.Bool
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if request.MatchString(r.Method + " " + r.URL.Path) {
			isKilled.Store(true)
		}
		if isKilled.Load() {
			http.Error(w, "killed", http.StatusTeapot)
			return
		}
		forward.ServeHTTP(w, r)
	}))
	defer proxy.Close()
	state := c.Read("terraform.tfstate")
	c.Setenv("REDELIVER_RABBITMQ_ENDPOINTS=" + proxy.URL)
	if out := c.ApplyFails("-target=" + resource); !isKilled.Load() {
		v.t.Fatalf("the update of %s failed before %s:\n%s", resource, request, out)
	}
	c.Setenv("REDELIVER_RABBITMQ_ENDPOINTS=" + v.broker.ManagementURL())
	c.Write("terraform.tfstate", state)
}

// contents has the objects of a vhost in the form of the management API, and the bodies of its messages.
type contents struct {
	Exchanges []object  `json:"exchanges"`
	Queues    []object  `json:"queues"`
	Bindings  []binding `json:"bindings"`
}

type object struct {
	Name      string          `json:"name"`
	Type      string          `json:"type"`
	Durable   bool            `json:"durable"`
	Internal  bool            `json:"internal,omitempty"`
	Arguments json.RawMessage `json:"arguments"`
	Messages  []string        `json:"bodies,omitempty"`
}

type binding struct {
	Source          string `json:"source"`
	Destination     string `json:"destination"`
	DestinationType string `json:"destination_type"`
	RoutingKey      string `json:"routing_key"`
}

// take reads the objects that RabbitMQ did not create itself, and drains the queues.
func (v vhost) take() (c contents) {
	v.t.Helper()
	testkit.Must(v.t, json.Unmarshal(v.request(http.MethodGet, "exchanges", "", nil), &c.Exchanges))
	testkit.Must(v.t, json.Unmarshal(v.request(http.MethodGet, "queues", "", nil), &c.Queues))
	testkit.Must(v.t, json.Unmarshal(v.request(http.MethodGet, "bindings", "", nil), &c.Bindings))
	c.Exchanges = slices.DeleteFunc(c.Exchanges, func(e object) bool {
		return e.Name == "" || strings.HasPrefix(e.Name, "amq.")
	})
	c.Bindings = slices.DeleteFunc(c.Bindings, func(b binding) bool { return b.Source == "" })
	for i, q := range c.Queues {
		for _, d := range rmqtest.Drain(v.t, v.broker, v.name, q.Name) {
			c.Queues[i].Messages = append(c.Queues[i].Messages, string(d.Body))
		}
	}
	return c
}

// restore publishes through a temporary exchange, because traffic on the default exchange makes a migration wait.
func (v vhost) restore(c contents) {
	v.t.Helper()
	const entry = "restoring"
	ch := rmqtest.Channel(v.t, v.broker, v.name)
	testkit.Must(v.t, ch.ExchangeDeclare(entry, amqp091.ExchangeDirect, false, false, false, false, nil))
	for _, e := range c.Exchanges {
		v.request(http.MethodPut, "exchanges", "/"+e.Name, e)
	}
	for _, q := range c.Queues {
		v.request(http.MethodPut, "queues", "/"+q.Name, q)
		var messages []amqp091.Publishing
		for _, body := range q.Messages {
			messages = append(messages, amqp091.Publishing{DeliveryMode: amqp091.Persistent, Body: []byte(body)})
		}
		testkit.Must(v.t, ch.QueueBind(q.Name, q.Name, entry, false, nil))
		rmqtest.Publish(v.t, v.broker, v.name, entry, q.Name, messages...)
	}
	testkit.Must(v.t, ch.ExchangeDelete(entry, false, false))
	for _, b := range c.Bindings {
		v.request(http.MethodPost, "bindings", fmt.Sprintf("/e/%s/%.1s/%s", b.Source, b.DestinationType, b.Destination), b)
	}
}

func (v vhost) request(method, collection, path string, body any) []byte {
	v.t.Helper()
	path = "/api/" + collection + "/" + v.name + path
	status, response := rmqtest.Request(v.t, v.broker, method, path, body)
	if status >= http.StatusMultipleChoices {
		v.t.Fatalf("%s %s: %d %s", method, path, status, response)
	}
	return response
}

func (c contents) messageCount() (n int) {
	for _, q := range c.Queues {
		n += len(q.Messages)
	}
	return n
}

// describe leaves out arguments, which the plan compares.
func (c contents) describe() (all []string) {
	for _, e := range c.Exchanges {
		all = append(all, "exchange "+e.Name)
	}
	for _, q := range c.Queues {
		all = append(all, "queue "+q.Name)
		for _, body := range q.Messages {
			all = append(all, fmt.Sprintf("message %s in %s", body, q.Name))
		}
	}
	for _, b := range c.Bindings {
		all = append(all, fmt.Sprintf("binding from %s to %s with key %q", b.Source, b.Destination, b.RoutingKey))
	}
	slices.Sort(all)
	return all
}
