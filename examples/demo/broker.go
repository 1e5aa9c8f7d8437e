package main

import (
	"bytes"
	"cmp"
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

	"github.com/redeliver/terraform-provider-redeliver/examples/internal/demo"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

// broker is the broker the demo runs on and the vhost it created there.
type broker struct {
	endpoint, username, password string
	amqp                         *url.URL
	vhost, version, consumerUser string
	privateNode                  *rmqtest.Broker
}

// openBroker takes the configured broker or starts a private one.
func openBroker(ctx context.Context) (*broker, error) {
	b, err := configuredBroker()
	if err != nil {
		return nil, err
	}
	if b == nil {
		if b, err = startPrivateBroker(ctx); err != nil {
			return nil, err
		}
	}
	b.vhost = fmt.Sprintf("redeliver-demo-%d", os.Getpid())
	b.consumerUser = b.vhost + "-consumer"
	var overview struct {
		Version string `json:"rabbitmq_version"`
	}
	if err := b.request(ctx, http.MethodGet, "overview", nil, &overview); err != nil {
		err = fmt.Errorf("cannot reach the broker at %s: %w", b.endpoint, err)
		if b.privateNode != nil {
			err = errors.Join(err, b.privateNode.Stop())
		}
		return nil, err
	}
	b.version = overview.Version
	err = b.request(ctx, http.MethodPut, "vhosts/"+b.vhost, map[string]any{}, nil)
	if err == nil {
		fullAccess := map[string]string{"configure": ".*", "write": ".*", "read": ".*"}
		err = b.request(ctx, http.MethodPut, "permissions/"+b.vhost+"/"+url.PathEscape(b.username), fullAccess, nil)
	}
	if err != nil {
		return nil, errors.Join(err, b.close())
	}
	return b, nil
}

// configuredBroker reads the variables that "make broker" prints. It returns nil if they are not set, and uses the first
// of several endpoints.
func configuredBroker() (*broker, error) {
	firstAddress := func(variable string) string {
		address, _, _ := strings.Cut(os.Getenv(variable), ",")
		return strings.TrimSuffix(strings.TrimSpace(address), "/")
	}
	b := &broker{
		endpoint: firstAddress("REDELIVER_RABBITMQ_ENDPOINTS"),
		username: os.Getenv("REDELIVER_RABBITMQ_USERNAME"), password: os.Getenv("REDELIVER_RABBITMQ_PASSWORD"),
	}
	if b.endpoint == "" {
		return nil, nil //nolint:nilnil // none is configured, which is no error
	}
	address := cmp.Or(os.Getenv("REDELIVER_DEMO_AMQP_URL"), firstAddress("REDELIVER_RABBITMQ_AMQP_ENDPOINTS"),
		os.Getenv("AMQP_URL"))
	if address == "" || b.username == "" {
		return nil, errors.New("REDELIVER_RABBITMQ_ENDPOINTS is set, so REDELIVER_RABBITMQ_USERNAME, REDELIVER_RABBITMQ_PASSWORD and " +
			"REDELIVER_RABBITMQ_AMQP_ENDPOINTS (amqp://host:5672) must be set too; unset it to use a private broker")
	}
	var err error
	if b.amqp, err = url.Parse(address); err != nil || b.amqp.Host == "" {
		// The address is not repeated: it may have a password in it.
		return nil, errors.New("the broker's AMQP address is not a URL such as amqp://host:5672: correct REDELIVER_RABBITMQ_AMQP_ENDPOINTS, " +
			"REDELIVER_DEMO_AMQP_URL or AMQP_URL")
	}
	return b, nil
}

// startPrivateBroker starts a RabbitMQ node on loopback.
func startPrivateBroker(ctx context.Context) (*broker, error) {
	fmt.Println("starting a private RabbitMQ on loopback ...")
	privateNode, err := rmqtest.Start(ctx, rmqtest.Options{Install: true, Progress: os.Stdout})
	if err != nil {
		return nil, err
	}
	address, err := url.Parse(privateNode.AMQPURL("/"))
	if err != nil {
		return nil, errors.Join(err, privateNode.Stop())
	}
	return &broker{
		endpoint: privateNode.ManagementURL(), amqp: address, username: privateNode.Username(),
		password: privateNode.Password(), privateNode: privateNode,
	}, nil
}

// env returns the variables that lead the provider to the broker. A private broker inherits no setting.
func (b *broker) env() []string {
	const prefix = "REDELIVER_RABBITMQ_"
	env := []string{prefix + "ENDPOINTS=" + b.endpoint}
	if b.privateNode != nil {
		env = demo.EnvWithOnly(prefix, "ENDPOINTS", b.endpoint)
	}
	return append(env, prefix+"USERNAME="+b.username, prefix+"PASSWORD="+b.password)
}

// close stops the private broker, or else deletes the demo's vhost and user. It works even after an interrupt.
func (b *broker) close() error {
	if b.privateNode != nil {
		return b.privateNode.Stop()
	}
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	return errors.Join(
		b.request(ctx, http.MethodDelete, "vhosts/"+b.vhost, nil, nil),
		b.request(ctx, http.MethodDelete, "users/"+b.consumerUser, nil, nil),
	)
}

// createConsumerUser creates the consumer's user with the permissions that Terraform computed, and returns its URL.
func (b *broker) createConsumerUser(ctx context.Context, permissions permissions) (string, error) {
	password := fmt.Sprintf("%x", time.Now().UnixNano())
	user := map[string]any{"password": password, "tags": ""}
	if err := b.request(ctx, http.MethodPut, "users/"+b.consumerUser, user, nil); err != nil {
		return "", err
	}
	if err := b.request(ctx, http.MethodPut, "permissions/"+b.vhost+"/"+b.consumerUser, permissions, nil); err != nil {
		return "", err
	}
	return b.urlOf(url.UserPassword(b.consumerUser, password)), nil
}

// urlOf is the AMQP URL of the demo's vhost for a user.
func (b *broker) urlOf(user *url.Userinfo) string {
	u := *b.amqp
	u.User, u.Path, u.RawPath = user, "/"+b.vhost, ""
	return u.String()
}

// recreateWithTTL recreates a hold queue with another TTL, as an operator might in the management UI.
func (b *broker) recreateWithTTL(ctx context.Context, vhost, queue string, ttl int) error {
	queuePath := "queues/" + url.PathEscape(vhost) + "/" + queue
	var live struct {
		Arguments map[string]any `json:"arguments"`
	}
	if err := b.request(ctx, http.MethodGet, queuePath, nil, &live); err != nil {
		return err
	}
	oldTTL := live.Arguments["x-message-ttl"]
	live.Arguments["x-message-ttl"] = ttl
	fmt.Printf("%s: x-message-ttl %v -> %d\n", queue, oldTTL, ttl)
	for _, step := range []struct {
		method, path string
		body         any
	}{
		{http.MethodDelete, queuePath, nil},
		{http.MethodPut, queuePath, map[string]any{"durable": true, "arguments": live.Arguments}},
		{http.MethodPost, "bindings/" + url.PathEscape(vhost) + "/e/orders-retry/q/" + queue, map[string]any{"routing_key": queue}},
	} {
		if err := b.request(ctx, step.method, step.path, step.body, nil); err != nil {
			return err
		}
	}
	return b.awaitCounts(ctx, queuePath)
}

// awaitCounts waits until the management API reports the message count of a new queue, which takes a few seconds. Until
// then a plan that replaces the queue warns that it may hold messages. If the count never comes, that warning is right.
func (b *broker) awaitCounts(ctx context.Context, queuePath string) error {
	for deadline := time.Now().Add(30 * time.Second); time.Now().Before(deadline); {
		var queue struct {
			Messages *int `json:"messages"`
		}
		if err := b.request(ctx, http.MethodGet, queuePath, nil, &queue); err != nil || queue.Messages != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(250 * time.Millisecond):
		}
	}
	return nil
}

// request sends a request to the management API.
func (b *broker) request(ctx context.Context, method, path string, body, response any) error {
	var payload io.Reader
	if body != nil {
		text, err := json.Marshal(body)
		if err != nil {
			return err
		}
		payload = bytes.NewReader(text)
	}
	req, err := http.NewRequestWithContext(ctx, method, b.endpoint+"/api/"+path, payload)
	if err != nil {
		return err
	}
	req.SetBasicAuth(b.username, b.password)
	req.Close = true // RabbitMQ closes an idle connection after 5 s, which can fail the next write
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	if resp.StatusCode >= 300 && (method != http.MethodDelete || resp.StatusCode != http.StatusNotFound) {
		return fmt.Errorf("%s /api/%s: %s: %s", method, path, resp.Status, text)
	}
	if response == nil {
		return nil
	}
	return json.Unmarshal(text, response)
}
