package amqp

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
)

const (
	// dialTimeout bounds connecting to one node, handshakes included. The URL's connection_timeout overrides it.
	dialTimeout = 15 * time.Second
	// CloseTimeout bounds the wait for the broker's reply to connection.close.
	CloseTimeout = 3 * time.Second
)

// Config has a broker's connection settings.
type Config struct {
	// URL is the broker's AMQP URL. It includes the credentials, unless Credentials is set.
	URL string
	// Credentials is called for each connection, and again before its result expires. It overrides the credentials in
	// URL. Optional.
	Credentials func(context.Context) (Credentials, error)
	// OnRenewalError is called when the credentials of an open connection could not be renewed. Optional.
	OnRenewalError func(err error, expires time.Time)
	// Addresses are further nodes ("host" or "host:port") with the same credentials.
	Addresses []string
	// KeepsOrder makes [Broker.Dial] try the nodes in their order, even one that has failed recently.
	KeepsOrder bool
	// ConnectTimeout bounds opening the socket, without the handshakes. Optional.
	ConnectTimeout time.Duration
	// TLS is used with amqps; if it is nil, the URL's parameters configure TLS. It is not modified.
	TLS *tls.Config
	// VHost is the virtual host. If it is empty, the vhost in URL is used.
	VHost string
	// Name is shown for the connections in the management UI.
	Name string
}

// Broker dials the nodes of one broker.
type Broker struct {
	cfg  Config
	urls []*url.URL // one for each node, with credentials: never printed
	// urlTLS is loaded from the URL's parameters. It keeps the last good content of their files.
	urlTLS atomic.Pointer[tls.Config]
	// callbackUser is the user that [Config].Credentials returned for the last login.
	callbackUser atomic.Pointer[string]
}

// NewBroker reads the configuration. It connects to nothing, and its errors
// quote nothing of the URL, since a password that is not percent-encoded can end
// up in any part of it.
func NewBroker(cfg Config) (*Broker, error) {
	if cfg.URL == "" {
		return nil, errors.New("URL is empty; set it to the broker's URL, such as amqp://user:password@host:5672")
	}
	if _, err := amqp091.ParseURI(cfg.URL); err != nil {
		if name := badParameter(cfg.URL); name != "" {
			return nil, fmt.Errorf("the URL's parameter %s is not a whole number; heartbeat is in seconds and connection_timeout in milliseconds, both without a unit", name)
		}
		return nil, errors.New("URL is not an AMQP URL, such as amqp://user:password@host:5672; " +
			"special characters in the user, the password and the vhost are percent-encoded (url.UserPassword does it)")
	}
	firstURL, err := url.Parse(cfg.URL)
	if err != nil { // ParseURI has parsed it the same way
		return nil, errors.New("URL cannot be parsed")
	}
	if cfg.TLS != nil && firstURL.Scheme != "amqps" {
		return nil, errors.New("TLS is set and the URL begins with amqp://; use amqps://, or leave TLS out")
	}
	b := &Broker{cfg: cfg, urls: []*url.URL{firstURL}}
	for _, address := range cfg.Addresses {
		if address == "" || strings.ContainsAny(address, "/@") {
			return nil, errors.New("an entry of Addresses is not a host or host:port; credentials and vhost come from URL")
		}
		u := *firstURL
		u.Host = address
		b.urls = append(b.urls, &u)
	}
	return b, nil
}

// badParameter returns the name of the URL's first invalid query parameter, or "" if the error is elsewhere.
func badParameter(text string) string {
	u, err := url.Parse(text)
	if err != nil {
		return ""
	}
	for _, name := range []string{"heartbeat", "connection_timeout", "channel_max"} {
		if value := u.Query(); value.Has(name) {
			probeURL := url.URL{Scheme: "amqp", Host: "localhost", RawQuery: url.Values{name: value[name]}.Encode()}
			if _, err := amqp091.ParseURI(probeURL.String()); err != nil {
				return name
			}
		}
	}
	return ""
}

// Config is the configuration that the broker was made with.
func (b *Broker) Config() Config { return b.cfg }

// User is the user of the last login, or else the user in the URL.
func (b *Broker) User() string {
	if user := b.callbackUser.Load(); user != nil {
		return *user
	}
	if b.urls[0].User == nil {
		return "guest" // amqp091-go's default
	}
	return b.urls[0].User.Username()
}

// VHost is the virtual host that the URL names, or "" if it names none.
func (b *Broker) VHost() string { return strings.TrimPrefix(b.urls[0].Path, "/") }

// Address returns the first node's address.
func (b *Broker) Address() string { return b.urls[0].Host }

// Conn is a connection to one node.
type Conn struct {
	*amqp091.Connection
	// Address is the node's host, with its port if configured.
	Address string
	socket  net.Conn
	wire    *wire
	state   *atomic.Pointer[connState]
	// isAvoided is set by [Conn.Avoid].
	isAvoided *atomic.Bool
	// The function release is set only if several Conn handles share the connection (see [Conn.Share]). It gives up
	// this handle, and reports whether it was the last handle.
	release func() (last bool)
}

// Dial connects to the first node that answers, in the order of the configuration, but to one that has failed
// recently last. The parameter purpose becomes part of the connection's name. The error is a *DialError.
func (b *Broker) Dial(ctx context.Context, purpose string) (*Conn, error) {
	return b.DialInOrder(ctx, purpose, slices.Clone)
}

// DialInOrder is [Broker.Dial] with another order of the nodes. It does not call order if there is only one node.
func (b *Broker) DialInOrder(ctx context.Context, purpose string, order func([]*url.URL) []*url.URL) (*Conn, error) {
	urls := b.urls
	if len(urls) > 1 {
		urls = b.dialOrder(order(urls))
	}
	var failedHosts []string
	var errs []error
	for i, u := range urls {
		timeout := time.Duration(math.MaxInt64)
		// Divide the remaining time among the remaining nodes, so that an unresponsive node cannot use it all.
		if deadline, ok := ctx.Deadline(); ok {
			timeout = min(timeout, time.Until(deadline)/time.Duration(len(b.urls)-i))
		}
		conn, err := b.dialNode(ctx, u, purpose, timeout, b.authenticate)
		if err == nil {
			return conn, nil
		}
		if ctx.Err() != nil || isClusterWideRefusal(err) {
			return nil, &DialError{Address: u.Host, Err: err}
		}
		AvoidNode(u.Host)
		failedHosts, errs = append(failedHosts, u.Host), append(errs, err)
	}
	return nil, &DialError{Address: strings.Join(failedHosts, ", "), Err: connerr.OfCluster(errs[0], errs)}
}

// isClusterWideRefusal reports whether err is a refusal, or a lack of credentials, that applies to every node.
func isClusterWideRefusal(err error) bool {
	switch ReplyCode(err) {
	case amqp091.AccessRefused: // ErrSASL has this code too
		return true
	case amqp091.NotAllowed:
		return !IsConnectionLimit(err)
	default:
		_, isCallbackError := errors.AsType[*CredentialsError](err)
		return isCallbackError
	}
}

// IsConnectionLimit reports whether a node refused a connection because of the node's, the vhost's or the user's
// connection limit. A missing vhost has the same reply code, so only the reply text tells the two apart.
func IsConnectionLimit(err error) bool {
	var reply *amqp091.Error
	return errors.As(err, &reply) && reply.Code == amqp091.NotAllowed && strings.Contains(reply.Reason, "limit (")
}

// noLogin is a SASL mechanism that no broker offers, so the handshake ends after connection.start.
type noLogin struct{}

func (noLogin) Mechanism() string { return "X-NO-LOGIN" }
func (noLogin) Response() string  { return "" }

// ClusterName returns the name of its cluster that the first node announces, or "". It sends no credentials.
func (b *Broker) ClusterName(ctx context.Context) (string, error) {
	conn, err := b.dialNode(ctx, b.urls[0], "", dialTimeout,
		func(_ context.Context, cfg *amqp091.Config) (Credentials, error) {
			cfg.SASL = []amqp091.Authentication{noLogin{}}
			return Credentials{}, nil
		})
	if err == nil {
		conn.Abandon()
		return "", errors.New("the listener requires no login")
	}
	if !errors.Is(err, amqp091.ErrSASL) {
		return "", err
	}
	name, _ := conn.Properties["cluster_name"].(string)
	return name, nil
}

// dialNode connects to one node. After a failed handshake it also returns the closed connection.
func (b *Broker) dialNode(
	ctx context.Context, u *url.URL, purpose string, timeout time.Duration,
	authenticate func(context.Context, *amqp091.Config) (Credentials, error),
) (*Conn, error) {
	result := &Conn{Address: u.Host, isAvoided: new(atomic.Bool)}
	stop := func() bool { return true }
	properties := amqp091.NewConnectionProperties()
	properties.SetClientConnectionName(b.cfg.Name + purpose)
	uri, err := amqp091.ParseURI(u.String())
	if err != nil {
		return nil, errors.New("the URL with this address is not an AMQP URL")
	}
	ctx, cancel := context.WithTimeout(ctx, min(timeout, cmp.Or(max(0, time.Duration(uri.ConnectionTimeout)*time.Millisecond), dialTimeout)))
	defer cancel()
	usesTLS := uri.Scheme == "amqps"
	plainURL := *u
	if usesTLS { // result.wire needs decrypted frames, so Dial below does TLS and amqp091-go gets a plain URL
		plainURL.Scheme, plainURL.Host = "amqp", net.JoinHostPort(uri.Host, strconv.Itoa(uri.Port))
	}
	cfg := amqp091.Config{
		Vhost:      b.cfg.VHost,
		Properties: properties,
		FrameSize:  amqp091.FrameSizeUnlimited, // accept the broker's frame_max
		// The socket is closed when ctx ends or times out, which aborts the TLS and AMQP handshakes.
		Dial: func(network, address string) (net.Conn, error) {
			conn, err := (&net.Dialer{Timeout: b.cfg.ConnectTimeout}).DialContext(ctx, network, address)
			if err != nil {
				return nil, err
			}
			result.socket = conn
			stop = context.AfterFunc(ctx, result.Abandon)
			if usesTLS {
				if conn, err = b.startTLS(ctx, conn, uri); err != nil {
					return nil, err
				}
			}
			result.wire = newWire(conn)
			return result.wire, nil
		},
	}
	login, err := authenticate(ctx, &cfg)
	if err != nil {
		return nil, err
	}
	result.Connection, err = amqp091.DialConfig(plainURL.String(), cfg)
	if !stop() || err != nil && ctx.Err() != nil {
		err = ctx.Err()
	}
	if err != nil {
		if result.socket != nil { // after a failed handshake amqp091-go leaves the socket open
			result.Abandon()
		}
		if result.wire != nil {
			err = result.wire.explain(err)
		}
		return result, err
	}
	result.wire.frameMax.Store(int64(result.Config.FrameSize))
	result.trackState()
	if !login.Expires.IsZero() {
		go b.renewCredentials(result, login)
	}
	return result, nil
}

// BytesRead counts the bytes that the broker has sent.
func (c *Conn) BytesRead() int64 { return c.wire.socket.count.Load() }

// Flush writes the buffered frames now, without waiting for the background writer.
func (c *Conn) Flush() { c.wire.writer.writeBuffer() }

// Abandon closes the socket at once, for all handles that share it, without the AMQP close handshake.
func (c *Conn) Abandon() { _ = c.socket.Close() }

// Close closes the connection unless other handles still share it. It waits until ctx's deadline, and for CloseTimeout
// at most.
func (c *Conn) Close(ctx context.Context) error {
	if !c.releaseShare() {
		return nil
	}
	deadline := time.Now().Add(CloseTimeout)
	if d, ok := ctx.Deadline(); ok && d.Before(deadline) {
		deadline = d
	}
	if err := c.CloseDeadline(deadline); err != nil && !errors.Is(err, amqp091.ErrClosed) {
		return err
	}
	return nil
}
