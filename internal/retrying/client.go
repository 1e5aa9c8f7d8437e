package retrying

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

const (
	requestTimeout  = 30 * time.Second
	maxResponseSize = 256 << 20
	maxRefusalSize  = 512
	// maxTries is how often an action is sent to a load balancer, until it reaches the right replica.
	maxTries = 100
)

// Client asks one replica: a consumer's health handler, or a sidecar's listener.
type Client struct {
	// Token, if set, returns the token. It is sent only to an address that has asked for it.
	Token func() (string, error)
	// Query narrows what List returns.
	Query Query

	url *url.URL
	// address is the host and port to connect to.
	address string
	http    *http.Client
	// listed are the queues of the last list.
	listed []Queue
	// wantsToken is shared by the clients of one address. Each list then takes one request: with two, a load balancer
	// that takes turns would always let the same replica answer.
	wantsToken *atomic.Bool
}

// NewClient returns a client for host:port, or for the URL below which the probes are served. It connects to nothing.
func NewClient(address string) (*Client, error) {
	if !strings.Contains(address, "://") {
		address = "http://" + address
	}
	u, err := url.Parse(address)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, errors.New("an instance's address is not valid: use host:port, or the URL of its probes")
	}
	if slices.Contains([]string{Path, "readyz", "livez"}, path.Base(u.Path)) {
		u = u.JoinPath("..")
	}
	return newClient(u.JoinPath(Path), u.Host, new(atomic.Bool)), nil
}

func newClient(u *url.URL, address string, wantsToken *atomic.Bool) *Client {
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, IdleConnTimeout: requestTimeout}
	if address != u.Host {
		transport.DialContext = func(ctx context.Context, network, _ string) (net.Conn, error) {
			return (&net.Dialer{Timeout: requestTimeout}).DialContext(ctx, network, address)
		}
	}
	// A redirect would turn an action into a GET, or send the token elsewhere.
	noRedirect := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	client := &http.Client{Transport: transport, Timeout: requestTimeout, CheckRedirect: noRedirect}
	return &Client{url: u, address: address, http: client, wantsToken: wantsToken}
}

// Resolve returns a new client for each address that the host's name has now, as a headless Service has one for each
// replica. It uses one IP version, because a replica may have an address of each.
func (c *Client) Resolve(
	ctx context.Context, lookup func(ctx context.Context, network, host string) ([]net.IP, error),
) (clients []*Client) {
	var ips []net.IP
	if proxy, _ := http.ProxyFromEnvironment(&http.Request{URL: c.url}); proxy == nil {
		ips, _ = lookup(ctx, "ip", c.url.Hostname()) // the request reports an unknown name
	}
	if v4 := slices.DeleteFunc(slices.Clone(ips), func(ip net.IP) bool { return ip.To4() == nil }); len(v4) > 0 {
		ips = v4
	}
	if len(ips) < 2 {
		return []*Client{newClient(c.url, c.address, c.wantsToken)}
	}
	for _, ip := range ips {
		address := net.JoinHostPort(ip.String(), cmp.Or(c.url.Port(), c.url.Scheme))
		clients = append(clients, newClient(c.url, address, c.wantsToken))
	}
	return clients
}

// Close closes the connection. A later request opens another, which a load balancer may give to another replica.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// String returns the replica's host and port.
func (c *Client) String() string { return c.address }

// List returns the replica's failing messages. It changes nothing.
func (c *Client) List(ctx context.Context) (Report, error) {
	sendsToken := c.Token != nil && c.wantsToken.Load()
	report, err := c.list(ctx, sendsToken, "")

	needsToken := errors.Is(err, ErrWrongToken) || slices.ContainsFunc(report.Queues, c.Query.needsToken)
	if needsToken && !sendsToken && c.Token != nil {
		c.wantsToken.Store(true)
		report, err = c.list(ctx, true, "")
	}
	if err != nil {
		return Report{}, fmt.Errorf("instance %s: %w", c, err)
	}

	c.listed = report.Queues
	return report, nil
}

// ListNext returns the next page of a queue that the same replica has listed, and updates the queue's counts.
func (c *Client) ListNext(ctx context.Context, q *Queue) ([]Message, error) {
	for range maxTries {
		page, err := c.list(ctx, c.Token != nil, q.Next)
		if err != nil {
			return nil, fmt.Errorf("instance %s: %w", c, err)
		}

		if i := slices.IndexFunc(page.Queues, func(other Queue) bool { return other.Instance == q.Instance }); i >= 0 {
			q.Total = page.Queues[i].Total
			q.Unlisted = page.Queues[i].Unlisted
			q.Next = page.Queues[i].Next
			return page.Messages, nil
		}
		c.Close() // a load balancer may have chosen another replica
	}
	return nil, fmt.Errorf("instance %s: the consumer that listed the first messages no longer answers; try again", c)
}

func (c *Client) list(ctx context.Context, sendsToken bool, after string) (report Report, err error) {
	var token string
	if sendsToken {
		if token, err = c.Token(); err != nil {
			return report, err
		}
	}

	page := *c.url
	values := page.Query()
	if after != "" {
		values.Set(afterParameter, after)
	} else {
		c.Query.addTo(values)
	}
	page.RawQuery = values.Encode()

	answer, err := c.send(ctx, http.MethodGet, &page, token, nil)
	if err == nil && (json.Unmarshal(answer, &report) != nil || report.Time.IsZero()) {
		err = errNoConsumer
	}
	return report, err
}

// Act performs an action on up to [MaxMessages] messages that the same replica has listed. It returns one result for
// each handle, in order.
func (c *Client) Act(ctx context.Context, token string, action Action, handles []string) ([]Result, error) {
	request, err := json.Marshal(Request{action, handles})
	if err != nil {
		return nil, err
	}
	for range maxTries {
		var response Response
		answer, err := c.send(ctx, http.MethodPost, c.url, token, request)
		if err == nil && (json.Unmarshal(answer, &response) != nil || len(response.Results) != len(handles)) {
			err = errNoConsumer
		}
		if err != nil {
			return nil, fmt.Errorf("instance %s: %w", c, err)
		}
		// Another replica knows none of the handles, so it has changed nothing.
		hasAnswered := func(q Queue) bool { return q.Instance == "" || slices.Contains(response.Instances, q.Instance) }
		if len(c.listed) == 0 || slices.ContainsFunc(c.listed, hasAnswered) {
			return response.Results, nil
		}
		c.Close()
	}
	return nil, fmt.Errorf("instance %s: the consumer that listed the message no longer answers; try again", c)
}

var errNoConsumer = errors.New("it does not serve /" + Path + "; use the address of the consumer's probes or of the " +
	"sidecar's --listen, and check that its version is recent")

func (c *Client) send(ctx context.Context, method string, u *url.URL, token string, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, u.String(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if body != nil {
		request.Header.Set("Content-Type", "application/json")
	}
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(token))
	}
	response, err := c.http.Do(request)
	if err != nil {
		return nil, errors.Unwrap(err) // without the URL, which may have a secret
	}
	defer func() { _ = response.Body.Close() }()
	switch response.StatusCode {
	case http.StatusOK:
		return io.ReadAll(io.LimitReader(response.Body, maxResponseSize))
	case http.StatusNotFound:
		return nil, errNoConsumer
	}
	var refusal refusal
	if json.NewDecoder(io.LimitReader(response.Body, maxRefusalSize)).Decode(&refusal) != nil || refusal.Error == "" {
		return nil, fmt.Errorf("it answered with status %d; check its address", response.StatusCode)
	}
	if refusal.Error == ErrWrongToken.Error() {
		return nil, ErrWrongToken
	}
	return nil, errors.New(refusal.Error)
}
