// Package natsapi is a connection to NATS for consumers, publishers and administration. It keeps secrets out of errors, and
// reports a missing permission at once: the server itself lets such a request time out.
package natsapi

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-version"
	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// RequestTimeout bounds a request whose context has no earlier deadline.
const RequestTimeout = 15 * time.Second

// Config says how to connect.
type Config struct {
	// URL is one or more servers, separated by commas. It may hold credentials.
	URL string
	// Domain is the JetStream domain; "" is that of the server.
	Domain string
	// TLS, if set, makes TLS mandatory.
	TLS *tls.Config
	// Name is what the server's monitoring shows, and Inbox is the prefix of reply subjects.
	Name, Inbox string
	// Options come last, and override everything else.
	Options []nats.Option
}

// Conn is a connection. It is safe for concurrent use.
type Conn struct {
	*nats.Conn
	// Domain is that of the configuration.
	Domain string

	mu      sync.Mutex
	shares  map[*Share]struct{}
	watches map[*watch]struct{}
	// request sends a request and waits for its reply.
	request func(context.Context, *nats.Msg) (*nats.Msg, error)
	// noReplies is set once the server has refused a subscription. It says so only once, and no later request is answered.
	noReplies error
	// callbackErr is the last error of a credentials callback.
	callbackErr atomic.Pointer[error]
}

type watch struct {
	subject string
	denied  func(error)
}

// API is the subject of a request to the JetStream API, such as "STREAM.INFO.orders".
func (c *Conn) API(operation string) string { return natstopology.APIPrefix(c.Domain) + operation }

// IsDenied reports whether an error is a [*PermissionError].
func IsDenied(err error) bool {
	_, denied := errors.AsType[*PermissionError](err)
	return denied
}

// PermissionError says that the user may not publish or subscribe to a subject.
type PermissionError struct {
	Subject   string
	Subscribe bool
}

func (e *PermissionError) Error() string {
	verb := "publish"
	if e.Subscribe {
		verb = "subscribe"
	}
	return fmt.Sprintf("the NATS user may not %s to %q; use the user of this role and topic, or allow it in the user's permissions", verb, e.Subject)
}

// Hosts lists the servers of a URL without credentials. Its error quotes nothing, because any part may be a password.
func Hosts(urls string) (string, error) {
	var hosts []string
	for text := range strings.SplitSeq(urls, ",") {
		if text = strings.TrimSpace(text); !strings.Contains(text, "://") {
			text = "nats://" + text
		}
		u, err := url.Parse(text)
		if err != nil || u.Hostname() == "" || !schemes.MatchString(u.Scheme) || strings.Contains(u.Path+u.RawQuery+u.Fragment, "@") ||
			u.User == nil && len(hosts) == 0 && strings.Contains(urls, "@") {
			return "", errors.New("the NATS URL is empty or invalid: use nats://HOST:4222 or tls://HOST:4222, and percent-encode special characters in a user or password")
		}
		hosts = append(hosts, u.Host)
	}
	return strings.Join(hosts, ", "), nil
}

var schemes = regexp.MustCompile(`^(nats|tls|wss?)$`)

// Dial connects, and refuses a server that is too old.
func Dial(ctx context.Context, cfg Config) (*Conn, error) {
	hosts, err := Hosts(cfg.URL)
	if err != nil {
		return nil, err
	}
	c := &Conn{Domain: cfg.Domain, watches: map[*watch]struct{}{}, shares: map[*Share]struct{}{}}
	options := []nats.Option{nats.Name(cfg.Name), nats.Timeout(10 * time.Second), nats.MaxReconnects(-1), nats.ReconnectWait(250 * time.Millisecond)}
	if cfg.Inbox != "" {
		options = append(options, nats.CustomInboxPrefix(cfg.Inbox))
	}
	if cfg.TLS != nil {
		options = append(options, nats.Secure(cfg.TLS.Clone()))
	}
	options = append(append(options, cfg.Options...), c.chainErrorHandler, c.noteCallbackErrors)
	done := make(chan error)
	go func() {
		conn, err := nats.Connect(cfg.URL, options...)
		c.Conn, c.request = conn, conn.RequestMsgWithContext
		select {
		case done <- err:
		case <-ctx.Done():
			conn.Close() // nil is allowed
		}
	}()
	select {
	case err = <-done:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if failed := c.callbackErr.Load(); err != nil && failed != nil && ctx.Err() == nil {
		err = fmt.Errorf("getting the credentials: %w", *failed)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot connect to NATS at %s: %w%s", hosts, err, hint(err))
	}
	if have, err := version.NewVersion(c.ConnectedServerVersion()); err == nil && have.Core().LessThan(version.Must(version.NewVersion(natstopology.MinServerVersion))) {
		c.Close()
		return nil, fmt.Errorf("the NATS server at %s has version %s: upgrade it to %s or later", hosts, have, natstopology.MinServerVersion)
	}
	return c, nil
}

// noteCallbackErrors keeps the errors of credentials callbacks. The client reports only why its last address failed.
func (c *Conn) noteCallbackErrors(o *nats.Options) error {
	if jwt := o.UserJWT; jwt != nil {
		o.UserJWT = func() (string, error) {
			token, err := jwt()
			return token, c.noteCallbackError(err)
		}
	}
	if sign := o.SignatureCB; sign != nil {
		o.SignatureCB = func(nonce []byte) ([]byte, error) {
			signature, err := sign(nonce)
			return signature, c.noteCallbackError(err)
		}
	}
	return nil
}

func (c *Conn) noteCallbackError(err error) error {
	if err != nil {
		c.callbackErr.Store(&err)
	}
	return err
}

func hint(err error) string {
	switch text := strings.ToLower(err.Error()); {
	case strings.Contains(text, "authorization violation"):
		return "; check the user and password, token, NKey or credentials file, and that one is set"
	case strings.Contains(text, "unknown authority"):
		return "; provide the server's CA certificate"
	case strings.Contains(text, "certificate required"):
		return "; provide a client certificate"
	case errors.Is(err, nats.ErrNoServers):
		return "; check the host and port"
	}
	return ""
}

var violation = regexp.MustCompile(`(?i)permissions violation for (publish|subscription) to ("(?:[^"\\]|\\.)*")`)

// chainErrorHandler passes permission violations to the watches, and every error to the application's handler.
func (c *Conn) chainErrorHandler(o *nats.Options) error {
	theirs := o.AsyncErrorCB
	o.AsyncErrorCB = func(conn *nats.Conn, sub *nats.Subscription, err error) {
		if match := violation.FindStringSubmatch(err.Error()); match != nil {
			subject, _ := strconv.Unquote(match[2])
			denied := &PermissionError{Subject: subject, Subscribe: !strings.EqualFold(match[1], "publish")}
			if denied.Subscribe { // the rest of an inbox is random
				denied.Subject = cmp.Or(conn.Opts.InboxPrefix, "_INBOX") + ".>"
			}
			if operation, ok := strings.CutPrefix(subject, natstopology.APIPrefix("")); ok {
				denied.Subject = c.API(operation) // a server removes its own domain before it checks a subject
			}
			c.deny(denied)
			c.denyShares(subject, denied)
		}
		if theirs != nil {
			theirs(conn, sub, err)
		}
	}
	return nil
}

func (c *Conn) deny(err *PermissionError) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err.Subscribe {
		c.noReplies = err
	}
	for w := range c.watches {
		if err.Subscribe || natstopology.Overlap(w.subject, err.Subject) {
			w.denied(err)
		}
	}
}

// OnDenied calls denied with a [*PermissionError] when the server refuses a publish that matches subject, or any
// subscription. denied must not block or use the connection.
func (c *Conn) OnDenied(subject string, denied func(error)) (stop func()) {
	w := &watch{subject, denied}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.watches[w] = struct{}{}; c.noReplies != nil {
		denied(c.noReplies)
	}
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.watches, w)
	}
}

// Send sends a request and waits for its reply.
func (c *Conn) Send(ctx context.Context, msg *nats.Msg) (*nats.Msg, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, RequestTimeout, fmt.Errorf("NATS did not answer a request to %q within %s: %w", msg.Subject, RequestTimeout, nats.ErrTimeout))
	defer cancel()
	ctx, deny := context.WithCancelCause(ctx)
	defer deny(nil)
	defer c.OnDenied(msg.Subject, deny)()
	reply, err := c.request(ctx, msg)
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return reply, err
}
