package rabbitmq_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	search "github.com/redeliver/terraform-provider-redeliver/internal/suites/applysearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

// broker is the vhosts of one scenario.
type broker struct {
	nodes rmqtest.Nodes
	// node is the node that the test's own clients use.
	node *rmqtest.Broker
	// isNodeAway is set from the departure of a node until its return.
	isNodeAway atomic.Bool
	setup      map[string]string
	// vhosts has the provider's default vhost, and then the one to which the estate may move.
	vhosts []string
	// proxies has the URL of each node's management API as the provider sees it.
	proxies []string
	written func()
	// finished is set when the provider sends the last request of a rename.
	finished atomic.Bool
	// hasDeletedQueue is set when the provider has deleted a queue that is not temporary.
	hasDeletedQueue atomic.Bool
	// jobQueue is the name that the silent job uses.
	jobQueue string
	// partnerExchange is the exchange to which the other team's hold queue dead-letters.
	partnerExchange string
	deployed        bool

	mu          sync.Mutex
	connections map[located]*amqp091.Connection
	publishers  map[string]*publisher
	readers     map[string]*amqp091.Channel
}

// lastDelete matches what a rename deletes last: the record of its step, or the old binding.
var lastDelete = regexp.MustCompile(`-[0-9a-f]{10}-migrating$|^/api/bindings/.*/extra`)

var (
	_ search.WriteWatcher  = (*broker)(nil)
	_ search.RenameWatcher = (*broker)(nil)
	_ search.DeleteWatcher = (*broker)(nil)
)

func open(t *testing.T, nodes rmqtest.Nodes, e search.Estate) *broker {
	node := nodes[0]
	b := &broker{
		nodes: nodes, node: node, setup: e.Setup, vhosts: []string{"search-" + strings.ToLower(rand.Text()[:10])},
		connections: map[located]*amqp091.Connection{}, publishers: map[string]*publisher{},
		readers: map[string]*amqp091.Channel{},
	}
	if e.Setup[secondVHost] != "" {
		b.vhosts = append(b.vhosts, b.vhosts[0]+"-second")
	}
	t.Cleanup(func() { b.close(t) })
	if e.Resources[managedVHost] == nil {
		for _, vhost := range b.vhosts {
			status, answer := rmqtest.Request(t, node, http.MethodPut, "/api/vhosts/"+vhost, struct{}{})
			if status > 299 {
				t.Fatalf("creating a vhost: %d %s", status, answer)
			}
		}
	}
	if e.Setup[partnerPolicy] != "" {
		// Verify would report a key that affects messages.
		policy := json.RawMessage(`{"pattern": "^orders$", "definition": {"queue-leader-locator": "balanced"}}`)
		status, answer := rmqtest.Request(t, node, http.MethodPut, "/api/policies/"+b.vhosts[0]+"/partner", policy)
		if status > 299 {
			t.Fatalf("creating a policy: %d %s", status, answer)
		}
	}
	if kind := e.Setup[hostPolicy]; kind != "" {
		b.addHostPolicy(t, kind)
	}
	for _, node := range nodes {
		b.proxies = append(b.proxies, b.newProxy(t, node))
	}
	return b
}

func (b *broker) newProxy(t *testing.T, node *rmqtest.Broker) string {
	target, err := url.Parse(node.ManagementURL())
	if err != nil {
		t.Fatal(err)
	}
	var early sync.Map // by path: whether a record is one that a change deletes before its end
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(target)
			path := r.Out.URL.Path // the broker may perform a request whose response a kill cuts off
			if isEarly, _ := early.Load(path); r.Out.Method == http.MethodDelete && lastDelete.MatchString(path) && isEarly != true {
				b.finished.Store(true)
			}
			if r.Out.Method == http.MethodPut && lastDelete.MatchString(r.Out.URL.Path) {
				body, _ := io.ReadAll(r.Out.Body)
				r.Out.Body = io.NopCloser(bytes.NewReader(body))
				early.Store(r.Out.URL.Path, !bytes.Contains(body, []byte("new_")) || bytes.Contains(body, []byte("declaring")))
			}
		},
		ModifyResponse: func(r *http.Response) error {
			path := r.Request.URL.Path
			if r.Request.Method == http.MethodDelete && strings.HasPrefix(path, "/api/queues/") && !isTemporary(path) {
				b.hasDeletedQueue.Store(true)
			}
			if r.Request.Method != http.MethodGet {
				b.written()
			}
			return nil
		},
		// Close the connection, as a dead node does.
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
		ErrorLog:     log.New(io.Discard, "", 0), // A killed provider leaves requests unfinished.
	})
	t.Cleanup(proxy.Close)
	return proxy.URL
}

func (b *broker) addHostPolicy(t *testing.T, kind string) {
	if strings.HasPrefix(b.node.Version(), "3.") {
		kind = "policies" // An operator policy of RabbitMQ 3.10 cannot set overflow.
	}
	policy := json.RawMessage(`{"pattern": ".*", "apply-to": "queues", "priority": -1,
		"definition": {"max-length": 8000000, "overflow": "reject-publish"}}`)
	status, answer := rmqtest.Request(t, b.node, http.MethodPut, "/api/"+kind+"/"+b.vhosts[0]+"/host", policy)
	if status > 299 {
		t.Fatalf("creating the host's policy: %d %s", status, answer)
	}
}

// close deletes the vhosts, so that a long search does not slow the node down. Users go with the node.
func (b *broker) close(t *testing.T) {
	b.disconnect()
	for _, vhost := range b.vhosts {
		rmqtest.Request(t, b.node, http.MethodDelete, "/api/vhosts/"+vhost+"/deletion/protection", nil)
		rmqtest.Request(t, b.node, http.MethodDelete, "/api/vhosts/"+vhost, nil)
	}
}

func (b *broker) disconnect() {
	for _, connection := range b.connections {
		connection.Close()
	}
}

func (b *broker) WatchWrites(written func()) { b.written = written }

func (b *broker) Finished() bool { return b.finished.Swap(false) }

func (b *broker) HasDeletedQueue() bool { return b.hasDeletedQueue.Swap(false) }

func (b *broker) Config() string {
	return fmt.Sprintf("provider \"redeliver\" {}\nlocals {\n  vhost = %q\n  second_vhost = %q\n}",
		b.vhosts[0], b.vhosts[len(b.vhosts)-1])
}

func (b *broker) Env() []string {
	env := []string{
		"REDELIVER_RABBITMQ_ENDPOINTS=" + strings.Join(b.proxies, ","), "REDELIVER_RABBITMQ_VHOST=" + b.vhosts[0],
		"REDELIVER_RABBITMQ_USERNAME=" + b.node.Username(), "REDELIVER_RABBITMQ_PASSWORD=" + b.node.Password(),
	}
	if b.setup[withoutAMQP] == "" {
		env = append(env, "REDELIVER_RABBITMQ_AMQP_ENDPOINTS=amqp://"+strings.Join(b.nodes.Addresses(), ",amqp://"))
	}
	return env
}

// object is a queue, an exchange, a binding or a policy in the management API.
type object struct {
	Name        string          `json:"name,omitempty"`
	Type        string          `json:"type,omitempty"`
	Source      string          `json:"source,omitempty"`
	Destination string          `json:"destination,omitempty"`
	RoutingKey  string          `json:"routing_key,omitempty"`
	Exclusive   bool            `json:"exclusive,omitempty"`
	Leader      string          `json:"leader,omitempty"`
	Arguments   json.RawMessage `json:"arguments,omitempty"`
	Definition  json.RawMessage `json:"definition,omitempty"`
	// DeadLetters counts the messages that a quorum queue has yet to hand over to their dead-letter target.
	DeadLetters int `json:"messages_dlx,omitempty"`
	// Stats counts the messages that were published to an exchange.
	Stats struct {
		In int `json:"publish_in"`
	} `json:"message_stats,omitzero"`
}

const withoutStatistics = "?disable_stats=true"

func (b *broker) list(ctx context.Context, kind, vhost, query string) (objects []object, err error) {
	address := b.node.ManagementURL() + "/api/" + kind + "/" + vhost + query
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	request.SetBasicAuth(b.node.Username(), b.node.Password())
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("listing %s: %s", kind, response.Status)
	}
	return objects, json.NewDecoder(response.Body).Decode(&objects)
}

func (b *broker) Snapshot(ctx context.Context) (string, error) {
	var lines []string
	for _, vhost := range b.vhosts {
		for _, kind := range []string{"queues", "exchanges", "bindings", "policies"} {
			objects, err := b.list(ctx, kind, vhost, withoutStatistics)
			if err != nil {
				return "", err
			}
			for _, o := range objects {
				lines = append(lines, fmt.Sprintf("%s %s %s %s %s %s %s %s%s",
					vhost, kind, o.Name, o.Type, o.Source, o.Destination, o.RoutingKey, o.Arguments, o.Definition))
			}
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n"), nil
}

// Leftovers returns what no resource owns: queues, temporary objects, and exchanges that accept messages and drop them.
func (b *broker) Leftovers(ctx context.Context, d search.Deployment) (leftovers []string, err error) {
	owners, declared := queueOwners(d), declaredExchanges(d)
	for _, vhost := range b.vhosts {
		listed := map[string][]object{}
		for _, kind := range []string{"queues", "exchanges", "bindings", "policies"} {
			if listed[kind], err = b.list(ctx, kind, vhost, withoutStatistics); err != nil {
				return nil, err
			}
			for _, o := range listed[kind] {
				if isTemporary(o.Name) {
					leftovers = append(leftovers, "temporary, among the "+kind+": "+o.Name)
				}
			}
		}
		for _, q := range listed["queues"] {
			if owners[located{vhost, q.Name}] == "" && !isPartners(q.Name) && !isTemporary(q.Name) {
				leftovers = append(leftovers, "a queue that no resource owns: "+q.Name)
			}
		}
		for _, x := range listed["exchanges"] {
			// The exchanges of acemq are shared with applications, and are never deleted.
			permanent := x.Name == "" || strings.HasPrefix(x.Name, "amq.") || strings.HasPrefix(x.Name, "acemq.")
			bound := slices.ContainsFunc(listed["bindings"], func(o object) bool { return o.Source == x.Name })
			owned := declared[located{vhost, x.Name}] || isPartners(x.Name)
			if !permanent && !bound && !owned && !isTemporary(x.Name) {
				leftovers = append(leftovers, "an exchange without bindings that no resource owns: "+x.Name)
			}
		}
	}
	return leftovers, nil
}

func isTemporary(name string) bool { return strings.Contains(name, "-migrating") }

// located is the name of a queue or an exchange, with its vhost.
type located struct{ vhost, name string }

// queueOwners returns the address of the resource that owns each queue. The earlier deployment wins.
func queueOwners(deployments ...search.Deployment) map[located]string {
	owners := map[located]string{}
	for _, d := range deployments {
		own := func(address, name string) {
			queue := located{d.Text(address, "vhost"), name}
			owners[queue] = cmp.Or(owners[queue], address)
		}
		for address, m := range d.Manifests() {
			for _, q := range m.WorkQueues() {
				own(address, q.Name)
			}
		}
		for _, address := range d.Addresses(dlqType, parkedType) {
			own(address, d.Text(address, "name"))
		}
		for _, address := range d.Addresses(ladderType) {
			for _, q := range search.Value[[]object](d, address, "queues") {
				own(address, q.Name)
			}
		}
	}
	return owners
}

func declaredExchanges(d search.Deployment) map[located]bool {
	declared := map[located]bool{}
	for _, address := range d.Addresses() {
		names := search.Value[[]string](d, address, "exchanges")
		if search.TypeOf(address) == exchangeType {
			names = append(names, d.Text(address, "name"))
		}
		for _, name := range names {
			declared[located{d.Text(address, "vhost"), name}] = true
		}
	}
	return declared
}
