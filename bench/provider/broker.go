package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

// vhostPrefix starts the names of the vhosts that the benchmark creates and deletes.
const vhostPrefix = "bench-provider-"

// broker is the management API that everything is measured on.
type broker struct {
	url     *url.URL // without credentials
	user    *url.Userinfo
	amqp    string
	version string
	client  http.Client
}

func openBroker() (*broker, error) {
	management, err := url.Parse(os.Getenv(rmqtest.EnvManagementURL))
	if err != nil || management.User == nil {
		return nil, fmt.Errorf("no broker: run it with bin/withbroker, which sets %s", rmqtest.EnvManagementURL)
	}
	amqp, err := url.Parse(os.Getenv(rmqtest.EnvAMQPURL))
	if err != nil {
		return nil, errors.New("the broker's AMQP URL cannot be read") // without the text, which has a password
	}
	b := &broker{
		url: &url.URL{Scheme: management.Scheme, Host: management.Host}, user: management.User, amqp: amqp.Scheme + "://" + amqp.Host,
		client: http.Client{Timeout: time.Minute, Transport: &http.Transport{MaxIdleConnsPerHost: 100}},
	}
	var overview struct {
		Version string `json:"rabbitmq_version"`
	}
	body, err := b.send(context.Background(), request{method: http.MethodGet, path: "/api/overview"})
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(body, &overview); err != nil {
		return nil, fmt.Errorf("reading what the broker says about itself: %w", err)
	}
	b.version = overview.Version
	return b, nil
}

// request is one request to the management API.
type request struct {
	method string
	path   string // escaped, with the query
	body   []byte
}

// isWrite reports whether a request changes the broker. The only POST to a queue is a basic.get, which reads.
func (r request) isWrite() bool {
	isBasicGet := r.method == http.MethodPost && strings.HasPrefix(r.path, "/api/queues/")
	return r.method != http.MethodGet && !isBasicGet
}

// send sends a request and returns the response body.
func (b *broker) send(ctx context.Context, r request) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, r.method, b.url.String()+r.path, bytes.NewReader(r.body))
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", r.method, r.path, err)
	}
	password, _ := b.user.Password()
	req.SetBasicAuth(b.user.Username(), password)
	req.Header.Set("Content-Type", "application/json")
	resp, err := b.client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode >= http.StatusBadRequest && resp.StatusCode != http.StatusNotFound {
		err = fmt.Errorf("%s %s: %s: %.200s", r.method, r.path, resp.Status, body)
	}
	return body, err
}

// makeVHost makes a vhost that the user may do everything in.
func (b *broker) makeVHost(ctx context.Context, name string) error {
	allPermissions := []byte(`{"configure":".*","write":".*","read":".*"}`)
	for _, r := range []request{
		{http.MethodPut, "/api/vhosts/" + name, []byte("{}")},
		{http.MethodPut, "/api/permissions/" + name + "/" + url.PathEscape(b.user.Username()), allPermissions},
	} {
		if _, err := b.send(ctx, r); err != nil {
			return fmt.Errorf("making vhost %q: %w", name, err)
		}
	}
	return nil
}

// deleteVHost deletes a vhost, even if ctx is cancelled.
func (b *broker) deleteVHost(ctx context.Context, name string) error {
	withLongTimeout := *b
	withLongTimeout.client.Timeout = 10 * time.Minute // the broker answers after it has deleted every queue
	_, err := withLongTimeout.send(context.WithoutCancel(ctx), request{
		method: http.MethodDelete, path: "/api/vhosts/" + name,
	})
	return err
}

// proxy forwards requests to the management API and records them.
type proxy struct {
	server *http.Server
	url    *url.URL

	mu       sync.Mutex
	requests []request
}

func (b *broker) openProxy(ctx context.Context) (*proxy, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("listening: %w", err)
	}
	p := &proxy{url: &url.URL{Scheme: "http", Host: listener.Addr().String()}}
	forward := &httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { r.SetURL(b.url) },
		Transport: &http.Transport{MaxIdleConnsPerHost: 100},
	}
	p.server = &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		p.record(request{r.Method, r.URL.RequestURI(), body})
		forward.ServeHTTP(w, r)
	})}
	go func() { _ = p.server.Serve(listener) }()
	return p, nil
}

func (p *proxy) record(r request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.requests = append(p.requests, r)
}

// takeRequests returns the requests since it was called last.
func (p *proxy) takeRequests() []request {
	if p == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	requests := p.requests
	p.requests = nil
	return requests
}

func (p *proxy) close() { _ = p.server.Close() }

// bareTimes are the durations of the provider's requests when they are resent without Terraform.
type bareTimes struct{ writes, reads, deletes time.Duration }

// viaProxy returns a copy of the broker that sends its requests through p.
func (b *broker) viaProxy(p *proxy) *broker {
	return &broker{
		url: p.url, user: b.user, amqp: b.amqp, version: b.version,
		client: http.Client{Timeout: b.client.Timeout, Transport: b.client.Transport},
	}
}

// replay resends the apply's writes and the no-change plan's reads to another vhost, and times them.
func replay(
	ctx context.Context, b *broker, senders int, source *measurement, vhost string,
) (times bareTimes, err error) {
	times.writes, err = b.sendWrites(ctx, senders, source.vhost, vhost, source.apply,
		"exchanges", "queues", "bindings", "policies")
	if err == nil {
		times.reads, err = b.sendAll(ctx, senders, source.vhost, vhost, source.plan.requests, "")
	}
	return times, err
}

// sendWrites resends a phase's writes, one kind of object at a time, so that a concurrent request cannot overtake a
// request that it depends on.
func (b *broker) sendWrites(
	ctx context.Context, senders int, from, to string, source phase, kinds ...string,
) (sum time.Duration, _ error) {
	writes := slices.DeleteFunc(slices.Clone(source.requests), func(r request) bool { return !r.isWrite() })
	for _, kind := range kinds {
		elapsed, err := b.sendAll(ctx, senders, from, to, writes, "/api/"+kind+"/")
		if err != nil {
			return 0, err
		}
		sum += elapsed
	}
	return sum, nil
}

// sendAll resends the requests whose path starts with prefix to another vhost.
func (b *broker) sendAll(ctx context.Context, senders int, from, to string, requests []request, prefix string) (time.Duration, error) {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(senders)
	start := time.Now()
	for _, r := range requests {
		if !strings.HasPrefix(r.path, prefix) {
			continue
		}
		r.path = strings.Replace(r.path, "/"+from, "/"+to, 1) // the path of a list ends with the vhost
		group.Go(func() error {
			_, err := b.send(ctx, r)
			return err
		})
	}
	err := group.Wait()
	return time.Since(start), err
}
