package retrying

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"
)

const (
	requestTimeout  = 30 * time.Second
	maxResponseSize = 256 << 20
	maxRefusalSize  = 512
)

// Client asks one replica: a consumer's health handler, or a sidecar's listener.
type Client struct {
	url  *url.URL
	http *http.Client
}

// NewClient returns a client for host:port, or for the URL below which the probes are served. It connects to nothing.
func NewClient(address string) (*Client, error) {
	if !strings.Contains(address, "://") {
		address = "http://" + address
	}
	u, err := url.Parse(address)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, errors.New("a replica's address is not valid: use host:port, or the URL of its probes")
	}
	if slices.Contains([]string{Path, "readyz", "livez"}, path.Base(u.Path)) {
		u = u.JoinPath("..")
	}
	// A redirect would turn an action into a GET, or send the token elsewhere.
	noRedirect := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &Client{u.JoinPath(Path), &http.Client{Timeout: requestTimeout, CheckRedirect: noRedirect}}, nil
}

// String returns the replica's host and port.
func (c *Client) String() string { return c.url.Host }

// List returns the replica's failing messages. It changes nothing.
func (c *Client) List(ctx context.Context) (Report, error) {
	var report Report
	answer, err := c.send(ctx, http.MethodGet, "", nil)
	if err == nil && (json.Unmarshal(answer, &report) != nil || report.Time.IsZero()) {
		err = errNoConsumer
	}
	if err != nil {
		return Report{}, fmt.Errorf("replica %s: %w", c, err)
	}
	return report, nil
}

// Act performs an action on up to [MaxMessages] messages that the same replica has listed. It returns one result for
// each handle, in order.
func (c *Client) Act(ctx context.Context, token string, action Action, handles []string) ([]Result, error) {
	request, err := json.Marshal(Request{action, handles})
	if err != nil {
		return nil, err
	}
	var response Response
	answer, err := c.send(ctx, http.MethodPost, token, request)
	if err == nil && (json.Unmarshal(answer, &response) != nil || len(response.Results) != len(handles)) {
		err = errNoConsumer
	}
	if err != nil {
		return nil, fmt.Errorf("replica %s: %w", c, err)
	}
	return response.Results, nil
}

var errNoConsumer = errors.New("it does not serve /" + Path + "; use the address of the consumer's probes or of the " +
	"sidecar's --listen, and check that its version is recent")

func (c *Client) send(ctx context.Context, method, token string, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, c.url.String(), bytes.NewReader(body))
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
	return nil, errors.New(refusal.Error)
}
