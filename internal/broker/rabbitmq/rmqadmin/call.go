package rmqadmin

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
	"strings"
	"time"

	rabbithole "github.com/michaelklishin/rabbit-hole/v3"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
)

const (
	// placeholderURL is a placeholder for the endpoint, which is chosen for each try.
	placeholderURL = "http://rabbitmq.invalid"
	// maxErrorBody and maxBody limit how many bytes of a response are read.
	maxErrorBody = 64 << 10
	maxBody      = 1 << 30
	anyEndpoint  = -1
)

// objectKind decides which permissions a request needs. It is "" if no advice depends on it.
type objectKind string

const (
	kindQueue    objectKind = "queue"
	kindExchange objectKind = "exchange"
	kindPolicy   objectKind = "policy"
	kindBinding  objectKind = "binding"
	// kindContents is a vhost that a request checks for access.
	kindContents objectKind = "contents"
)

// object is the object of a request. One that has no name of its own, such as a binding or a list, has a description.
type object struct {
	kind objectKind
	name string
}

func (o object) String() string {
	if o.kind == kindQueue || o.kind == kindExchange || o.kind == kindPolicy {
		return fmt.Sprintf("%s %q", o.kind, o.name)
	}
	return o.name
}

// call is one request, with a description of the operation for its errors. It is the http.RoundTripper under the
// library rabbit-hole ([call.api]) and under plain requests ([call.send]): it adds the context, endpoint failover,
// retries and typed errors.
type call struct {
	client    *Client
	ctx       context.Context //nolint:containedctx // rabbit-hole's methods take no context
	op, vhost string
	object    object
	// endpoint is the index of the only endpoint to use, or anyEndpoint to try all in turn.
	endpoint int
	// triesOnce disables retries.
	triesOnce bool
	// accept is the media type to accept, if it is not JSON.
	accept string
	// deadLetterExchange is that of a queue to create, as permissions name it. It is "" if there is none.
	deadLetterExchange string

	// response is the response, or nil until it arrives.
	response *response
	// mayHaveReachedBroker is set if an earlier try may have reached the broker although no answer came back.
	mayHaveReachedBroker bool
}

func (c *Client) newCall(ctx context.Context, op string, o object, vhost string) *call {
	return &call{client: c, ctx: ctx, op: op, object: o, vhost: vhost, endpoint: anyEndpoint}
}

// api is rabbit-hole's client for this call. Its errors go through [call.convertError].
func (x *call) api() *rabbithole.Client {
	rh := &rabbithole.Client{Endpoint: placeholderURL, Username: x.client.cfg.Username, Password: x.client.cfg.Password}
	rh.SetTransport(x)
	return rh
}

// finish closes the response of a rabbit-hole method, or converts its error.
func (x *call) finish(res *http.Response, err error) error {
	if err != nil {
		return x.convertError(err)
	}
	return res.Body.Close()
}

// convertError converts an error from rabbit-hole. It unwraps this package's own error if net/http has wrapped it. Any
// other error, such as a decoding failure, becomes an [*Error].
func (x *call) convertError(err error) error {
	var urlErr *url.Error
	switch {
	case errors.As(err, &urlErr):
		return urlErr.Err
	case x.response != nil:
		return x.foreignResponseError(x.response, err)
	default:
		return x.newError(nil, 0, err)
	}
}

// get decodes a response into a type of this package. rabbit-hole's types round large integers and lack fields.
func get[T any](x *call, params url.Values, path ...string) (result T, err error) {
	err = x.send(http.MethodGet, params, nil, path...)
	if err != nil {
		if x.op == opList && errors.Is(err, ErrVHostGone) {
			return result, nil // a missing vhost has no objects
		}
		return result, err
	}
	err = json.Unmarshal(x.response.body, &result)
	if err != nil {
		return result, x.foreignResponseError(x.response, err)
	}
	return result, nil
}

// getExisting is get for a list in which RabbitMQ writes [] for an object that was deleted meanwhile, as it does for vhosts.
func getExisting[T any](x *call, params url.Values, path ...string) ([]T, error) {
	items, err := get[[]json.RawMessage](x, params, path...)
	var all []T
	for _, item := range items {
		if string(item) == "[]" {
			continue
		}
		var object T
		if err := json.Unmarshal(item, &object); err != nil {
			return nil, x.foreignResponseError(x.response, err)
		}
		all = append(all, object)
	}
	return all, err
}

// send makes a request that rabbit-hole has no method or no field for.
func (x *call) send(method string, params url.Values, body []byte, path ...string) error {
	target := placeholderURL + "/api"
	for _, part := range path {
		target += "/" + url.PathEscape(part)
	}
	req, err := http.NewRequestWithContext(x.ctx, method, target+"?"+params.Encode(), bytes.NewReader(body))
	if err != nil {
		return x.newError(nil, 0, err)
	}
	req.SetBasicAuth(x.client.cfg.Username, x.client.cfg.Password)
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Accept", x.accept)
	return x.roundTripChecked(req)
}

// RoundTrip implements http.RoundTripper. It turns every unsuccessful response into an error, because rabbit-hole
// treats any 404 to a DELETE as success, even a proxy's.
func (x *call) RoundTrip(req *http.Request) (*http.Response, error) {
	if err := x.roundTripChecked(req); err != nil {
		return nil, err
	}
	return &http.Response{
		StatusCode: x.response.status, Header: x.response.header, Body: io.NopCloser(bytes.NewReader(x.response.body)),
		Request: req,
	}, nil
}

// roundTripChecked sends the request with retries, and turns an unsuccessful response into an error.
func (x *call) roundTripChecked(req *http.Request) error {
	resp, err := x.retry(req)
	if err != nil {
		return err
	}
	x.response = resp
	switch {
	case resp.status >= http.StatusMultipleChoices:
		return x.classifyResponse(resp)
	case x.isWrite(req) && resp.status != http.StatusCreated && resp.status != http.StatusNoContent:
		return x.foreignResponseError(resp, nil)
	}
	return nil
}

// isWrite reports whether a request changes the broker. A basic.get is a POST, but reads.
func (x *call) isWrite(req *http.Request) bool {
	return req.Method != http.MethodGet && req.Method != http.MethodHead && x.op != opRead
}

// response is one endpoint's HTTP response.
type response struct {
	endpoint    int
	method, url string
	status      int
	header      http.Header
	body        []byte
}

// try sends the request to one endpoint and reads the whole answer, within the request timeout. A write that is under
// way is not cut off when x.ctx ends: RabbitMQ 3.10 stops in the middle of a declaration, and leaves a quorum queue
// without a leader, which accepts no messages and cannot be counted.
func (x *call) try(req *http.Request, endpointIndex int) (*response, error) {
	c := x.client
	if err := x.ctx.Err(); err != nil {
		return nil, err
	}
	parentCtx := x.ctx
	if x.isWrite(req) {
		parentCtx = context.WithoutCancel(x.ctx)
	}
	ctx, cancel := context.WithTimeout(parentCtx, c.cfg.RequestTimeout)
	defer cancel()
	out, err := c.request(ctx, req, endpointIndex)
	if err != nil {
		return nil, err
	}
	start := time.Now()
	c.requests.Add(1)
	result, err := c.send(out)
	fields := map[string]any{"method": out.Method, "url": out.URL.Redacted(), "duration_ms": time.Since(start).Milliseconds()}
	if err != nil {
		x.mayHaveReachedBroker = x.mayHaveReachedBroker || !connerr.IsDial(err)
		if x.ctx.Err() == nil && ctx.Err() != nil {
			err = fmt.Errorf("no answer within %s: %w", c.cfg.RequestTimeout, ctx.Err())
		}
		fields["error"] = err.Error()
		c.cfg.Logf(x.ctx, "RabbitMQ did not answer", fields)
		return nil, err
	}
	c.silence.end()
	x.mayHaveReachedBroker = x.mayHaveReachedBroker || result.status >= http.StatusInternalServerError
	result.endpoint = endpointIndex
	fields["status"] = result.status
	c.cfg.Logf(x.ctx, "RabbitMQ answered", fields)
	return result, nil
}

// request copies req, addresses it to an endpoint and adds the configured headers. Unlike rabbit-hole's requests, it
// keeps the connection alive.
func (c *Client) request(ctx context.Context, req *http.Request, endpointIndex int) (*http.Request, error) {
	target, err := url.Parse(string(c.endpoints[endpointIndex]) + req.URL.EscapedPath())
	if err != nil {
		return nil, err
	}
	target.RawQuery = req.URL.RawQuery
	out := req.Clone(ctx)
	out.URL, out.Host, out.Close = target, target.Host, false
	if req.GetBody != nil {
		out.Body, err = req.GetBody()
		if err != nil {
			return nil, err
		}
	}
	out.Header.Set("Accept", cmp.Or(req.Header.Get("Accept"), "application/json"))
	out.Header.Set("User-Agent", c.cfg.UserAgent)
	headers := c.cfg.Headers
	if c.cfg.HeadersFile != nil {
		headers = c.cfg.HeadersFile()
	}
	for name, values := range headers {
		out.Header[http.CanonicalHeaderKey(name)] = values
		if http.CanonicalHeaderKey(name) == "Host" && len(values) > 0 {
			out.Host = values[0]
		}
	}
	return out, nil
}

// send sends one request and reads the answer. Redirects are not followed, so that no other host gets the credentials.
func (c *Client) send(req *http.Request) (*response, error) {
	res, err := connerr.Do(c.http.current().RoundTrip, req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	limit := int64(maxErrorBody)
	if res.StatusCode < http.StatusMultipleChoices {
		limit = maxBody
	}
	body, err := io.ReadAll(io.LimitReader(res.Body, limit))
	if err != nil {
		return nil, fmt.Errorf("reading the answer: %w", err)
	}
	// The query string would only clutter error messages.
	displayURL := *req.URL
	displayURL.RawQuery = ""
	return &response{
		method: req.Method, url: displayURL.Redacted(), status: res.StatusCode, header: res.Header, body: body,
	}, nil
}

// newError builds the error of a request that got no usable response.
func (x *call) newError(req *http.Request, status int, cause error) *Error {
	e := &Error{Op: x.op, Object: x.object.String(), VHost: x.vhost, Status: status, cause: cause}
	if req != nil {
		e.Method, e.URL = req.Method, strings.TrimPrefix(req.URL.Redacted(), placeholderURL)
	}
	switch {
	case errors.Is(cause, context.Canceled):
		e.Reason = "stopped before RabbitMQ answered: " + cause.Error()
	case errors.Is(cause, context.DeadlineExceeded):
		e.Reason = "timed out before RabbitMQ answered: " + cause.Error()
	}
	return e
}
