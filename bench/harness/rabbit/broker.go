// Package rabbit prepares a RabbitMQ broker for benchmarks, and records the requests to its management API.
package rabbit

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

// Broker is the broker of withbroker.
type Broker struct {
	// URL is the management API's address, and AMQP is that of the AMQP listener. Neither has credentials.
	URL, AMQP          string
	Username, Password string
	Version            string
	client             *http.Client
}

// Open reads the broker's addresses from the environment, and asks for its version.
func Open(ctx context.Context) (*Broker, error) {
	management, err := url.Parse(os.Getenv(rmqtest.EnvManagementURL))
	if err != nil || management.User == nil {
		return nil, fmt.Errorf("no broker: run it with bin/withbroker, which sets %s", rmqtest.EnvManagementURL)
	}
	amqp, err := url.Parse(os.Getenv(rmqtest.EnvAMQPURL))
	if err != nil {
		return nil, errors.New("the broker's AMQP URL cannot be read") // without the text, which has a password
	}
	b := &Broker{
		URL: management.Scheme + "://" + management.Host, AMQP: amqp.Scheme + "://" + amqp.Host,
		Username: management.User.Username(),
		// The broker answers the deletion of a vhost after it has deleted every queue.
		client: &http.Client{Timeout: 10 * time.Minute, Transport: &http.Transport{MaxIdleConnsPerHost: 100}},
	}
	b.Password, _ = management.User.Password()
	var overview struct {
		Version string `json:"rabbitmq_version"`
	}
	body, err := b.Send(ctx, Request{Method: http.MethodGet, Path: "/api/overview"})
	if err == nil {
		err = json.Unmarshal(body, &overview)
	}
	if err != nil {
		return nil, fmt.Errorf("reading the broker's version: %w", err)
	}
	b.Version = overview.Version
	return b, nil
}

// AMQPURL returns the URL of a vhost, with credentials.
func (b *Broker) AMQPURL(vhost string) string {
	credentials := url.UserPassword(b.Username, b.Password).String()
	return strings.Replace(b.AMQP, "://", "://"+credentials+"@", 1) + "/" + url.PathEscape(vhost)
}

// Request is one request to the management API.
type Request struct {
	Method string
	Path   string // escaped, with the query
	Body   []byte
}

// IsWrite reports whether a request changes the broker. The only POST to a queue is a basic.get, which reads.
func (r Request) IsWrite() bool {
	isBasicGet := r.Method == http.MethodPost && strings.HasPrefix(r.Path, "/api/queues/")
	return r.Method != http.MethodGet && !isBasicGet
}

// Send sends a request and returns the response body. A 404 is no error.
func (b *Broker) Send(ctx context.Context, r Request) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, r.Method, b.URL+r.Path, bytes.NewReader(r.Body))
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", r.Method, r.Path, err)
	}
	req.SetBasicAuth(b.Username, b.Password)
	req.Header.Set("Content-Type", "application/json")
	resp, err := b.client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode >= http.StatusBadRequest && resp.StatusCode != http.StatusNotFound {
		err = fmt.Errorf("%s %s: %s: %.200s", r.Method, r.Path, resp.Status, body)
	}
	return body, err
}

// MakeVHost makes a vhost that the user may do everything in.
func (b *Broker) MakeVHost(ctx context.Context, name string) error {
	allPermissions := []byte(`{"configure":".*","write":".*","read":".*"}`)
	for _, r := range []Request{
		{http.MethodPut, "/api/vhosts/" + name, []byte("{}")},
		{http.MethodPut, "/api/permissions/" + name + "/" + url.PathEscape(b.Username), allPermissions},
	} {
		if _, err := b.Send(ctx, r); err != nil {
			return fmt.Errorf("making vhost %q: %w", name, err)
		}
	}
	return nil
}

// DeleteVHost deletes a vhost, even if ctx is cancelled. It tries again if the broker abandons a long deletion.
func (b *Broker) DeleteVHost(ctx context.Context, name string) error {
	err := io.EOF
	for attempt := 0; attempt < 10 && errors.Is(err, io.EOF); attempt++ {
		_, err = b.Send(context.WithoutCancel(ctx), Request{Method: http.MethodDelete, Path: "/api/vhosts/" + name})
	}
	return err
}
