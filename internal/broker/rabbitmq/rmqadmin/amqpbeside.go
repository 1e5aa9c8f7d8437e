package rmqadmin

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
)

const (
	// besideDialTimeout is short: a port that a firewall closes does not answer at all. besideTimeout is for all that comes
	// before the first question.
	besideDialTimeout = 2 * time.Second
	besideTimeout     = 10 * time.Second
	// sameBrokerWithin is how long a node of a cluster may take to learn of a queue that another has.
	sameBrokerWithin = 2 * time.Second
	sameBrokerPoll   = 50 * time.Millisecond
)

// amqpBeside is the broker's AMQP listener on the host of the management API, where no AMQP endpoint is configured. It is
// looked for once, and not used any more after a failure.
type amqpBeside struct {
	turn   chan struct{}
	sought bool
	depths *amqpDepths // nil where there is none
	// why says why there is none.
	why string
}

// usable is the source of exact depths, or nil. The caller holds the turn.
func (b *amqpBeside) usable() *amqpDepths {
	if b.depths == nil || b.depths.found.failed.Load() {
		return nil
	}
	return b.depths
}

// foundAMQP is what is special about AMQP endpoints that nobody has configured.
type foundAMQP struct {
	timeout time.Duration
	// cluster is the cluster name that the management API reports.
	cluster string
	// verify judges a new connection, which is for a question about this queue.
	verify func(ctx context.Context, conn *amqp091.Connection, vhost, queue string) error
	// failed: they are not used any more.
	failed atomic.Bool
	// verified is the last endpoint that passed verify.
	verified atomic.Pointer[url.URL]
}

var errFoundFailed = errors.New("the last attempt failed")

// dial connects within the timeout, and returns a connection that was verified.
func (f *foundAMQP) dial(ctx context.Context, a *amqpDepths, endpoint *url.URL, vhost, queue string) (*amqp091.Connection, net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, f.timeout)
	defer cancel()
	if err := f.identify(ctx, a, endpoint); err != nil {
		return nil, nil, err
	}
	conn, raw, err := a.dial(ctx, endpoint, vhost)
	if err != nil {
		return nil, nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = raw.Close() })
	defer stop()
	if err := f.verify(ctx, conn, vhost, queue); err != nil {
		_ = conn.CloseDeadline(time.Now().Add(closeTimeout))
		return nil, nil, err
	}
	f.verified.Store(endpoint)
	return conn, raw, nil
}

// AMQPEndpoints returns the configured AMQP endpoints, or else the verified listener on the management API's host. It
// returns none if AMQP is not available. The verification needs the permissions of queue.
func (c *Client) AMQPEndpoints(ctx context.Context, vhost, queue string) ([]*url.URL, error) {
	if c.amqp != nil {
		return c.amqp.endpoints, nil
	}
	if exact, err := c.exactDepths(ctx, vhost, []string{queue}); exact == nil {
		return nil, err
	}
	return []*url.URL{c.beside.depths.found.verified.Load()}, nil
}

// noLogin is a SASL mechanism that no broker offers, so the handshake ends after connection.start.
type noLogin struct{}

func (noLogin) Mechanism() string { return "X-NO-LOGIN" }
func (noLogin) Response() string  { return "" }

// identify checks the cluster name of a listener without sending credentials. The port may belong to another broker, for
// example if the management API is reached through a tunnel.
func (f *foundAMQP) identify(ctx context.Context, a *amqpDepths, endpoint *url.URL) error {
	conn, raw, err := a.dialAs(ctx, endpoint, "", noLogin{})
	if raw != nil {
		_ = raw.Close()
	}
	if !errors.Is(err, amqp091.ErrSASL) {
		return cmp.Or(err, errors.New("the listener requires no login"))
	}
	if name, _ := conn.Properties["cluster_name"].(string); name == "" || name != f.cluster {
		return fmt.Errorf("this is a different broker: its cluster is %q, but the management API's is %q", name, f.cluster)
	}
	return nil
}

// exactDepths asks for exact depths over AMQP: at the configured endpoints, or else beside the management API. It returns nil
// if AMQP cannot be had there.
func (c *Client) exactDepths(ctx context.Context, vhost string, queues []string) (map[string]amqpDepth, error) {
	if c.amqp != nil {
		return c.amqp.depths(ctx, vhost, queues)
	}
	beside, err := c.findAMQP(ctx)
	if beside == nil || err != nil {
		return nil, err
	}
	exact, err := beside.depths(ctx, vhost, queues)
	var refusal *amqp091.Error
	switch {
	case err == nil:
		return exact, nil
	case ctx.Err() != nil, errors.As(err, &refusal) && refusal.Code == amqp091.ResourceLocked:
		return nil, err
	}
	c.loseAMQP(ctx, beside, err)
	return nil, nil
}

// findAMQP returns the source of exact depths beside the management API; nil where there is none.
func (c *Client) findAMQP(ctx context.Context) (*amqpDepths, error) {
	b := &c.beside
	if err := take(ctx, b.turn); err != nil {
		return nil, err
	}
	defer release(b.turn, 1)
	if b.sought {
		return b.usable(), nil
	}
	endpoints, why := c.endpointsBeside(ctx)
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	b.sought, b.why = true, why
	if len(endpoints) > 0 {
		broker, err := c.Ping(ctx)
		if err != nil {
			return nil, err
		}
		cfg := c.cfg
		cfg.MaxRetries = 0
		b.depths = newAMQPDepths(cfg, endpoints)
		b.depths.dialTimeout, b.depths.found = besideDialTimeout, &foundAMQP{timeout: besideTimeout, cluster: broker.ClusterName, verify: c.sameBroker}
	}
	return b.depths, nil
}

// loseAMQP notes that what was found does not work.
func (c *Client) loseAMQP(ctx context.Context, failed *amqpDepths, cause error) {
	c.cfg.Logf(ctx, "AMQP is not available on the management API's host: using statistics for queue depths", map[string]any{"error": cause.Error()})
	b := &c.beside
	b.turn <- struct{}{}
	defer release(b.turn, 1)
	if !errors.Is(cause, errFoundFailed) {
		b.why = cause.Error()
	}
	failed.found.failed.Store(true)
}

// endpointsBeside are the AMQP listeners on the hosts of the management endpoints, or why there are none. The credentials go
// to no other host, and not in clear text if they do not for the management API.
func (c *Client) endpointsBeside(ctx context.Context) (found []*url.URL, why string) {
	if c.cfg.Username == "" && c.cfg.Token == nil {
		return nil, "there are no credentials for AMQP"
	}
	proxy := c.cfg.proxy()
	for _, endpoint := range c.endpoints {
		u, err := url.Parse(string(endpoint))
		if err != nil {
			continue
		}
		if through, err := proxy(&http.Request{URL: u}); through != nil || err != nil {
			why = fmt.Sprintf("%s is behind an HTTP proxy", u.Host)
			continue
		}
		schemes := []string{"amqp", "amqps"}
		if u.Scheme == "https" || c.cfg.External {
			schemes = schemes[1:]
		}
		before := len(found)
		for _, scheme := range schemes {
			for _, port := range c.amqpPorts(ctx, scheme) {
				found = append(found, &url.URL{Scheme: scheme, Host: net.JoinHostPort(u.Hostname(), strconv.Itoa(port))})
			}
			if len(found) > before {
				break
			}
		}
		if len(found) == before {
			why = fmt.Sprintf("the broker reports no %s listener", strings.Join(schemes, " or "))
		}
	}
	return found, why
}

// amqpPorts are the ports at which the broker listens for this scheme. It lists its listeners for users with the tag
// "monitoring" and where statistics are kept; others can ask about a port, which is the usual one here.
func (c *Client) amqpPorts(ctx context.Context, scheme string) []int {
	protocol, usual := "amqp", 5672
	if scheme == "amqps" {
		protocol, usual = "amqp/ssl", 5671
	}
	broker, err := c.Ping(ctx)
	if err != nil {
		return nil
	}
	if len(broker.listeners) == 0 {
		if c.listensAt(ctx, usual) {
			return []int{usual}
		}
		return nil
	}
	var ports []int
	seen := map[int]bool{}
	for _, l := range broker.listeners {
		if l.Protocol == protocol && !seen[l.Port] {
			seen[l.Port] = true
			ports = append(ports, l.Port)
		}
	}
	return ports
}

// listensAt asks once: the answer for "no" is a 503, after which other requests are repeated.
func (c *Client) listensAt(ctx context.Context, port int) bool {
	x := c.newCall(ctx, opRead, "the broker's listeners", "")
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, base+"/api/health/checks/port-listener/"+strconv.Itoa(port), nil)
	if err != nil {
		return false
	}
	req.SetBasicAuth(c.cfg.Username, c.cfg.Password)
	if err := c.cfg.authorize(req.Header); err != nil {
		return false
	}
	out, _ := x.round(req)
	return out.answer != nil && out.answer.status == http.StatusOK
}

// sameBroker proves that a connection leads to the broker of the management API: two brokers may have the same cluster
// name and queues. An exclusive queue that is declared over the connection has to show in the API. Its name
// begins with that of a queue which is to be deleted, so that the user's permissions are likely to cover it.
func (c *Client) sameBroker(ctx context.Context, conn *amqp091.Connection, vhost, queue string) error {
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	defer ch.Close()
	name := queue + "-" + strings.ToLower(rand.Text())
	if _, err := ch.QueueDeclare(name, false, true, true, false, amqp091.Table{"x-queue-type": "classic"}); err != nil {
		return fmt.Errorf("declaring a queue to check that AMQP and the management API reach the same broker: %w", err)
	}
	defer func() { _, _ = ch.QueueDelete(name, false, false, false) }()
	for begun := time.Now(); ; {
		_, err := c.queue(ctx, vhost, name)
		if !errors.Is(err, ErrNotFound) {
			return err
		}
		if time.Since(begun) > sameBrokerWithin {
			return errors.New("AMQP and the management API reach different brokers")
		}
		if err := sleep.For(ctx, sameBrokerPoll); err != nil {
			return err
		}
	}
}
